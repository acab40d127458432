//! The [brief plans](cortado_engine::brief) of recent statements. A plan is taken only if all that it was made of is equal.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Arc, Mutex, Weak};

use cortado_engine::Type;
use cortado_engine::brief::BriefPlan;
use cortado_engine::sql::{Catalog, Origin, Work};
use cortado_protocol::part::PartId;

use crate::views::named::OpenView;

/// Longer queries seldom come again, and seldom have few rows.
const TEXT_BYTES: usize = 4 << 10;

/// Some work without all that differs between its runs.
#[derive(PartialEq)]
pub(crate) struct Template {
    pub(crate) work: Work,
    /// Whether its parameters stand for literals. These may be a part of a column's name.
    is_shape: bool,
    /// It has the shapes of tables, and no parameters.
    pub(crate) catalog: Catalog,
    pub(crate) signature: Vec<(Type, bool)>,
}

/// What planning has shown.
pub(crate) struct Known {
    pub(crate) template: Template,
    /// The names that it has looked up.
    pub(crate) names: Vec<String>,
    pub(crate) verdict: Verdict,
    /// See [`BriefPlan::is_by_key`].
    pub(crate) is_by_key: bool,
    pub(crate) last_view: Mutex<Option<LastView>>,
}

/// The materialized view in which the last run of some work has looked keys up.
#[derive(Clone)]
pub(crate) struct LastView {
    /// Its key among the sources.
    pub(crate) key: Arc<str>,
    pub(crate) view: Weak<OpenView>,
    /// Whether the run has also needed the list of the catalog.
    pub(crate) lists: bool,
}

/// How some work is planned the next time.
pub(crate) enum Verdict {
    /// It has come once, and may never come again. So no generic plan was tried.
    Seen,
    Generic(Arc<BriefPlan>),
    /// Its values decide its plan.
    Custom,
    Stages,
}

impl Template {
    /// Whether some work is short enough for one, with this `WITH` clause before it.
    pub(crate) fn fits(work: &Work, with: Option<&String>) -> bool {
        texts(work, with).all(|text| text.len() <= TEXT_BYTES)
    }

    pub(crate) fn new(
        mut work: Work,
        is_shape: bool,
        catalog: Catalog,
        signature: Vec<(Type, bool)>,
    ) -> Self {
        if let Work::Write(write) = &mut work {
            write.writer = PartId::default();
            if let Origin::New(load) = &mut write.origin {
                *load = PartId::default();
            }
        }
        Self { work, is_shape, catalog, signature }
    }

    /// Its key for a caller, before any name is looked up.
    pub(crate) fn key(&self, caller: &str) -> u64 {
        let (Self { work, is_shape, catalog, signature }, mut hasher) =
            (self, DefaultHasher::new());
        texts(work, catalog.with.as_ref()).for_each(|text| text.hash(&mut hasher));
        let target = match work {
            Work::Write(write) => {
                Some((&write.target.name, &write.target.given, write.duplicates as u8))
            }
            Work::Rows(target, _) => Some((&target.name, &target.given, 0)),
            Work::Reports(_) | Work::Load(..) => None,
        };
        (caller, is_shape, target, signature, &catalog.settings).hash(&mut hasher);
        hasher.finish()
    }
}

fn texts<'t>(work: &'t Work, with: Option<&'t String>) -> impl Iterator<Item = &'t String> {
    work.queries().into_iter().map(|(_, query)| &query.text).chain(with)
}

impl Known {
    /// About how much memory it takes.
    pub(crate) fn bytes(&self) -> usize {
        let Template { work, catalog, .. } = &self.template;
        let of_views = catalog.views.values().map(|view| view.columns.len());
        let columns: usize =
            catalog.stored.values().map(|table| table.columns.len()).chain(of_views).sum();
        texts(work, catalog.with.as_ref()).map(String::len).sum::<usize>()
            + catalog.queries.values().map(|view| 2 * view.text.len()).sum::<usize>()
            + 512 * columns
            + if let Verdict::Generic(plan) = &self.verdict { plan.bytes } else { 0 }
    }
}
