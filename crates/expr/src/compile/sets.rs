//! The functions that give rows. Each of their columns is an array, which an operator takes apart.

use sqlparser::ast::Expr;

use super::Compiler;
use crate::error::CompileError;
use crate::matcher::Extra;
use crate::program::NodeId;

const SPLIT: &str = "regexp_split_to_table";

/// Each function's names, and for each column its name and the function that makes its array.
const SETS: [(&str, &[(&str, &str)]); 13] = [
    ("unnest", &[]),
    (SPLIT, &[]),
    ("generate_series", &[("generate_series", "timestamp_series")]),
    ("generate_subscripts", &[("generate_subscripts", "array_places")]),
    ("string_to_table", &[("string_to_table", "string_to_array")]),
    ("jsonb_array_elements json_array_elements", &[("value", "jsonb_items")]),
    ("jsonb_array_elements_text json_array_elements_text", &[("value", "jsonb_items_text")]),
    ("jsonb_object_keys", &[("jsonb_object_keys", "jsonb_keys")]),
    ("json_object_keys", &[("json_object_keys", "jsonb_keys")]),
    ("jsonb_each json_each", &[("key", "jsonb_keys"), ("value", "jsonb_values")]),
    ("jsonb_each_text json_each_text", &[("key", "jsonb_keys"), ("value", "jsonb_values_text")]),
    ("pg_options_to_table", &[("option_name", "option_names"), ("option_value", "option_values")]),
    ("_pg_expandarray", &[("_pg_expandarray", "placed_items")]),
];

fn columns_of(name: &str) -> Option<&'static [(&'static str, &'static str)]> {
    SETS.iter()
        .find(|(names, _)| names.split(' ').any(|known| known == name))
        .map(|(_, columns)| *columns)
}

pub(crate) fn names() -> impl Iterator<Item = &'static str> {
    SETS.iter().flat_map(|(names, _)| names.split(' '))
}

/// Whether the function with this name in lower case gives rows.
pub fn is_set_function(name: &str) -> bool {
    columns_of(name).is_some()
}

impl Compiler<'_> {
    /// The name and the array of each column of such a function.
    pub fn set_columns(
        &mut self,
        name: &str,
        args: &[&Expr],
    ) -> Result<Vec<(&'static str, NodeId)>, CompileError> {
        if name == SPLIT {
            let parts = self.regex_search(name, args, "match_gaps", &[Extra::Flags])?;
            return Ok(vec![(SPLIT, parts)]);
        }
        let nodes = self.arguments(args)?;
        match columns_of(name).unwrap_or_default() {
            [] if !nodes.is_empty()
                && nodes.iter().all(|node| self.ty(*node).element().is_some()) =>
            {
                Ok(nodes.into_iter().map(|node| ("unnest", node)).collect())
            }
            [(column, "array_places")] if nodes.first().is_some_and(|node| self.is_vector(*node)) => {
                Ok(vec![(*column, self.invoke_as(name, "vector_places", &nodes)?)])
            }
            [] => Err(format!(
                "'{name}' takes arrays; cast a text, as in '{{1,2}}'::int[], and use jsonb_array_elements for jsonb"
            ).into()),
            columns => columns
                .iter()
                .map(|(column, function)| Ok((*column, self.invoke_as(name, function, &nodes)?)))
                .collect(),
        }
    }
}
