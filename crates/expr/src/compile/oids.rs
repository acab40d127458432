//! Compiles `regclass` and the functions that look an oid up. The objects of the session become literal arrays.

use cortado_types::wire::Cell;
use cortado_types::{CatalogObject, Element, Item, ObjectKind, SqlState, Type, array, postgres};
use sqlparser::ast::Expr;

use super::{Compiled, Compiler};
use crate::call::optional;
use crate::error::CompileError;
use crate::program::{NodeId, Op};

/// Whether a name without its schema finds the object.
fn is_visible(object: &CatalogObject) -> bool {
    object.kind != ObjectKind::Relation
        || object.schema != "information_schema" && !object.needs_schema
}

fn shown(object: &CatalogObject) -> String {
    let name = crate::identifier(&object.name);
    if is_visible(object) { name } else { format!("{}.{name}", object.schema) }
}

/// What a type such as `regclass` names; `None` for `regtype`.
fn kind_of(ty: &str) -> Option<ObjectKind> {
    match ty {
        "regclass" => Some(ObjectKind::Relation),
        "regnamespace" => Some(ObjectKind::Schema),
        "regrole" => Some(ObjectKind::Role),
        _ => None,
    }
}

impl Compiler<'_> {
    fn objects(
        &mut self,
        name: &str,
        kind: ObjectKind,
    ) -> Result<Vec<(i64, CatalogObject)>, CompileError> {
        let Some(objects) = self.context(name)?.objects else {
            self.program.remarks.needs_context = true;
            return Err(Self::volatile(name));
        };
        Ok(objects.into_iter().filter(|(_, object)| object.kind == kind).collect())
    }

    /// The value beside the first equal key, or null.
    fn looked_up(
        &mut self,
        key: NodeId,
        pairs: Vec<(Item<'_>, Item<'_>)>,
        [keys, values]: [Element; 2],
    ) -> Compiled {
        if let Some(known) = self.program.literal(key) {
            let found = pairs.iter().find(|(own, _)| own.cell() == known);
            return Ok(self.constant(found.map(|(_, value)| value.cell()), values.into()));
        }
        let all_keys = array::of(pairs.iter().map(|pair| Some(pair.0.cell())));
        let keys = self.program.bytes(&all_keys, Type::Array(keys));
        let all_values = array::of(pairs.into_iter().map(|pair| Some(pair.1)));
        let values = self.program.bytes(&all_values, Type::Array(values));
        let place = self.invoke("array_position", &[keys, key])?;
        self.invoke("array_item", &[values, place])
    }

    /// The oid of a name, or null.
    fn oid_named(&mut self, ty: &str, name: NodeId) -> Compiled {
        let Some(kind) = kind_of(ty) else { return self.invoke_as(ty, "type_oid", &[name]) };
        let (mut objects, mut pairs) = (self.objects(ty, kind)?, Vec::new());
        objects.sort_by_key(|(_, object)| {
            (!object.schema.starts_with("pg_temp"), object.schema != "public")
        });
        for (oid, object) in objects {
            let whole = format!("{}.{}", object.schema, object.name);
            pairs.push((whole.to_lowercase().into(), oid.into()));
            if is_visible(&object) {
                pairs.push((object.name.to_lowercase().into(), oid.into()));
            }
        }
        let key = self.invoke_as(ty, "name_key", &[name])?;
        self.looked_up(key, pairs, [Element::Text, Element::Int])
    }

    /// The oid that a number, a name or the text of a number stands for. An unknown name is an error.
    fn oid(&mut self, ty: &str, node: NodeId) -> Compiled {
        let is_open = self.program.remarks.parameters.contains_key(&node);
        let node = self.adapt(node, if is_open { Type::Text } else { Type::Int });
        if self.ty(node) != Type::Text {
            return self.coerce(ty, node, Type::Int);
        }
        let found = self.oid_named(ty, node)?;
        match (self.program.literal(node), &self.program.nodes[found].op) {
            (Some(Cell::Text(name)), Op::Null)
                if !self.program.remarks.parameters.contains_key(&node) =>
            {
                let name = String::from_utf8_lossy(name);
                let message =
                    format!("there is no '{name}' for {ty}; to_{ty} gives null for such a name");
                let code = if ty == "regclass" {
                    SqlState::UNDEFINED_TABLE
                } else {
                    SqlState::UNDEFINED_OBJECT
                };
                Err(CompileError::coded(code, message))
            }
            (Some(_), _) => Ok(found),
            (None, _) => self
                .convert(node, Type::Int)
                .map(|number| self.program.apply(Op::Coalesce(found, number), Type::Int)),
        }
    }

    /// The same for an argument.
    fn oid_of(&mut self, ty: &str, arg: &Expr) -> Compiled {
        self.expression(arg).and_then(|node| self.oid(ty, node))
    }

    /// Compiles a cast to `regclass` or one of its kin.
    pub(super) fn named_oid(&mut self, ty: &str, node: NodeId) -> Compiled {
        if ty.starts_with("regproc") {
            let nameless = self.null(Type::Text);
            return match self.ty(node) {
                Type::Int => self.invoke("named_oid", &[node, nameless]),
                _ => self.convert(node, Type::NamedOid),
            };
        }
        let oid = self.oid(ty, node)?;
        let name = if let Some(kind) = kind_of(ty) {
            let objects = self.objects(ty, kind)?;
            let names = objects.iter().map(|(oid, object)| ((*oid).into(), shown(object).into()));
            self.looked_up(oid, names.collect(), [Element::Int, Element::Text])?
        } else {
            let typmod = self.integer(-1);
            self.invoke("format_type", &[oid, typmod])?
        };
        self.invoke("named_oid", &[oid, name])
    }

    /// Compiles `to_regclass(name)` and its kin.
    pub(crate) fn find_oid(&mut self, function: &str, [name]: [&Expr; 1]) -> Compiled {
        let (ty, name) = (function.trim_start_matches("to_"), self.expression(name)?);
        self.oid_named(ty, name).and_then(|oid| self.named_oid(ty, oid))
    }

    pub(crate) fn type_of(&mut self, [value]: [&Expr; 1]) -> Compiled {
        let oid =
            self.expression(value).map(|node| self.integer(postgres::oid_of(self.ty(node))))?;
        self.named_oid("regtype", oid)
    }

    /// A text about an object; null if there is none.
    pub(crate) fn about(
        &mut self,
        name: &str,
        [oid]: [&Expr; 1],
        kind: ObjectKind,
        text: fn(&CatalogObject) -> &str,
    ) -> Compiled {
        let (oid, objects) = (self.oid_of("regclass", oid)?, self.objects(name, kind)?);
        let texts = objects
            .iter()
            .filter(|(_, object)| !text(object).is_empty())
            .map(|(oid, object)| ((*oid).into(), text(object).into()));
        self.looked_up(oid, texts.collect(), [Element::Int, Element::Text])
    }

    /// The comment on a relation, or on one of its columns.
    pub(crate) fn comment(
        &mut self,
        name: &str,
        [relation]: [&Expr; 1],
        column: Option<&Expr>,
    ) -> Compiled {
        let oid = self.oid_of("regclass", relation)?;
        let (bits, none) = (self.integer(u16::BITS), self.integer(0));
        let column = column.map_or(Ok(none), |column| self.expression(column))?;
        let high = self.invoke_as(name, "int8shl", &[oid, bits])?;
        let key = self.invoke_as(name, "int8or", &[high, column])?;
        let objects = self.objects(name, ObjectKind::Relation)?;
        let texts = objects.iter().flat_map(|(oid, object)| {
            let key = move |column: u16| oid << u16::BITS | i64::from(column);
            let comments = object.comments.iter();
            comments.map(move |(column, text)| (key(*column).into(), (&**text).into()))
        });
        self.looked_up(key, texts.collect(), [Element::Int, Element::Text])
    }

    /// The sequence that a column owns.
    pub(crate) fn owned_sequence(&mut self, name: &str, [table, column]: [&Expr; 2]) -> Compiled {
        let oid = self.oid_of("regclass", table)?;
        let column = self.expression(column)?;
        let key = self.invoke_as(name, "column_key", &[oid, column])?;
        let objects = self.objects(name, ObjectKind::Relation)?;
        let names = objects.iter().flat_map(|(oid, object)| {
            let owned = object.sequences.iter();
            owned.map(move |(column, own)| (format!("{oid} {column}").into(), (&**own).into()))
        });
        self.looked_up(key, names.collect(), [Element::Text; 2])
    }

    pub(crate) fn temporary_schema(&mut self, name: &str, []: [&Expr; 0]) -> Compiled {
        let mut schemas = self.objects(name, ObjectKind::Schema)?.into_iter();
        let own = schemas.find(|(_, schema)| schema.name.starts_with("pg_temp"));
        Ok(self.integer(own.map_or(0, |(oid, _)| oid)))
    }

    /// Compiles `acldefault(kind, owner)`.
    pub(crate) fn default_acl(&mut self, name: &str, [kind, owner]: [&Expr; 2]) -> Compiled {
        let owner = self.about(name, [owner], ObjectKind::Role, |role| &role.name)?;
        self.expression(kind).and_then(|kind| self.invoke_as(name, "owners_acl", &[kind, owner]))
    }

    /// Compiles `has_table_privilege` and its kin. A column has the privileges of its table.
    pub(crate) fn has_privilege(&mut self, name: &str, args: &[&Expr]) -> Compiled {
        let (user, object, wanted) = match (args, name == "has_column_privilege") {
            ([object, wanted], false) | ([object, _, wanted], true) => (None, object, wanted),
            ([user, object, wanted], false) | ([user, object, _, wanted], true) => {
                (self.known_text(user, "name of a role")?, object, wanted)
            }
            _ => {
                return Err(format!(
                    "'{name}' takes an object and a privilege, maybe behind a role"
                )
                .into());
            }
        };
        let user = user.map_or_else(|| self.context(name).map(|context| context.user), Ok)?;
        let wanted = self.known_text(wanted, "privilege")?.unwrap_or_default().to_uppercase();
        let ty = if name == "has_schema_privilege" { "regnamespace" } else { "regclass" };
        let oid = self.oid_of(ty, object)?;
        let holds = |(holder, has): &(String, String)| {
            (*holder == user || holder == "public")
                && has.split(", ").any(|own| wanted.split(',').any(|one| one.trim() == own))
        };
        let objects = self.objects(name, kind_of(ty).unwrap_or_default())?;
        let held = objects.iter().filter(|(_, object)| object.holders.iter().any(holds));
        self.among(oid, held.map(|(oid, _)| *oid).chain([0]), |this, oid| Ok(this.integer(oid)))
    }

    pub(crate) fn size(&mut self, name: &str, [table]: [&Expr; 1]) -> Compiled {
        let oid = self.oid_of("regclass", table)?;
        let objects = self.objects(name, ObjectKind::Relation)?.into_iter();
        let sizes = objects
            .filter_map(|(oid, object)| Some((oid.into(), i128::from(object.bytes?).into())));
        self.looked_up(oid, sizes.collect(), [Element::Int; 2])
    }

    pub(crate) fn index_definition(&mut self, name: &str, args: &[&Expr]) -> Compiled {
        let (index, [column, _]) = optional(name, args)?;
        let definition =
            self.about(name, index, ObjectKind::Relation, |object| &object.definition)?;
        let Some(column) = column else { return Ok(definition) };
        self.expression(column)
            .and_then(|column| self.invoke_as(name, "index_column", &[definition, column]))
    }

    /// A temporary table hides its namesake.
    pub(crate) fn is_visible(&mut self, name: &str, [oid]: [&Expr; 1]) -> Compiled {
        let (oid, objects) = (self.expression(oid)?, self.objects(name, ObjectKind::Relation)?);
        let temporary = Vec::from_iter(
            objects.iter().filter(|(_, object)| object.schema.starts_with("pg_temp")),
        );
        let hidden = objects.iter().filter(|(oid, object)| {
            !is_visible(object)
                || temporary.iter().any(|other| other.0 != *oid && other.1.name == object.name)
        });
        let oids = hidden.map(|(oid, _)| *oid).chain([0]);
        let is_hidden = self.among(oid, oids, |this, oid| Ok(this.integer(oid)))?;
        Ok(self.negate_if(true, is_hidden))
    }
}
