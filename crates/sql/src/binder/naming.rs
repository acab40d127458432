//! The names that PostgreSQL gives to selected expressions.

use cortado_expr::Declared;
use cortado_types::Type;
use sqlparser::ast::{
    AccessExpr, ArrayElemTypeDef, BinaryOperator, DataType, Expr, Ident, SelectItem, TimezoneInfo,
    TrimWhereField,
};

/// A name without quotes is in lower case.
pub(super) fn folded(name: &Ident) -> String {
    if name.quote_style.is_some() { name.value.clone() } else { name.value.to_ascii_lowercase() }
}

pub(super) fn short_name(expr: &Expr) -> String {
    own_name(expr).unwrap_or_else(|| match expr {
        Expr::Nested(inner) => short_name(inner),
        Expr::Cast { data_type, .. } => type_name(data_type),
        Expr::TypedString(literal) => type_name(&literal.data_type),
        Expr::Case { .. } => "case".to_owned(),
        Expr::Interval(_) => "interval".to_owned(),
        _ => "?column?".to_owned(),
    })
}

/// A name that a cast keeps.
fn own_name(expr: &Expr) -> Option<String> {
    let word = match expr {
        Expr::Identifier(name) => return Some(folded(name)),
        Expr::CompoundIdentifier(parts) => return parts.last().map(folded),
        Expr::Function(call) => return call.name.0.last()?.as_ident().map(folded),
        Expr::Nested(inner)
        | Expr::Collate { expr: inner, .. }
        | Expr::Cast { expr: inner, .. }
        | Expr::Case { else_result: Some(inner), .. } => return own_name(inner),
        Expr::Subquery(query) => {
            return match query.body.as_select()?.projection.first()? {
                SelectItem::UnnamedExpr(inner) => Some(short_name(inner)),
                SelectItem::ExprWithAlias { alias, .. } => Some(folded(alias)),
                _ => None,
            };
        }
        Expr::CompoundFieldAccess { root, access_chain } => {
            let field = access_chain.iter().rev().find_map(|step| {
                if let AccessExpr::Dot(field) = step { Some(field) } else { None }
            });
            return own_name(field.unwrap_or(root));
        }
        Expr::Array(_) => "array",
        Expr::BinaryOp { op: BinaryOperator::Overlaps, .. } => "overlaps",
        Expr::Overlay { .. } => "overlay",
        Expr::AtTimeZone { .. } => "timezone",
        Expr::Ceil { .. } => "ceil",
        Expr::Exists { negated: false, .. } => "exists",
        Expr::Extract { .. } => "extract",
        Expr::Floor { .. } => "floor",
        Expr::Position { .. } => "position",
        Expr::Substring { shorthand: true, .. } => "substr",
        Expr::Substring { .. } => "substring",
        Expr::Trim { trim_where: Some(TrimWhereField::Leading), .. } => "ltrim",
        Expr::Trim { trim_where: Some(TrimWhereField::Trailing), .. } => "rtrim",
        Expr::Trim { .. } => "btrim",
        _ => return None,
    };
    Some(word.to_owned())
}

fn type_name(name: &DataType) -> String {
    let word = match (name, Declared::of(name)) {
        (DataType::Array(ArrayElemTypeDef::SquareBracket(item, _)), _) => return type_name(item),
        (DataType::Custom(name, _), _) => {
            return name.0.last().and_then(|part| part.as_ident()).map(folded).unwrap_or_default();
        }
        (DataType::JSON, _) => "json",
        (DataType::Int(_) | DataType::Integer(_) | DataType::Int4(_), _) => "int4",
        (DataType::SmallInt(_) | DataType::Int2(_), _) => "int2",
        (DataType::Real | DataType::Float4, _) => "float4",
        (DataType::Varchar(_) | DataType::CharacterVarying(_), _) => "varchar",
        (DataType::Timestamp(_, TimezoneInfo::Tz | TimezoneInfo::WithTimeZone), _) => "timestamptz",
        (DataType::Timestamp(..), _) => "timestamp",
        (_, Some((Type::Int, _))) => "int8",
        (_, Some((Type::Float, _))) => "float8",
        (_, Some((Type::Decimal(_), _))) => "numeric",
        (_, named) => return named.map(|(ty, _)| ty.to_string()).unwrap_or_default(),
    };
    word.to_owned()
}
