//! The plans of recent queries. A plan is a function of its work and its catalog, so it is taken only if both are equal.

use std::sync::Arc;

use cortado_engine::sql::{self, Catalog, Parameter, Prepared, Unprepared, Work};
use cortado_sdk::Error;
use tokio::time::Instant;

use super::weighed::Weighed;
use crate::Script;

/// Longer queries seldom come again.
const TEXT_BYTES: usize = 4 << 10;
/// About what a microsecond of planning adds to a plan. A short text can have a large plan.
const BYTES_PER_MICROSECOND: usize = 64;

pub(crate) struct Plans {
    plans: Weighed<(String, Vec<Parameter>), Arc<Planned>>,
    /// The tables and views that queries with an [outline](sql::outline) name. Without these, the planner begins again for
    /// each name.
    names: Weighed<String, Arc<[String]>>,
    scripts: Weighed<String, Script>,
}

struct Planned {
    work: Work,
    catalog: Catalog,
    prepared: Prepared,
}

impl Plans {
    pub(super) fn within(bytes: usize) -> Self {
        Self {
            plans: Weighed::within(bytes / 8 * 6),
            names: Weighed::within(bytes / 8),
            scripts: Weighed::within(bytes / 8),
        }
    }

    pub(super) fn script(&self, text: &str) -> Result<Script, Error> {
        if let Some(script) = self.known_script(text) {
            return Ok(script);
        }
        let script = Script::parse(text)?;
        if text.len() <= TEXT_BYTES {
            let bytes = 4 * text.len() + size_of_val(script.statements());
            self.scripts.insert(text.to_owned(), script.clone(), bytes);
        }
        Ok(script)
    }

    pub(super) fn known_script(&self, text: &str) -> Option<Script> {
        (text.len() <= TEXT_BYTES).then(|| self.scripts.get(&text.to_owned()))?
    }

    /// Like [`sql::prepare`].
    pub(crate) fn prepare(
        &self,
        name: &str,
        work: &Work,
        catalog: &Catalog,
    ) -> Result<Prepared, Unprepared> {
        let text = text_of(work).filter(|_| catalog.files.is_empty() && catalog.streams.is_empty());
        let Some(text) = text else { return sql::prepare(name, work, catalog) };
        let key = (text.to_owned(), catalog.parameters.clone());
        let is_same = |cached: &Arc<Planned>| {
            cached.prepared.plan.name() == name
                && cached.work == *work
                && cached.catalog == *catalog
        };
        if let Some(known) = self.plans.get(&key).filter(is_same) {
            return Ok(known.prepared.clone());
        }
        let (began, prepared) = (Instant::now(), sql::prepare(name, work, catalog)?);
        let bytes =
            4 * prepared.text.len() + began.elapsed().as_micros() as usize * BYTES_PER_MICROSECOND;
        let planned =
            Planned { work: work.clone(), catalog: catalog.clone(), prepared: prepared.clone() };
        self.plans.insert(key, Arc::new(planned), bytes);
        Ok(prepared)
    }

    /// The key of the names that some work uses.
    pub(crate) fn outline_of(work: &Work) -> Option<String> {
        text_of(work).map(|text| sql::outline(text, 0))
    }

    pub(crate) fn names(&self, outline: &String) -> Option<Arc<[String]>> {
        self.names.get(outline)
    }

    /// Notes the names of a query that was planned. Plain views name others, which may change.
    pub(crate) fn note_names(
        &self,
        outline: String,
        Catalog { stored, streams, views, queries, .. }: &Catalog,
    ) {
        // The name of a snapshot is a value, which an outline lacks.
        if queries.is_empty() && stored.keys().all(|key| sql::AtSnapshot::of(key).is_none()) {
            let names = stored.keys().chain(streams.keys()).chain(views.keys()).cloned().collect();
            let bytes = 2 * outline.len();
            self.names.insert(outline, names, bytes);
        }
    }
}

fn text_of(work: &Work) -> Option<&str> {
    let Work::Reports(reports) = work else { return None };
    let [(_, query)] = &reports[..] else { return None };
    Some(&*query.text).filter(|text| text.len() <= TEXT_BYTES)
}
