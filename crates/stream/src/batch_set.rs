//! Operations on sets of batches.

use cortado_protocol::view::BatchSet;
use cortado_protocol::{Coverage, Edge};

/// The edge and the number of a batch.
pub type Batch = (Edge, u64);

/// Whether a set has a batch.
pub fn contains(set: &BatchSet, (edge, number): Batch) -> bool {
    set.get(&edge).is_some_and(|numbers| numbers.contains(number))
}

pub(crate) fn insert(set: &mut BatchSet, (edge, number): Batch) {
    set.entry(edge).or_default().insert(number);
}

/// A part as a batch.
#[must_use]
pub fn whole(part: Edge) -> (Edge, Coverage) {
    (part, Coverage::range(0, 1))
}

pub(crate) fn without_parts(set: &BatchSet) -> BatchSet {
    let batches = set.iter().filter(|(edge, _)| !edge.is_part());
    batches.map(|(edge, numbers)| (*edge, numbers.clone())).collect()
}

/// Adds batches to a set.
pub fn extend<'m>(set: &mut BatchSet, more: impl IntoIterator<Item = (&'m Edge, &'m Coverage)>) {
    more.into_iter().for_each(|(edge, numbers)| set.entry(*edge).or_default().union(numbers));
}

/// The batches of a set that another one lacks.
#[must_use]
pub fn minus(set: &BatchSet, other: &BatchSet) -> BatchSet {
    let none = Coverage::default();
    let rest =
        set.iter().map(|(edge, numbers)| (*edge, numbers.minus(other.get(edge).unwrap_or(&none))));
    rest.filter(|(_, numbers)| !numbers.is_empty()).collect()
}

/// Whether two sets have a batch in common.
#[must_use]
pub fn intersects(set: &BatchSet, other: &BatchSet) -> bool {
    set.iter().any(|(edge, numbers)| {
        other.get(edge).is_some_and(|others| !numbers.and(others).is_empty())
    })
}
