//! What samples must contain so that every change of their types changes some bytes.

use std::collections::BTreeMap;

/// Each demand on the samples, and whether a sample has met it.
#[derive(Default)]
pub(crate) struct Gaps(BTreeMap<String, bool>);

impl Gaps {
    /// Every variant needs a sample.
    pub(crate) fn variant(&mut self, enum_name: &str, variants: &[&str], taken: &str) {
        for variant in variants {
            self.demand(format!("the variant {enum_name}::{variant}"), *variant == taken);
        }
    }

    /// A zero byte stands for 0, `false`, `None` and every empty list, so it hides the type.
    pub(crate) fn value(&mut self, place: &str, bytes: &[u8]) {
        self.demand(format!("a value other than zero or empty in {place}"), bytes != [0]);
    }

    /// Two fields that always have the same bytes could be swapped.
    pub(crate) fn fields(&mut self, places: &[String], bytes: &[&[u8]]) {
        for (at, (one, ones)) in places.iter().zip(bytes).enumerate() {
            for (other, others) in places.iter().zip(bytes).skip(at + 1) {
                if one != other {
                    self.demand(format!("different values in {one} and {other}"), ones != others);
                }
            }
        }
    }

    fn demand(&mut self, what: String, is_met: bool) {
        *self.0.entry(what).or_default() |= is_met;
    }

    /// Fails with a list of the demands that no sample has met.
    pub(crate) fn check(&self) -> Result<(), String> {
        let open = self.0.iter().filter(|(_, is_met)| !**is_met);
        let open: String = open.map(|(what, _)| format!("  {what}\n")).collect();
        if open.is_empty() {
            return Ok(());
        }
        Err(format!(
            "No sample has:\n{open}Add samples: to tests/hostile/src/sample.rs for a message, \
             otherwise to this test."
        ))
    }
}
