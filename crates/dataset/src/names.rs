//! Names for the fields of files whose columns no plan lists: every field gets one, and no two get the same.

use std::collections::HashSet;

use cortado_engine::csv::ROW_END;

/// The name of a field that has none: `column0` for the first.
pub(crate) fn of_position(at: usize) -> String {
    format!("column{at}")
}

/// Names the empty fields of a header, and numbers the repeated ones: `a`, `a_1`. SQL ignores the case of names.
pub(crate) fn complete(header: &mut [String]) {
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
