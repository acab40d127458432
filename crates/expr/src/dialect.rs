//! The generic dialect of the parser with PostgreSQL's precedence, and with a count of its steps.
//!
//! The parser backtracks: it tries one reading of a call such as `position(…)`, and then another. Each level of such
//! calls reads its arguments again. It asks its dialect before every operand and operator, so the dialect can stop it.

use std::any::TypeId;
use std::cell::Cell;

use cortado_types::Language;
use sqlparser::ast::{Expr, UnaryOperator};
use sqlparser::dialect::{Dialect, GenericDialect, Precedence};
use sqlparser::keywords::Keyword;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::{Token, TokenWithSpan};

use crate::fuel;

/// So many passes over a text take no steps. A script of ordinary statements may then have any length.
const FREE_PASSES: usize = 4;
/// Steps for reading a short token.
const TOKEN_STEPS: usize = 512;
/// The tokens that may follow an operand, and begin none.
const BEHIND_OPERANDS: &str = ", ) ] . :: = <> < <= > >= * / % || and as asc between desc else end except fetch from group \
                               having ilike in inner intersect is join like limit not nulls offset on or order range \
                               returning rows then union when where";

/// The dialect for one list of tokens.
#[derive(Debug)]
pub struct Metered {
    /// Whether tokens and precedence are those of PostgreSQL.
    is_postgres: bool,
    /// Whether the text has `AT (SNAPSHOT =>`. In any other one, words such as `at` and `before` can be aliases.
    has_snapshots: bool,
    /// The steps for reading up to each token, and up to the end.
    steps_to: Vec<usize>,
    /// Where the parser has asked last, in these steps.
    last: Cell<usize>,
    free: Cell<usize>,
}

/// Answers these questions as the generic dialect does.
macro_rules! as_generic {
    ($($question:ident)*) => {
        $(fn $question(&self) -> bool {
            GenericDialect.$question()
        })*
    };
}

impl Metered {
    pub fn new(tokens: &[TokenWithSpan], language: Language) -> Self {
        let (mut steps_to, mut all) = (vec![0], 0);
        for TokenWithSpan { token, .. } in tokens {
            all += match token {
                Token::Whitespace(_) => TOKEN_STEPS / 8,
                token => TOKEN_STEPS + token.to_string().len(),
            };
            steps_to.push(all);
        }
        Self {
            is_postgres: language >= Language::V2,
            has_snapshots: language >= Language::V2 && names_snapshot(tokens),
            steps_to,
            last: 0.into(),
            free: (FREE_PASSES * all).into(),
        }
    }

    /// The precedence of an operator that the generic dialect puts into another class.
    fn precedence(&self, token: &Token) -> Option<Precedence> {
        match token {
            _ if !self.is_postgres => None,
            Token::StringConcat
            | Token::Ampersand
            | Token::ShiftLeft
            | Token::ShiftRight
            | Token::DoubleTilde
            | Token::DoubleTildeAsterisk
            | Token::ExclamationMarkDoubleTilde
            | Token::ExclamationMarkDoubleTildeAsterisk
            | Token::Tilde
            | Token::TildeAsterisk
            | Token::ExclamationMarkTilde
            | Token::ExclamationMarkTildeAsterisk => Some(Precedence::PgOther),
            _ => is_isnull(token).then_some(Precedence::Is),
        }
    }

    /// Counts the tokens since the last question. The error is the only one after which the parser tries nothing else.
    fn stop<T>(&self, parser: &Parser<'_>) -> Option<Result<T, ParserError>> {
        let here = self.steps_to[parser.index().min(self.steps_to.len() - 1)];
        let steps = here.saturating_sub(self.last.replace(here)).max(1);
        let free = self.free.replace(self.free.get().saturating_sub(steps));
        fuel::spend(steps.saturating_sub(free));
        fuel::is_spent().then_some(Err(ParserError::RecursionLimitExceeded))
    }
}

fn names_snapshot(tokens: &[TokenWithSpan]) -> bool {
    let words = tokens
        .iter()
        .map(|spanned| &spanned.token)
        .filter(|token| !matches!(token, Token::Whitespace(_)));
    words.clone().zip(words.skip(1)).any(|pair| matches!(pair, (Token::Word(word), Token::RArrow) if word.value.eq_ignore_ascii_case("snapshot")))
}

/// Whether the next word names a column, although the parser reserves it for an expression. What follows it tells.
fn is_at_column(parser: &Parser<'_>) -> bool {
    use Keyword::{EXISTS, INTERVAL, STRUCT, TRIM};
    let Token::Word(word) = &parser.peek_token_ref().token else { return false };
    match (word.keyword, &parser.peek_nth_token_ref(1).token) {
        (EXISTS | STRUCT | TRIM, Token::LParen) | (STRUCT, Token::Lt) => false,
        (EXISTS | STRUCT | TRIM, _) | (INTERVAL, Token::EOF) => true,
        (INTERVAL, next) => {
            let next = next.to_string();
            BEHIND_OPERANDS.split(' ').any(|known| known.eq_ignore_ascii_case(&next))
        }
        _ => false,
    }
}

/// The parser has no keyword for this operator.
pub(crate) fn is_isnull(token: &Token) -> bool {
    matches!(token, Token::Word(word) if word.quote_style.is_none() && word.value.eq_ignore_ascii_case("isnull"))
}

impl Dialect for Metered {
    fn dialect(&self) -> TypeId {
        GenericDialect.dialect()
    }

    fn parse_prefix(&self, parser: &mut Parser<'_>) -> Option<Result<Expr, ParserError>> {
        self.stop(parser).or_else(|| {
            if self.is_postgres && is_at_column(parser) {
                return Some(parser.parse_identifier().map(Expr::Identifier));
            }
            // A sign binds more tightly than `^`.
            (self.is_postgres && parser.consume_token(&Token::Minus)).then(|| {
                let expr = parser.parse_subexpr(self.prec_value(Precedence::Caret))?;
                Ok(Expr::UnaryOp { op: UnaryOperator::Minus, expr: Box::new(expr) })
            })
        })
    }

    fn get_next_precedence(&self, parser: &Parser<'_>) -> Option<Result<u8, ParserError>> {
        self.stop(parser).or_else(|| {
            self.precedence(&parser.peek_token_ref().token).map(|level| Ok(self.prec_value(level)))
        })
    }

    fn prec_value(&self, precedence: Precedence) -> u8 {
        let generic = |precedence| GenericDialect.prec_value(precedence);
        match precedence {
            Precedence::Like if self.is_postgres => generic(Precedence::Between),
            Precedence::Eq if self.is_postgres => generic(Precedence::Between) - 1,
            Precedence::Caret if self.is_postgres => generic(Precedence::MulDivModOp) + 1,
            other => generic(other),
        }
    }

    fn parse_infix(
        &self,
        parser: &mut Parser<'_>,
        left: &Expr,
        _: u8,
    ) -> Option<Result<Expr, ParserError>> {
        (self.is_postgres && is_isnull(&parser.peek_token_ref().token)).then(|| {
            parser.advance_token();
            // The copy may be as long as all that was read.
            fuel::spend(self.last.get() / 64);
            Ok(Expr::IsNull(Box::new(left.clone())))
        })
    }

    fn supports_table_versioning(&self) -> bool {
        self.has_snapshots
    }

    fn supports_notnull_operator(&self) -> bool {
        self.is_postgres
    }

    fn supports_numeric_literal_underscores(&self) -> bool {
        self.is_postgres
    }

    fn supports_multiline_comment_hints(&self) -> bool {
        !self.is_postgres
    }

    fn is_delimited_identifier_start(&self, character: char) -> bool {
        GenericDialect.is_delimited_identifier_start(character)
    }

    fn is_identifier_start(&self, character: char) -> bool {
        GenericDialect.is_identifier_start(character)
    }

    fn is_identifier_part(&self, character: char) -> bool {
        GenericDialect.is_identifier_part(character)
    }

    as_generic! {
        allow_extract_custom allow_extract_single_quotes support_map_literal_syntax
        supports_add_column_if_not_exists supports_aliased_function_args
        supports_alter_column_position supports_array_join_syntax
        supports_array_typedef_with_brackets supports_asc_desc_in_column_definition
        supports_bitwise_shift_operators supports_comma_separated_set_assignments
        supports_comma_separated_trim supports_comment_on supports_comment_optimizer_hint
        supports_connect_by supports_constraint_keyword_without_name
        supports_create_index_with_clause supports_create_view_comment_syntax
        supports_cte_without_as supports_data_type_signed_suffix supports_detach
        supports_dictionary_syntax supports_empty_projections supports_exclude_constraint
        supports_explain_with_utility_options supports_extract_comma_syntax
        supports_filter_during_aggregation supports_from_first_select supports_group_by_expr
        supports_group_by_with_modifier supports_install supports_interpolate
        supports_interval_options supports_key_column_option
        supports_left_associative_joins_without_parens supports_limit_by supports_limit_comma
        supports_load_extension supports_map_typedef_with_parentheses supports_match_against
        supports_match_recognize supports_named_fn_args_with_assignment_operator
        supports_nested_comments supports_optimize_table supports_parens_around_table_factor
        supports_parenthesized_set_variables supports_partition_by_after_order_by
        supports_pipe_operator supports_prewhere supports_projection_trailing_commas
        supports_quote_delimited_string supports_select_format
        supports_select_item_multi_column_alias supports_select_wildcard_except
        supports_select_wildcard_exclude supports_select_wildcard_ilike
        supports_select_wildcard_rename supports_select_wildcard_replace supports_set_names
        supports_settings supports_singular_value_keyword supports_start_transaction_modifier
        supports_string_escape_constant supports_struct_literal supports_table_partitions
        supports_tilde_like_match_operator supports_try_convert supports_unicode_string_literal
        supports_update_order_by supports_user_host_grantee supports_values_as_table_factor
        supports_window_clause_named_window_reference supports_window_function_null_treatment_arg
        supports_with_fill supports_xml_expressions
    }
}
