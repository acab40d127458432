//! Names for the fields of files whose columns no plan lists: every field gets one, and no two get the same.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use cortado_engine::csv::ROW_END;
use cortado_protocol::job::FileSpec;

/// The name of a field that has none: `column0` for the first.
pub(crate) fn of_position(at: usize) -> String {
    format!("column{at}")
}

/// Names the empty fields of a header, and numbers the repeated ones: `a`, `a_1`. SQL ignores the case of names.
///
/// Among the `known` columns of all files, each spelling keeps the name that it has: beside `a` and `A_1`, the field `A` is
/// `A_1`, whatever its place, and whether or not the file has `a`.
pub(crate) fn complete(header: &mut [String], known: &[String]) {
    let is_known = HashSet::<&str>::from_iter(known.iter().map(String::as_str));
    let in_any_case = HashSet::<String>::from_iter(known.iter().map(|name| name.to_lowercase()));
    for at in 0..header.len() {
        let name = &header[at];
        if is_known.contains(&**name) || !in_any_case.contains(&name.to_lowercase()) {
            continue;
        }
        let mut numbered = (1..=known.len()).map(|number| format!("{name}_{number}"));
        if let Some(own) = numbered.find(|own| is_known.contains(&**own) && !header.contains(own)) {
            header[at] = own;
        }
    }
    let written: HashSet<_> = header.iter().map(|name| name.to_lowercase()).collect();
    let mut taken = HashSet::new();
    let mut fields =
        Vec::from_iter(header.iter_mut().enumerate().filter(|(_, name)| *name != ROW_END));
    fields.sort_by_key(|(_, name)| !is_known.contains(name.as_str()));
    for (at, name) in fields {
        if !name.is_empty() && taken.insert(name.to_lowercase()) {
            continue;
        }
        let stem = if name.is_empty() { of_position(at) } else { name.clone() };
        let numbered = (1..).map(|number| format!("{stem}_{number}"));
        let free = std::iter::once(stem.clone()).chain(numbered).find(|name| {
            let is_of_other =
                !is_known.contains(&**name) && in_any_case.contains(&name.to_lowercase());
            let is_free =
                !written.contains(&name.to_lowercase()) && (*name == stem || !is_of_other);
            is_free && taken.insert(name.to_lowercase())
        });
        *name = free.unwrap_or(stem);
    }
}

/// Completes the headers of all files of a pattern. Returns the names that differ from another one only by their case, each
/// with the name that it gets.
pub(crate) fn complete_all(files: &mut [FileSpec]) -> BTreeMap<String, String> {
    let completed = |header: &[String], known: &[String]| {
        let mut header = header.to_vec();
        complete(&mut header, known);
        header
    };
    let (mut known, mut in_any_case, mut seen) = (Vec::new(), HashSet::new(), HashSet::new());
    for file in files.iter().filter(|file| seen.insert(&file.header)) {
        let names = completed(&file.header, &known).into_iter();
        known.extend(names.filter(|name| in_any_case.insert(name.to_lowercase())));
    }
    let (mut renamed, mut done) = (BTreeMap::new(), HashMap::new());
    for file in files {
        let complete_once = |written: &Arc<[String]>| {
            let header = completed(written, &known);
            let pairs = written
                .iter()
                .zip(&header)
                .filter(|(own, _)| !own.is_empty() && !header.contains(own));
            renamed.extend(pairs.map(|(own, name)| (own.clone(), name.clone())));
            Arc::from(header)
        };
        file.header =
            Arc::clone(done.entry(Arc::clone(&file.header)).or_insert_with_key(complete_once));
    }
    renamed
}
