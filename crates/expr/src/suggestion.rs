//! Suggests a name for one that is not known.

/// Longest name that is compared. The work grows with the product of both lengths.
const NAME_BYTES: usize = 128;

/// The known name that differs least from a wrong one, if it is near enough to be a slip.
pub fn nearest<'n>(wrong: &str, known: impl IntoIterator<Item = &'n str>) -> Option<&'n str> {
    let wrong = wrong.to_lowercase();
    let distance = |name: &'n str| (strsim::osa_distance(&wrong, &name.to_lowercase()), name);
    let (least, name) = known
        .into_iter()
        .filter(|name| name.len().max(wrong.len()) <= NAME_BYTES)
        .map(distance)
        .min()?;
    (least <= wrong.chars().count().div_ceil(3)).then_some(name)
}
