//! The two layouts of a member map. One that names no copies begins with its epoch. In the other layout, a mark stands
//! there, and the epoch follows with the copies of both topologies.

use std::fmt;

use serde::de::{Error, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{MemberMap, Topology};

/// No map without copies has this epoch.
const MARK: u64 = u64::MAX;

impl Serialize for MemberMap {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self { epoch, current, next } = self;
        match (current.copies, next.as_ref().and_then(|next| next.copies)) {
            (None, None) if *epoch != MARK => (epoch, (current, next)).serialize(serializer),
            (now, then) => (MARK, (epoch, now, then), (current, next)).serialize(serializer),
        }
    }
}

impl<'de> Deserialize<'de> for MemberMap {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_tuple(3, EitherLayout)
    }
}

struct EitherLayout;

impl<'de> Visitor<'de> for EitherLayout {
    type Value = MemberMap;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a member map")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut fields: A) -> Result<MemberMap, A::Error> {
        let short = || A::Error::invalid_length(0, &self);
        let (epoch, now, then) = match fields.next_element()?.ok_or_else(short)? {
            MARK => fields.next_element()?.ok_or_else(short)?,
            epoch => (epoch, None, None),
        };
        let (current, next): (Topology, Option<Topology>) =
            fields.next_element()?.ok_or_else(short)?;
        let next = next.map(|next| Topology { copies: then, ..next });
        Ok(MemberMap { epoch, current: Topology { copies: now, ..current }, next })
    }
}
