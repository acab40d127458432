//! A plain view as the catalog has it. It depends on streams and materialized views by their ids, because these are
//! renamed and dropped outside of transactions, and also by callers who don't see the plain view.

use std::collections::BTreeMap;

use cortado_engine::sql::NamedQuery;
use cortado_protocol::JobId;
use cortado_protocol::catalog::{Content, NameId, Object, ObjectKind};
use cortado_sdk::Error;
use serde::{Deserialize, Serialize};

use crate::tables::definition_of;
use crate::terms;

/// The bits of a stream's id that a restore keeps: the time, from which the revisions of views follow, and 32 random ones.
const KEPT_BITS: u128 = u128::MAX << 80 | 0xffff_ffff;
/// The other random bits of a UUIDv7.
const NEW_BITS: u128 = 0x0fff_3fff_ffff << 32;

/// The definition of a plain view.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PlainView {
    #[serde(flatten)]
    pub(crate) query: NamedQuery,
    /// The streams and the materialized views among its sources, by the names in its query. A view that release 0.2.0
    /// has made lacks them until it is pinned.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) pins: BTreeMap<String, NameId>,
    /// Like those of a table.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) comments: Vec<(u16, String)>,
}

impl PlainView {
    pub(crate) fn content(&self) -> Content {
        Content { definition: serde_json::json!(self).to_string(), ..Content::default() }
    }
}

/// A new id for a stream that is restored.
#[must_use]
pub fn restored_id(stream: JobId) -> JobId {
    JobId(stream.0 & KEPT_BITS | JobId::v7(0, 0).0 | u128::from(terms::random()) << 32 & NEW_BITS)
}

/// Whether two streams are one, or come from one by restores.
pub(crate) const fn have_one_origin(one: JobId, other: JobId) -> bool {
    one.0 & KEPT_BITS == other.0 & KEPT_BITS
}

/// Lets a plain view read the streams that are restored with it, and a table find its indexes and its referenced tables.
/// All of these have new ids. Returns warnings.
///
/// # Errors
/// [`Error::Incomplete`] if its definition can't be read.
pub fn follow_restore(
    object: &mut Object,
    ids: &BTreeMap<JobId, JobId>,
) -> Result<Vec<String>, Error> {
    if object.kind == ObjectKind::View {
        let mut view: PlainView = definition_of(object)?;
        for pin in view.pins.values_mut() {
            pin.stream = ids.get(&pin.stream).copied().unwrap_or(pin.stream);
        }
        object.content = Some(view.content());
    }
    let lost = crate::tables::follow_table(object, ids).into_iter();
    let warning = |lost| {
        format!(
            "the table '{}' is restored without {lost}, which needs something that is not restored with it",
            object.name
        )
    };
    Ok(lost.map(warning).collect())
}

#[cfg(test)]
mod tests {
    use std::rc::Rc;
    use std::time::Duration;

    use cortado_protocol::view::ViewId;
    use cortado_sdk::ambient::{Ambient, install};
    use golden::{Format, Golden};

    use super::*;

    #[test]
    fn a_plain_view_has_its_released_bytes_and_release_0_2_reads_them() {
        let query = NamedQuery {
            text: "FROM total".to_owned(),
            columns: vec![("n".into(), "m".into())],
            sources: [("total".into(), "ci:total".into())].into(),
            ..NamedQuery::default()
        };
        let pin = NameId { stream: JobId::v7(1, 2), view: Some(ViewId(3)) };
        let view = PlainView {
            query: query.clone(),
            pins: [("total".into(), pin)].into(),
            comments: Vec::new(),
        };
        let text = view.content().definition;
        assert_eq!(serde_json::from_str::<PlainView>(&text).unwrap(), view);
        assert_eq!(serde_json::from_str::<NamedQuery>(&text).unwrap(), query);
        let mut golden = Golden::new(Format::Payloads, "plain_views");
        golden.text("pinned", text);
        golden.check();
    }

    struct AllOnes;

    impl Ambient for AllOnes {
        fn now(&self) -> Duration {
            Duration::ZERO
        }

        fn random(&self) -> u64 {
            u64::MAX
        }
    }

    #[test]
    fn a_simulated_restore_gives_another_id_of_the_same_origin() {
        let _installed = install(Rc::new(AllOnes));
        let old = terms::new_job_id();
        let new = restored_id(old);
        assert!(new != old && new.is_v7() && have_one_origin(old, new), "{old} has become {new}");
    }
}
