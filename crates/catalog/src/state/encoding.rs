//! The layouts of a state. One that needs nothing of release 0.3.0 has that of 0.2.0, which begins with the
//! version. In the others, a mark and the newer fields stand before it, and any inline blocks at the end.

use std::fmt;

use cortado_protocol::catalog::InlineBlocks;
use serde::de::{Error, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::State;
use crate::notes::Notes;
use crate::writes::Writes;

/// No state has these versions.
const MARK: u64 = u64::MAX;
const MARK_OF_INLINE: u64 = u64::MAX - 1;

/// The fields that all layouts have behind the version.
#[derive(Serialize)]
struct Common<'s>(#[serde(serialize_with = "State::serialize")] &'s State);

#[derive(Deserialize)]
struct Decoded(#[serde(deserialize_with = "State::deserialize")] State);

impl Serialize for State {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self { version, outboxes, writes, purged, reservations, notes, inline, .. } = self;
        let newer = (outboxes, writes, purged, reservations, notes, version);
        if !inline.is_empty() {
            return (MARK_OF_INLINE, newer, Common(self), inline).serialize(serializer);
        }
        let fits_old_layout = outboxes.is_empty()
            && *writes == Writes::default()
            && *purged == 0
            && reservations.is_empty()
            && *notes == Notes::default();
        if fits_old_layout {
            return (version, Common(self)).serialize(serializer);
        }
        (MARK, newer, Common(self)).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for State {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_tuple(4, AnyLayout)
    }
}

struct AnyLayout;

impl<'de> Visitor<'de> for AnyLayout {
    type Value = State;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the state of a catalog")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut fields: A) -> Result<State, A::Error> {
        let short = || A::Error::invalid_length(0, &self);
        let first = fields.next_element()?.ok_or_else(short)?;
        let (outboxes, writes, purged, reservations, notes, version) = match first {
            MARK | MARK_OF_INLINE => fields.next_element()?.ok_or_else(short)?,
            version => {
                let (outboxes, writes, reservations, notes) = Default::default();
                (outboxes, writes, 0, reservations, notes, version)
            }
        };
        let Decoded(mut common) = fields.next_element()?.ok_or_else(short)?;
        let inline = match first {
            MARK_OF_INLINE => fields.next_element()?.ok_or_else(short)?,
            _ => InlineBlocks::new(),
        };
        common.objects.begin_at(version);
        Ok(State { version, outboxes, writes, purged, reservations, notes, inline, ..common })
    }
}
