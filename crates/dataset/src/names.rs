//! Names for the fields of files whose columns no plan lists: every field gets one, and no two get the same.

use std::collections::{HashMap, HashSet};

use cortado_engine::Renamed;
use cortado_engine::csv::ROW_END;

/// The name of a field that has none: `column0` for the first.
pub(crate) fn of_position(at: usize) -> String {
    format!("column{at}")
}

/// Names the empty fields of a header, and numbers the repeated ones: `a`, `a_1`. SQL ignores the case of names. Some
/// spellings are `renamed` first.
pub(crate) fn complete(header: &mut [String], renamed: &Renamed) {
    for name in header.iter_mut() {
        renamed.get(name).into_iter().for_each(|own| name.clone_from(own));
    }
    let written: HashSet<_> = header.iter().map(|name| name.to_lowercase()).collect();
    let mut taken = HashSet::new();
    for (at, name) in header.iter_mut().enumerate().filter(|(_, name)| *name != ROW_END) {
        if !name.is_empty() && taken.insert(name.to_lowercase()) {
            continue;
        }
        let stem = if name.is_empty() { of_position(at) } else { name.clone() };
        let numbered = (1..).map(|number| format!("{stem}_{number}"));
        let free = std::iter::once(stem.clone()).chain(numbered).find(|name| {
            !written.contains(&name.to_lowercase()) && taken.insert(name.to_lowercase())
        });
        *name = free.unwrap_or(stem);
    }
}

/// Names for the spellings that some header has beside another one of the same name, such as `A` beside `a`. They hold in
/// all files, wherever the field stands. The spelling that comes first keeps its name.
pub(crate) fn of_other_cases<'h>(headers: impl Iterator<Item = &'h [String]> + Clone) -> Renamed {
    let mut first = HashMap::new();
    for name in headers.clone().flatten() {
        first.entry(name.to_lowercase()).or_insert(name);
    }
    let (mut renamed, mut taken) =
        (Renamed::new(), HashSet::<String>::from_iter(first.keys().cloned()));
    for header in headers {
        let mut spellings = HashMap::<_, HashSet<_>>::new();
        for name in header {
            spellings.entry(name.to_lowercase()).or_default().insert(name);
        }
        for name in header {
            let folded = name.to_lowercase();
            if spellings[&folded].len() > 1 && first[&folded] != name && !renamed.contains_key(name)
            {
                let mut numbered = (1..).map(|number| format!("{name}_{number}"));
                let free = numbered.find(|own| taken.insert(own.to_lowercase()));
                renamed.extend(free.map(|own| (name.clone(), own)));
            }
        }
    }
    renamed
}
