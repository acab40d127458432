//! Estimates what schemas cost before they are compiled. A short regular expression may take megabytes, each file
//! compiles the files that it refers to again, and each level of references can double the checks of a value.

use std::collections::BTreeMap;

use jsonschema::PatternOptions;
use serde_json::{Value, json};

use crate::document::Documents;
use crate::error::SchemaError;

/// Steps for all schemas of a set. A step is about a byte of the validators.
const STEPS: usize = 128 << 20;
/// Steps for a value of a schema.
const VALUE_STEPS: usize = 64;
/// Most subschemas that check one value.
const SUBSCHEMAS: usize = 20_000;
/// Most levels of them.
const DEPTH: usize = 128;

/// Finds the file with a name or an `$id`.
pub(crate) type Files<'f, 'v> = &'f dyn Fn(&str) -> Option<&'v Value>;

/// The steps that the schemas of a set have taken.
#[derive(Debug, Default)]
pub(crate) struct Cost {
    steps: usize,
    /// The steps of each regular expression.
    patterns: BTreeMap<String, usize>,
}

impl Cost {
    /// Counts a file that is about to be compiled. Fails if the set has become too costly.
    pub(crate) fn add<'v>(
        &mut self,
        file: &'v Value,
        files: Files<'_, 'v>,
    ) -> Result<(), SchemaError> {
        let (mut open, mut patterns) = (vec![file], Vec::new());
        while let Some(value) = open.pop() {
            let mut checks = 0;
            count_checks(value, file, files, &mut Vec::new(), &mut checks)?;
            self.spend(checks * VALUE_STEPS + value.as_str().map_or(0, str::len))?;
            patterns.extend(value["pattern"].as_str());
            patterns.extend(members(&value["patternProperties"]).map(|(name, _)| name.as_str()));
            open.extend(items(value).chain(members(value).map(|(_, member)| member)));
        }
        patterns.sort_unstable();
        patterns.dedup();
        patterns.into_iter().try_for_each(|pattern| {
            let steps = *self.patterns.entry(pattern.to_owned()).or_insert_with(|| size(pattern));
            self.spend(steps)
        })
    }

    fn spend(&mut self, steps: usize) -> Result<(), SchemaError> {
        self.steps += steps;
        self.check()
    }

    /// Fails if the set has become too costly.
    pub(crate) fn check(&self) -> Result<(), SchemaError> {
        if self.steps <= STEPS {
            return Ok(());
        }
        Err(SchemaError::SetTooLarge { mib: STEPS >> 20 })
    }
}

fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn members(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

/// About the bytes of a compiled regular expression. Only a limit tells them.
fn size(pattern: &str) -> usize {
    let schema = json!({ "pattern": pattern });
    let fits = |bytes: &usize| {
        let limit = PatternOptions::fancy_regex().size_limit(*bytes);
        jsonschema::options_for::<Documents>().with_pattern_options(limit).build(&schema).is_ok()
    };
    [8 << 10, 64 << 10, 512 << 10, 2 << 20].into_iter().find(fits).unwrap_or(10 << 20)
}

/// Counts the subschemas that check the same value as this schema of a file. It follows references that are JSON
/// Pointers. `path` has the schemas around it.
fn count_checks<'v>(
    schema: &'v Value,
    file: &'v Value,
    files: Files<'_, 'v>,
    path: &mut Vec<&'v Value>,
    checks: &mut usize,
) -> Result<(), SchemaError> {
    *checks += 1;
    if *checks > SUBSCHEMAS || path.len() > DEPTH {
        return Err(SchemaError::TooManyChecks { subschemas: SUBSCHEMAS, levels: DEPTH });
    }
    if !schema.is_object() || path.iter().any(|outer| std::ptr::eq(*outer, schema)) {
        return Ok(());
    }
    let referred = schema["$ref"].as_str().and_then(|reference| {
        let (name, pointer) = reference.split_once('#').unwrap_or((reference, ""));
        let file = if name.is_empty() { file } else { files(name)? };
        Some((file.pointer(pointer)?, file))
    });
    let lists = ["allOf", "anyOf", "oneOf"].into_iter().flat_map(|name| items(&schema[name]));
    let single = ["not", "if", "then", "else"].into_iter().filter_map(|name| schema.get(name));
    path.push(schema);
    for (part, file) in lists.chain(single).map(|part| (part, file)).chain(referred) {
        count_checks(part, file, files, path, checks)?;
    }
    path.pop();
    Ok(())
}
