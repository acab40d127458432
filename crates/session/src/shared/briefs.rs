//! The [brief plans](cortado_engine::brief) of recent statements. A plan is taken only if all that it was made of is equal.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use cortado_engine::Type;
use cortado_engine::brief::BriefPlan;
use cortado_engine::sql::{Catalog, Origin, Work};
use cortado_protocol::part::PartId;

use super::weighed::Weighed;

/// Longer queries seldom come again, and seldom have few rows.
const TEXT_BYTES: usize = 4 << 10;

pub(crate) struct Briefs(Weighed<u64, Arc<Known>>);

/// Some work without all that differs between its runs.
#[derive(PartialEq)]
pub(crate) struct Template {
    work: Work,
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
}

/// How some work is planned the next time.
#[derive(Clone)]
pub(crate) enum Verdict {
    /// It has come once. A text with literals seldom comes again, so no generic plan was tried.
    Seen,
    Generic(Arc<BriefPlan>),
    /// Its values decide its plan.
    Custom,
    Stages,
}

impl Template {
    /// `None` if the work is too long.
    pub(crate) fn new(work: &Work, catalog: Catalog, signature: Vec<(Type, bool)>) -> Option<Self> {
        let is_short = texts(work, &catalog).all(|text| text.len() <= TEXT_BYTES);
        let mut work = is_short.then(|| work.clone())?;
        if let Work::Write(write) = &mut work {
            write.writer = PartId::default();
            if let Origin::New(load) = &mut write.origin {
                *load = PartId::default();
            }
        }
        Some(Self { work, catalog, signature })
    }

    /// Its key for a caller, before any name is looked up.
    pub(crate) fn key(&self, caller: &str) -> u64 {
        let (Self { work, catalog, signature }, mut hasher) = (self, DefaultHasher::new());
        texts(work, catalog).for_each(|text| text.hash(&mut hasher));
        let target = match work {
            Work::Write(write) => {
                Some((&write.target.name, &write.target.given, write.duplicates as u8))
            }
            Work::Rows(target, _) => Some((&target.name, &target.given, 0)),
            Work::Reports(_) | Work::Load(..) => None,
        };
        (caller, target, signature, &catalog.settings.zone, catalog.settings.dialect as u8)
            .hash(&mut hasher);
        hasher.finish()
    }
}

fn texts<'t>(work: &'t Work, catalog: &'t Catalog) -> impl Iterator<Item = &'t String> {
    work.queries().into_iter().map(|(_, query)| &query.text).chain(&catalog.with)
}

impl Briefs {
    pub(super) fn within(bytes: usize) -> Self {
        Self(Weighed::within(bytes))
    }

    pub(crate) fn get(&self, key: u64) -> Option<Arc<Known>> {
        self.0.get(&key)
    }

    pub(crate) fn insert(&self, key: u64, known: Known) {
        let Template { work, catalog, .. } = &known.template;
        let columns: usize = catalog.stored.values().map(|table| table.columns.len()).sum();
        let bytes = texts(work, catalog).map(String::len).sum::<usize>()
            + 512 * columns
            + if let Verdict::Generic(plan) = &known.verdict { plan.bytes } else { 0 };
        self.0.insert(key, Arc::new(known), bytes);
    }
}
