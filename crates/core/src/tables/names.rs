//! Compares the logs of streams with their names in the catalog.
//!
//! A stream's log has its definition and those of its views, so that counting needs no catalog. The catalog only
//! decides who has a name. The coordinator reports definitions, ends and drops, and finishes these steps if the
//! client has died. It deletes a definition whose name was taken meanwhile, and a dropped stream that an absent
//! member brings back. A stream takes no events before its report. A report without a reservation adopts a stream or
//! a view, even beside a namesake, so a recovery of the catalog loses none.
//!
//! SQL finds names in the catalog. Posts and `cortado events` find the running stream of a name in the members'
//! lists of jobs, and so go on without a majority.

use cortado_catalog::{Change, Conflict};
use cortado_engine::sql::SqlState;
use cortado_protocol::JobId;
use cortado_protocol::catalog::{Name, NameId, NameState};
use cortado_protocol::client::ClientError;
use cortado_protocol::job::{JobEntry, JobSpec};
use cortado_protocol::rights::{Caller, Right};
use cortado_protocol::view::ViewId;

use crate::facts::Facts;
use crate::facts::grants::Need;
use crate::jobs::log::JobLog;

/// A stream or a view as this node's copy of the catalog has it.
pub fn listed(facts: &Facts, id: NameId) -> Option<&Name> {
    facts.catalog.state()?.name(id)
}

fn of_stream(job: JobId, log: &JobLog) -> Option<Name> {
    let brief = log.brief.as_ref().filter(|brief| brief.is_stream)?;
    let state = match (log.is_running_stream(), log.is_done()) {
        (true, _) => NameState::Live,
        (false, true) => NameState::Ended,
        (false, false) => NameState::Cancelled,
    };
    Some(Name {
        id: NameId::of(job),
        full: brief.plan_name().to_owned(),
        owner: brief.owner().to_owned(),
        state,
        version: log.stream().name_version(),
    })
}

/// What the log of a stream says, as far as this node's copy of the catalog lacks it.
pub fn unreported(facts: &Facts, job: JobId) -> Vec<Name> {
    let is_behind = |id, state| listed(facts, id).is_none_or(|known| known.state < state);
    let (views, mut names) = (&facts.jobs.stream(job).views, Vec::new());
    if let Some(stream) = facts.jobs.get(job).and_then(|log| of_stream(job, log)) {
        let is_renamed = listed(facts, stream.id)
            .is_some_and(|known| known.state.has_data() && known.version < stream.version);
        names.extend((is_renamed || is_behind(stream.id, stream.state)).then(|| stream.clone()));
        let is_new = |view| is_behind(NameId { stream: job, view: Some(view) }, NameState::Live);
        let new = views.current().filter(|view| is_new(view.id));
        names.extend(new.map(|view| stream.of_view(view.id, &view.spec.name, NameState::Live)));
    }
    let is_gone = |name: &&Name| match name.id.view {
        _ if name.state == NameState::Dropped => false,
        None => facts.ledger.is_forgotten(job),
        // The catalog learns of the end of a view and of its successor at once.
        Some(view) => {
            let is_known = |heir| views.get(heir).is_some() || views.is_gone(heir);
            views.is_gone(view) && views.heir(view).is_none_or(is_known)
        }
    };
    let known = facts.catalog.state().into_iter().flat_map(|state| state.names_of(job));
    // A view gives its name up before the one that replaces it takes that name.
    known.filter(is_gone).map(dropped).chain(names).collect()
}

fn dropped(name: &Name) -> Name {
    Name { state: NameState::Dropped, ..name.clone() }
}

/// The change, unless it is there already or the cluster has no catalog.
fn needed(facts: &Facts, change: Change) -> Option<Change> {
    (facts.catalog.is_in_force() && !facts.has_applied(&change)).then_some(change)
}

/// Tells the catalog what it lacks of a stream. Unless it `must`, a stream does not wait for a catalog that takes no
/// changes.
pub(crate) fn report(facts: &Facts, job: JobId, must: bool) -> Option<Change> {
    let names = unreported(facts, job);
    if names.is_empty() || !(must || facts.catalog_takes_changes()) {
        return None;
    }
    needed(facts, Change::Report(names))
}

/// Takes the name from a stream that a caller deletes.
pub(crate) fn removal(facts: &Facts, caller: &Caller, job: JobId) -> Option<Change> {
    let name = listed(facts, NameId::of(job)).filter(|_| facts.catalog_takes_changes())?;
    facts.check_right(caller, (job, &name.owner), (Right::Change, Need::Own)).ok()?;
    needed(facts, Change::Report(vec![dropped(name)]))
}

/// The change that has to come before the specification of a new stream.
pub(crate) fn reserve_stream(facts: &Facts, spec: &JobSpec, is_of_sql: bool) -> Option<Change> {
    let (id, state) = (NameId::of(spec.job), NameState::Reserved);
    let name =
        Name { id, full: spec.plan_name.clone(), owner: spec.owner.clone(), state, version: 0 };
    needed(facts, Change::Reserve { name, is_of_sql })
}

/// Checks that the owner of a stream may have one more view. Its streams count against its share of jobs.
///
/// # Errors
/// If it has its share of the catalog's names.
pub fn check_share(facts: &Facts, job: JobId) -> Result<(), ClientError> {
    let owner = listed(facts, NameId::of(job)).map(|name| &name.owner);
    match owner.zip(facts.applied_catalog()).and_then(|(owner, state)| state.names_beyond_share(owner)) {
        Some(own) => Err(ClientError::bad_input(SqlState::LIMIT.with(format!(
            "the owner has {own} streams and materialized views, and may have at most four times as many as the cluster has room left for; drop some"
        )))),
        None => Ok(()),
    }
}

/// The change that has to come before the definition of a new view.
pub fn reserve_view(facts: &Facts, job: JobId, view: ViewId, name: &str) -> Option<Change> {
    let name = of_stream(job, facts.jobs.get(job)?)?.of_view(view, name, NameState::Reserved);
    needed(facts, Change::Reserve { name, is_of_sql: true })
}

/// The stream or the view that the entry with this number defines.
pub(crate) fn defined_by(facts: &Facts, job: JobId, number: u64) -> Option<NameId> {
    let log = facts.jobs.get(job).filter(|log| log.is_stream())?;
    let view = log.stream().views.ids().find(|view| JobEntry::number_of_view(*view) == number);
    (view.is_some() || number == JobEntry::SPEC).then_some(NameId { stream: job, view })
}

/// Why a definition that was written and reported does not count. A view can try again with another id.
pub(crate) fn loss(facts: &Facts, id: NameId) -> Option<Conflict> {
    is_dropped(facts, id).then(|| match (id.view, facts.jobs.brief(id.stream)) {
        (None, Some(brief)) => Conflict::Exists(brief.plan_name().to_owned()),
        _ => Conflict::Overtaken,
    })
}

/// Whether a new view may keep an id: the catalog has reserved that id, or can still do so.
pub fn is_usable(facts: &Facts, job: JobId, view: ViewId) -> bool {
    match listed(facts, NameId { stream: job, view: Some(view) }) {
        Some(name) => name.state == NameState::Reserved,
        None => Some(view) > last_view(facts, job),
    }
}

/// The greatest id of a view that the catalog has for a stream.
pub fn last_view(facts: &Facts, job: JobId) -> Option<ViewId> {
    facts.catalog.state()?.last_view(job)
}

/// Whether the catalog has dropped a stream or a view.
pub fn is_dropped(facts: &Facts, id: NameId) -> bool {
    facts.catalog.state().is_some_and(|state| state.is_dropped(id))
}
