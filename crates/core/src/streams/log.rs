//! A stream's own entries: its publishers, its schema sets, and whether it is to end.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock, OnceLock};

use cortado_protocol::backup::Heritage;
use cortado_protocol::limits::MEMBERS;
use cortado_protocol::stream::{
    Content, Floors, LateTimes, Publisher, SchemaFile, Seal, Verdict, WebhookSeed,
};
use cortado_protocol::view::Acknowledgement;
use cortado_protocol::{Edge, Rules, frame};
use cortado_stream::{Columns, SchemaSet, StreamPlan};

use super::definition::DefinitionError;
use super::view_log::ViewLog;

/// The schema sets of a stream, by number.
pub type StoredSets = BTreeMap<u32, Arc<StoredSet>>;

/// Schema sets, as the coordinator sends them.
pub(crate) type Sets = Vec<(u32, Vec<SchemaFile>)>;

/// A schema set, as the job log has it.
#[derive(Debug)]
pub struct StoredSet {
    /// Its schemas, and the columns of the stream.
    pub files: Vec<SchemaFile>,
    /// The rules by which it checks events.
    pub rules: Rules,
    compiled: OnceLock<SchemaSet>,
    columns: OnceLock<Result<Columns, DefinitionError>>,
}

impl StoredSet {
    /// Bytes of its files.
    pub(crate) fn bytes(&self) -> usize {
        self.files.iter().map(|file| file.name.len() + file.text.len()).sum()
    }

    /// The columns that are in force with it, in the stream with this plan.
    pub(crate) fn columns(&self, plan: &StreamPlan) -> Result<&Columns, DefinitionError> {
        let compile = || {
            plan.columns_in(&self.files)
                .map_err(|why| DefinitionError::Columns { why: why.to_string() })
        };
        self.columns.get_or_init(compile).as_ref().map_err(Clone::clone)
    }

    /// The set that explains dead letters. The first task that needs it compiles it.
    pub(crate) fn compiled(&self) -> &SchemaSet {
        // Without its schemas a letter still says which one the event does not fit.
        self.compiled.get_or_init(|| SchemaSet::of(&self.files, self.rules).unwrap_or_default())
    }
}

/// What the job log says about a stream.
#[derive(Clone, Debug, Default)]
pub struct StreamLog {
    /// Whether the stream is to end once all publishers have ended.
    pub stopping: bool,
    /// Whether the stream was cancelled, so that its publishers are sealed at once.
    pub is_halted: bool,
    /// The publishers, by their edges.
    pub publishers: BTreeMap<Edge, Publisher>,
    /// Which batches count of publishers that were sealed.
    pub seals: BTreeMap<Edge, Seal>,
    /// The contents that count under the edges and numbers of which members had several.
    pub verdicts: BTreeMap<(Edge, u64), Content>,
    /// The schema sets.
    pub schemas: StoredSets,
    /// The views.
    pub views: ViewLog,
    /// The stream's name with its version, if it was renamed.
    pub name: Option<(u32, String)>,
    /// What it has from a backup. The router takes the floors and the promise out.
    pub heritage: Heritage,
    pub(crate) is_resumed: bool,
    /// What signs the requests of webhooks that name no secret.
    pub seeds: BTreeSet<WebhookSeed>,
    /// The events that came too late, and of which queries do not warn.
    pub acknowledged_late: LateTimes,
    /// The same of the conflicts.
    pub acknowledged_conflicts: LateTimes,
}

/// That of a job which is no stream.
pub(crate) static NO_STREAM: LazyLock<StreamLog> = LazyLock::new(StreamLog::default);

impl StreamLog {
    /// Whether its webhooks wait after a restore.
    pub fn is_paused(&self) -> bool {
        self.heritage.has_webhooks && !self.is_resumed
    }

    /// Takes in an acknowledgement. One of late events or of conflicts includes the earlier ones, so the greatest holds.
    pub(crate) fn acknowledge(&mut self, gaps: Acknowledgement) {
        let rank = |late: &LateTimes| (late.events(), frame::to_postcard(late));
        let raise = |known: &mut LateTimes, new: LateTimes| {
            if rank(&new) > rank(known) {
                *known = new;
            }
        };
        match gaps {
            Acknowledgement::Late(late) => raise(&mut self.acknowledged_late, late),
            Acknowledgement::Conflicts(all) => raise(&mut self.acknowledged_conflicts, all),
            Acknowledgement::View(view, gaps) => self.views.acknowledge(view, &gaps),
            Acknowledgement::Failures(view, panes) => self.views.accept(view, [panes]),
        }
    }

    /// Adds verdicts. If two coordinators have decided a tie in different ways, all nodes take the same content.
    pub(crate) fn add_verdicts(&mut self, verdicts: Vec<Verdict>) {
        for Verdict { edge, number, content } in verdicts {
            let winner = self.verdicts.entry((edge, number)).or_insert(content);
            *winner = content.max(*winner);
        }
    }

    /// Adds a schema set, unless its number is taken.
    pub(crate) fn add_set(&mut self, set: u32, files: Vec<SchemaFile>, rules: Rules) {
        let stored = || {
            Arc::new(StoredSet {
                files,
                rules,
                compiled: OnceLock::new(),
                columns: OnceLock::new(),
            })
        };
        self.schemas.entry(set).or_insert_with(stored);
    }

    /// Bytes of all schema sets.
    pub fn schema_bytes(&self) -> usize {
        self.schemas.values().map(|set| set.bytes()).sum()
    }

    /// The newest schema set.
    pub fn newest_set(&self) -> Option<u32> {
        self.schemas.last_key_value().map(|(set, _)| *set)
    }

    /// The columns that are in force, in the stream with this plan.
    pub fn columns<'c>(&'c self, plan: &'c StreamPlan) -> Result<&'c Columns, DefinitionError> {
        self.schemas.values().next_back().map_or(Ok(plan.columns()), |set| set.columns(plan))
    }

    /// The plan with the options that are in force.
    pub fn altered(&self, plan: &Arc<StreamPlan>) -> Arc<StreamPlan> {
        // The coordinator has checked them.
        let altered = self.columns(plan).ok().and_then(|columns| plan.with_options(columns).ok());
        altered.map_or_else(|| Arc::clone(plan), Arc::new)
    }

    pub(crate) fn name_version(&self) -> u32 {
        self.name.as_ref().map_or(0, |(version, _)| *version)
    }

    /// The version of the next change of a name or of options. `rank` is the coordinator's place among all members, so
    /// that two coordinators give no version to different changes.
    pub fn next_version(&self, rank: usize) -> u32 {
        let (last, members) = (self.name_version().max(self.views.version), MEMBERS as u32);
        (last / members + 1).saturating_mul(members).saturating_add(rank as u32)
    }

    /// The quota that is in force, in the stream with this plan.
    pub fn quota_bytes(&self, plan: &StreamPlan) -> Option<u64> {
        self.columns(plan).ok().and_then(Columns::quota_bytes).or(plan.quota_bytes())
    }

    /// Forgets the publishers that are over; returns their edges.
    pub(crate) fn take_over(&mut self, floors: &Floors) -> Vec<Edge> {
        let over = |edge: &Edge| floors.is_over(*edge);
        let publishers = self.publishers.extract_if(.., |edge, _| over(edge));
        let mut all: BTreeSet<_> = publishers.map(|(edge, _)| edge).collect();
        let seals = self.seals.extract_if(.., |edge, _| over(edge));
        all.extend(seals.map(|(edge, _)| edge));
        all.into_iter().collect()
    }

    /// The newest generation of a publisher.
    pub fn newest_of(&self, name: &str) -> Option<&Publisher> {
        let of_name = self.publishers.values().filter(|publisher| publisher.name == name);
        of_name.max_by_key(|publisher| publisher.generation)
    }
}
