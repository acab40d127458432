//! The log of one job, as far as this node has it: specification, ends, cancellation, manifest, and the
//! time of the last sign of life.
//!
//! A result wins over a failure or a cancellation: one side of a partition may run out of scratch space
//! while the other side finishes. These outcomes are different entries, so all nodes agree once they have
//! both.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cortado_engine::sql::{Hosted, Load, SqlState, StoredTable, StreamTable, ViewTable};
use cortado_engine::stages::{Source, Stages};
use cortado_engine::{Budget, Layout, Plan};
use cortado_protocol::client::ClientError;
use cortado_protocol::entry::Entry;
use cortado_protocol::expiry::Reason;
use cortado_protocol::job::{JobEntry, JobSpec, Manifest, TableFiles};
use cortado_protocol::part::PartKind;
use cortado_protocol::stream::Floors;
use cortado_protocol::table::LoadId;
use cortado_protocol::{
    Coverage, Edge, EntryKey, JobId, META_SLOT, Rules, Slot, content_hash, frame, home_slot, limits,
};
use cortado_stream::StreamPlan;

use crate::config::Config;
use crate::jobs::blame::Blame;
use crate::jobs::ends::Ends;
use crate::streams::log::{NO_STREAM, StreamLog};

/// A specification with its plan compiled and its headers bound.
#[derive(Debug)]
pub struct BoundPlan {
    /// What was submitted.
    pub spec: JobSpec,
    /// The compiled plan; of a stream an empty one.
    pub plan: Plan,
    /// The compiled plan of a stream.
    pub stream: Option<Arc<StreamPlan>>,
    /// The fields with the needed columns, per table and file.
    pub layouts: Vec<Vec<Layout>>,
    /// About how many bytes of memory it takes.
    pub bytes: usize,
}

impl BoundPlan {
    /// Compiles and binds the specification of a new job with these rules.
    ///
    /// # Errors
    /// A sentence for the user if the plan is wrong or a header does not fit it.
    pub fn new(spec: JobSpec, rules: Rules) -> Result<Self, ClientError> {
        Self::within(spec, rules, Budget::NEW)
    }

    pub(crate) fn within(spec: JobSpec, rules: Rules, budget: Budget) -> Result<Self, ClientError> {
        let bad = |message: String| ClientError::bad_input(message);
        if !has_slots(&spec) {
            return Err(bad(format!("a job has 1 to {} slots, not {}", limits::SLOTS, spec.slots)));
        }
        // A stream has no tables of files.
        if spec.tables.is_empty() && StreamPlan::is_stream(&spec.plan_toml) {
            return Self::of_stream(spec, rules);
        }
        let plan = Plan::parse_within(&spec.plan_toml, budget)
            .map_err(|error| bad(format!("plan: {error}")))?;
        let plan = plan.under(rules);
        plan.check_rules().map_err(bad)?;
        check_stored(&spec, &plan)?;
        check_streams(&spec, &plan)?;
        let uploaded = match &spec.tables[..] {
            [only] if only.is_none() && plan.tables().is_empty() => &[],
            tables => tables,
        };
        if spec.tables.is_empty() || plan.tables().len() != uploaded.len() {
            return Err(bad("the file list does not name the plan's tables".to_owned()));
        }
        if spec.tables.iter().map(|table| table.files.len()).sum::<usize>() > limits::FILES {
            return Err(bad(format!("a job has at most {} files", limits::FILES)));
        }
        let mut layouts = Vec::with_capacity(spec.tables.len());
        for (index, table) in uploaded.iter().enumerate() {
            if plan.tables()[index].name != table.name {
                return Err(bad(format!("table {index} of the file list is not the plan's")));
            }
            let bind = |file: &cortado_protocol::job::FileSpec| {
                plan.tables()[index]
                    .bind_file(&file.name, &file.header)
                    .map_err(|error| bad(format!("{}: {error}", file.name)))
            };
            layouts.push(table.files.iter().map(bind).collect::<Result<_, _>>()?);
        }
        let bytes = spec_bytes(&spec);
        Ok(Self { spec, plan, stream: None, layouts, bytes })
    }

    /// The slot that stores a batch of a table whole, if the job's rules say so.
    pub(crate) fn home(&self, table: usize, number: u64) -> Option<Slot> {
        let Self { spec, plan, .. } = self;
        plan.rules().stores_whole().then(|| home_slot(spec.job, table as u16, number, spec.slots))
    }

    /// Whether it has tables of files. A query over stored tables has none.
    pub(crate) fn uploads(&self) -> bool {
        !self.layouts.is_empty()
    }

    /// The name of the stored table that has this load, or of the stream that is this job.
    pub(crate) fn table_of(&self, load: JobId) -> &str {
        let mut tables = self.plan.stored().iter();
        let table = tables.find(|table| table.loads.iter().any(|part| part.job == load));
        let stream = self.plan.streams().iter().find(|stream| stream.job == load);
        table.map(|table| &*table.name).or(stream.map(|stream| &*stream.name)).unwrap_or_default()
    }

    /// The stream that a source of its stages is.
    pub(crate) fn stream_of(&self, source: Source) -> Option<&StreamTable> {
        if let Source::Stream(at) = source { self.plan.streams().get(at) } else { None }
    }

    /// The name and the hosts of the view that a source of its stages is.
    pub(crate) fn hosted_view(&self, source: Source) -> Option<(&str, &Hosted)> {
        let Source::View(at) = source else { return None };
        let view = self.plan.views().get(at)?;
        Some((&view.name, view.hosted.as_deref()?))
    }

    /// The stages that compute its result.
    pub(crate) fn stages(&self) -> Stages {
        Stages::new(&self.plan, self.spec.slots)
    }

    fn of_stream(spec: JobSpec, rules: Rules) -> Result<Self, ClientError> {
        let bad = |message: String| ClientError::bad_input(message);
        if spec.job.is_load() || spec.job.part_kind().is_some() || spec.job.is_query() {
            return Err(bad(format!("{} is the id of a load, not of a stream", spec.job)));
        }
        let stream = StreamPlan::parse_under(&spec.plan_toml, rules)
            .map_err(|error| bad(format!("plan: {error}")))?;
        if spec.plan_name.is_empty() || spec.plan_name.len() > limits::NAME_BYTES {
            let message = format!("the name of a stream has 1 to {} bytes", limits::NAME_BYTES);
            return Err(bad(message));
        }
        let (plan, layouts, bytes) = (Plan::none().under(rules), Vec::new(), spec_bytes(&spec));
        Ok(Self { spec, plan, stream: Some(Arc::new(stream)), layouts, bytes })
    }
}

/// Checks that exactly the loads of a table have its ids, and that the loads which a plan reads fit the job.
fn check_stored(spec: &JobSpec, plan: &Plan) -> Result<(), ClientError> {
    let refuse = |message: String| Err(ClientError::bad_input(message));
    let JobSpec { job, plan_name, .. } = spec;
    let writer = plan.write().map(|write| write.writer.with(PartKind::Writer));
    if writer != Some(*job).filter(|job| job.is_writer()) {
        return refuse(format!("the id {job} does not fit the parts that the plan writes"));
    }
    if job.is_query() && !(plan.is_sql() && plan.tables().is_empty() && plan.rules() >= Rules::V3) {
        return refuse(format!("{job} is the id of a query without files: choose another id"));
    }
    match (LoadId::of(*job), plan.target()) {
        (_, None) if !job.is_part() => {}
        (id, Some(table))
            if job.is_load() && id.is_none_or(|id| id.is_of(table)) && table == plan_name => {}
        (_, None) => return refuse(format!("{job} is the id of a load: choose another id")),
        (_, Some(table)) => {
            return refuse(format!("a load of '{table}' needs that name, and an id of that table"));
        }
    }
    let fits = |load: &Load| {
        load.job.is_part()
            && (1..=spec.slots).contains(&load.slots)
            && load.batches <= limits::BATCHES
    };
    match plan.stored().iter().find(|table| !table.loads.iter().all(fits)) {
        Some(StoredTable { name, .. }) => refuse(format!(
            "the plan names a load of '{name}' that no table has, or that has more than the job's {} slots",
            spec.slots
        )),
        None => Ok(()),
    }
}

/// Checks that the streams which a plan reads fit the job, and that it needs no pages of views.
fn check_streams(spec: &JobSpec, plan: &Plan) -> Result<(), ClientError> {
    let refuse = |message: String| Err(ClientError::bad_input(message));
    let needs_pages = |view: &&ViewTable| match &view.hosted {
        Some(hosted) => {
            !spec.job.is_query() || !(1..=spec.slots.into()).contains(&hosted.shards.hosts.len())
        }
        None => plan.key_range(&view.name).is_some(),
    };
    if let Some(view) = plan.views().iter().find(needs_pages) {
        return refuse(format!(
            "a job gets the rows of the view '{}' as a file, and the plan names none",
            view.name
        ));
    }
    let fits = |StreamTable { slots, cut, .. }: &StreamTable| {
        let batches =
            cut.kept.iter().map(|(_, numbers)| numbers.count()).fold(0, u64::saturating_add);
        (1..=spec.slots).contains(slots)
            && batches <= limits::NUMBERS
            && cut.kept.is_sorted_by(|a, b| a.0 < b.0)
            && cut.batches().all(|(edge, numbers)| {
                (edge.is_publisher() || edge.is_part()) && numbers.end() <= limits::NUMBERS
            })
    };
    match plan.streams().iter().find(|stream| !fits(stream)) {
        Some(StreamTable { name, .. }) => refuse(format!(
            "the plan names batches of '{name}' that no stream has, or more than the job's {} slots",
            spec.slots
        )),
        None => Ok(()),
    }
}

/// Whether a job's batches are dropped once it has this manifest.
pub(crate) fn drops_batches(job: JobId, manifest: &Manifest) -> bool {
    manifest.drops_batches() && !job.is_load()
}

/// Estimated memory of a specification, decoded and bound: its texts, and a little for each file.
/// Files share their headers.
fn spec_bytes(spec: &JobSpec) -> usize {
    let files = spec.tables.iter().flat_map(|table| &table.files);
    let mut headers = BTreeSet::new();
    let mut bytes = 0;
    for file in files {
        bytes += file.name.len() + 256;
        if headers.insert(file.header.as_ptr()) {
            bytes += file.header.iter().map(|name| name.len() + size_of::<String>()).sum::<usize>();
        }
    }
    // The compiled plan is of the order of its text.
    2 * spec.plan_toml.len() + bytes + 4096
}

/// Whether a job can have as many slots as the specification says.
fn has_slots(spec: &JobSpec) -> bool {
    (1..=limits::SLOTS).contains(&spec.slots.into())
}

/// Decodes an entry of the job's log. `None` also if it is one that no node accepts from a client:
/// a peer may send anything.
pub fn job_entry(entry: &Entry) -> Option<JobEntry> {
    if entry.head.key.edge != Edge::JOB {
        return None;
    }
    let bytes = entry.delta(META_SLOT)?;
    let decoded: JobEntry = frame::from_postcard(&bytes).ok()?;
    if matches!(&decoded, JobEntry::Spec(spec) | JobEntry::SpecUnder(_, spec) | JobEntry::Restored(_, spec, _) if !has_slots(spec))
    {
        return None;
    }
    (decoded.number() == entry.head.key.number).then_some(decoded)
}

/// Encodes an entry of the job's log; [`job_entry`] decodes it.
pub fn job_log_entry(job: JobId, entry: &JobEntry) -> Entry {
    let key = EntryKey { job, edge: Edge::JOB, number: entry.number() };
    Entry::meta(key, frame::to_postcard(entry))
}

/// The coverage of tables with these numbers of batches.
pub(crate) fn up_to(ends: &[u64]) -> Vec<(Edge, Coverage)> {
    let table = |(table, end): (usize, &u64)| (Edge::table(table), Coverage::range(0, *end));
    ends.iter().take(limits::TABLES).enumerate().map(table).collect()
}

/// Why a batch of a publisher is refused that was silent for too long.
pub(crate) const SEALED: &str =
    "the publisher was silent for so long that it was ended: start it again under its name";

/// Why a batch of a job that is done is refused.
pub(crate) const DONE: &str = "the job is done";

/// The same for one that was cancelled.
pub(crate) fn cancelled() -> ClientError {
    ClientError::ended(SqlState::CANCELLED.tag("the job was cancelled"))
}

/// Why nothing of a job that was dropped is taken any more. The code tells a deletion from a job that is only unknown here.
pub(crate) fn dropped(job: JobId, reason: Reason) -> ClientError {
    let deleted = |how| SqlState::UNDEFINED_OBJECT.tag(format!("job {job} was deleted{how}"));
    ClientError::not_found(match reason {
        Reason::Expired => format!("job {job} is gone: its time to live is over"),
        Reason::Deleted if job.is_load() => deleted(
            ", by `cortado delete` or by a statement that has dropped, replaced or rewritten its \
             table. A load that was unfinished then has stored nothing",
        ),
        Reason::Deleted => deleted(""),
    })
}

/// A sign of life.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Life {
    /// When it was. `None` stands for the start of this process.
    pub(crate) seen_at: Option<Duration>,
    /// How long ago it was at that moment.
    pub(crate) before: Duration,
    /// Whether the time is a guess: the entry was moved here, and no node has sent the time yet.
    pub(crate) guessed: bool,
}

impl Life {
    pub(crate) fn now(now: Duration) -> Self {
        Self { seen_at: Some(now), ..Self::default() }
    }
}

/// The parts of a specification that listings show. Of a job that is done, memory holds nothing else
/// of the specification.
#[derive(Clone)]
pub struct Brief {
    /// The owner's name and, from byte `plan_name_at` on, the plan's: one allocation for both.
    names: Box<str>,
    plan_name_at: usize,
    pub(crate) slots: u8,
    /// The rules under which the job was submitted.
    pub rules: Rules,
    pub(crate) is_stream: bool,
    /// Name and bytes of each table's files.
    pub(crate) tables: Box<[(String, u64)]>,
    /// Content hash of the encoded specification.
    hash: u64,
}

impl Brief {
    fn new(spec: &JobSpec, rules: Rules) -> Self {
        let bytes = |table: &TableFiles| table.files.iter().map(|file| file.bytes).sum();
        let tables = spec.tables.iter().map(|table| (table.name.clone(), bytes(table)));
        let names = [&*spec.owner, &spec.plan_name].concat().into();
        let (slots, tables) = (spec.slots, tables.collect());
        // Only a stream has no tables.
        let is_stream = spec.tables.is_empty();
        let plan_name_at = spec.owner.len();
        Self { names, plan_name_at, slots, rules, is_stream, tables, hash: hash_of(spec) }
    }

    /// Who submitted it.
    pub fn owner(&self) -> &str {
        &self.names[..self.plan_name_at]
    }

    /// The name of its plan.
    pub fn plan_name(&self) -> &str {
        &self.names[self.plan_name_at..]
    }

    /// Whether it was made from this specification.
    pub(crate) fn is_of(&self, spec: &JobSpec) -> bool {
        self.hash == hash_of(spec)
    }

    /// Estimated memory of a job that is done, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        2_560 + self.names.len() + self.tables.iter().map(|(name, _)| name.len()).sum::<usize>()
    }
}

/// Content hash of an encoded specification.
pub(crate) fn hash_of(spec: &JobSpec) -> u64 {
    content_hash(&frame::to_postcard(spec))
}

/// The job log of one job, as far as this node has it.
#[derive(Clone, Default)]
pub struct JobLog {
    /// Present when the specification is known.
    pub brief: Option<Box<Brief>>,
    /// Present when the specification is planned and the job is not done.
    pub plan: Option<Arc<BoundPlan>>,
    /// A specification whose plan is not compiled yet.
    pub(crate) uncompiled: Option<Arc<JobSpec>>,
    /// Declared number of batches per table.
    pub(crate) ends: Ends,
    pub(crate) cancelled: bool,
    manifest: Option<Manifest>,
    /// Whether `manifest` only stands for a [`JobEntry::Failure`].
    is_provisional: bool,
    /// Whether this process has seen W nodes confirm the manifest.
    pub(crate) is_manifest_confirmed: bool,
    /// The ends of nodes' processes that it is likely to have caused.
    blame: Option<Box<Blame>>,
    /// What a stream's own entries say. Other jobs spend no memory on it.
    stream: Option<Box<StreamLog>>,
    /// The last sign of life.
    pub(crate) life: Life,
    /// Segment and offset of its newest record here.
    pub(crate) newest: (u32, u32),
    /// Wall clock of the record that holds the specification.
    pub(crate) submitted_ms: u64,
    /// When the outcome of a transient query was first sent to the disks.
    pub(crate) concluded_ms: Option<u64>,
}

impl JobLog {
    /// A job of which only a sign of life is known.
    pub(crate) fn seen(life: Life) -> Self {
        Self { life, ..Self::default() }
    }

    /// What a stream's own entries say; nothing for other jobs.
    pub fn stream(&self) -> &StreamLog {
        self.stream.as_deref().unwrap_or(&NO_STREAM)
    }

    /// The same, to be changed.
    fn stream_mut(&mut self) -> &mut StreamLog {
        self.stream.get_or_insert_default()
    }

    /// Takes the promise and the floors of a restored stream.
    pub(crate) fn take_promises(&mut self) -> Option<((i64, u32), Option<Floors>)> {
        let heritage = &mut self.stream.as_mut()?.heritage;
        Some((heritage.promise.take()?, heritage.floors.take()))
    }

    /// Forgets a stream's publishers that are over; returns their edges.
    pub(crate) fn take_over(&mut self, floors: &Floors) -> Vec<Edge> {
        self.stream.as_mut().map_or_else(Vec::new, |stream| stream.take_over(floors))
    }

    /// Estimated memory of its specification and its schema sets, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        let brief = || self.brief.as_ref().map_or(0, |brief| brief.bytes());
        let unplanned = || self.uncompiled.as_deref().map_or_else(brief, spec_bytes);
        self.plan.as_ref().map_or_else(unplanned, |plan| plan.bytes)
            + self.stream().schema_bytes()
            + self.stream().views.bytes()
    }

    /// Its specification and its rules, if they wait for their plan.
    pub(crate) fn unplanned(&self) -> Option<(Arc<JobSpec>, Rules)> {
        Some((self.uncompiled.clone()?, self.brief.as_ref()?.rules))
    }

    /// Whether it has a plan, or is about to get one.
    pub(crate) fn holds_spec(&self) -> bool {
        self.plan.is_some() || self.uncompiled.is_some()
    }

    /// Its specification is planned.
    pub(crate) fn planned(&mut self, job: JobId, plan: Result<Arc<BoundPlan>, ClientError>) {
        // It was planned before it was accepted; a node of another version may differ.
        let plan =
            plan.inspect_err(|error| tracing::error!(%job, %error, "can't read an accepted plan"));
        (self.plan, self.uncompiled) = (plan.ok(), None);
    }

    /// Applies an entry. Entries may arrive in any order, and more than once.
    pub(crate) fn apply(&mut self, entry: JobEntry, wall_ms: u64) {
        match entry {
            JobEntry::Spec(spec) => self.specify(spec, Rules::V1, wall_ms),
            JobEntry::SpecUnder(rules, spec) => self.specify(spec, rules, wall_ms),
            JobEntry::Restored(rules, spec, heritage) => {
                self.stream_mut().heritage = *heritage;
                self.specify(spec, rules, wall_ms);
            }
            JobEntry::Resumed => self.stream_mut().is_resumed = true,
            JobEntry::Acknowledged(gaps) => self.stream_mut().acknowledge(gaps),
            JobEntry::Verdicts(verdicts) => self.stream_mut().add_verdicts(verdicts),
            JobEntry::WebhookSeed(seed) => _ = self.stream_mut().seeds.insert(seed),
            JobEntry::Cancel => self.cancelled = true,
            JobEntry::View(id, spec) => self.stream_mut().views.add(id, spec),
            JobEntry::DropView(id) => self.stream_mut().views.drop(id),
            JobEntry::Successor { view, spec, rows_of, succession } => {
                self.stream_mut().views.add_successor((view, rows_of), spec, succession)
            }
            JobEntry::Succeeded(new, old) => self.stream_mut().views.succeed(new, old),
            JobEntry::ViewOptions { view, version, spec } => {
                self.stream_mut().views.alter(view, version, spec)
            }
            JobEntry::Rename(version, name) => {
                let stream = self.stream_mut();
                stream.name = stream.name.take().max(Some((version, name)));
                self.rename();
            }
            JobEntry::Claim(_) => {}
            JobEntry::Crash(crash) => self.blame.get_or_insert_default().add(crash),
            JobEntry::Pardon(crashes) => self.blame.get_or_insert_default().pardon(crashes),
            JobEntry::Stop => self.stream_mut().stopping = true,
            JobEntry::Halt => {
                let stream = self.stream_mut();
                (stream.stopping, stream.is_halted) = (true, true);
            }
            JobEntry::Schemas { set, files } => self.stream_mut().add_set(set, files, Rules::V1),
            JobEntry::SchemasUnder { rules, set, files } => {
                self.stream_mut().add_set(set, files, rules)
            }
            JobEntry::Publisher(publisher) => {
                self.stream_mut().publishers.entry(publisher.edge()).or_insert(publisher);
            }
            JobEntry::Seal { edge, seal } => {
                self.stream_mut().seals.entry(edge).or_insert(seal);
            }
            JobEntry::Failure(_) if self.manifest.is_some() => {}
            JobEntry::Failure(message) => {
                (self.manifest, self.is_provisional) = (Some(Manifest::Failed { message }), true)
            }
            JobEntry::Manifest(manifest) => {
                (self.manifest, self.is_provisional) = (Some(manifest), false);
                if self.is_done() {
                    (self.plan, self.uncompiled) = (None, None);
                }
            }
            JobEntry::TableEnd { table, batches } => {
                let table = usize::from(table);
                if table < limits::TABLES {
                    self.ends.declare(table, batches);
                }
            }
        }
    }

    /// Takes back a schema set or the opening of a publisher, whose number belongs to another entry.
    pub(crate) fn retract(&mut self, number: u64) {
        let stream = self.stream_mut();
        stream.schemas.retain(|set, _| JobEntry::number_of_set(*set) != number);
        stream.publishers.retain(|edge, _| JobEntry::numbers_of(*edge)[0] != number);
    }

    fn specify(&mut self, spec: JobSpec, rules: Rules, wall_ms: u64) {
        if self.brief.is_none() {
            self.ends.expect(spec.tables.len());
            if spec.tables.first().is_some_and(TableFiles::is_none) {
                self.ends.declare(0, 0);
            }
            self.submitted_ms = wall_ms;
            self.brief = Some(Box::new(Brief::new(&spec, rules)));
            self.uncompiled = (!self.is_done()).then(|| Arc::new(spec));
            self.rename();
        }
    }

    /// Lets lists show the newest name of a stream.
    fn rename(&mut self) {
        if let Some((brief, (_, name))) =
            self.brief.as_mut().zip(self.stream.as_ref().and_then(|stream| stream.name.as_ref()))
        {
            brief.names = [brief.owner(), name].concat().into();
        }
    }

    /// Declared number of batches of all tables, once all are declared.
    pub(crate) fn all_ends(&self) -> Option<Vec<u64>> {
        self.brief.as_ref()?;
        self.ends.iter().collect()
    }

    /// Declared number of batches of each table; of a table whose end is not declared yet, more than
    /// any table can have.
    pub(crate) fn known_ends(&self) -> Vec<u64> {
        self.ends.iter().map(|end| end.unwrap_or(limits::NUMBERS)).collect()
    }

    /// Slots of the job.
    pub fn slots(&self, config: &Config) -> u8 {
        self.brief.as_ref().map_or(config.slots, |brief| brief.slots)
    }

    /// Whether its result is complete.
    pub fn is_done(&self) -> bool {
        matches!(self.manifest, Some(Manifest::Done { .. }))
    }

    /// Whether it has the entry with the manifest, after which only the acknowledgements of a stream can come.
    pub(crate) fn has_manifest(&self) -> bool {
        self.manifest.is_some() && !self.is_provisional
    }

    /// The entry with which a coordinator has ended it.
    pub(crate) fn outcome(&self) -> Option<JobEntry> {
        self.manifest.clone().map(|manifest| match manifest {
            Manifest::Failed { message } if self.is_provisional => JobEntry::Failure(message),
            manifest => JobEntry::Manifest(manifest),
        })
    }

    /// Its manifest, or else its failure as one.
    pub fn manifest(&self) -> Option<&Manifest> {
        self.manifest.as_ref()
    }

    /// Why no more batches are taken, if so.
    pub fn ended(&self) -> Option<ClientError> {
        let ended = |message: &str| Some(ClientError::ended(message));
        match self.manifest() {
            Some(Manifest::Done { .. }) => ended(DONE),
            Some(Manifest::Failed { message }) => ended(message),
            None if self.cancelled => Some(cancelled()),
            None => self.verdict().and_then(|message| ended(&message)),
        }
    }

    /// Whether the job has ended without a manifest here. Another coordinator may have written one, and
    /// then that applies.
    pub(crate) fn may_end_otherwise(&self) -> bool {
        !self.has_manifest() && self.ended().is_some()
    }

    /// Whether the job is a stream, also one that has ended.
    #[must_use]
    pub fn is_stream(&self) -> bool {
        self.brief.as_ref().is_some_and(|brief| brief.is_stream)
    }

    /// Whether it is a stream that has not ended.
    pub(crate) fn is_running_stream(&self) -> bool {
        self.is_stream() && !self.cancelled && self.manifest.is_none()
    }

    /// Whether it is a stream whose events can be read, also after its end.
    pub(crate) fn keeps_events(&self) -> bool {
        self.is_stream() && (self.is_done() || !self.cancelled)
    }

    /// The ends of processes that it is likely to have caused.
    pub fn blame(&self) -> Option<&Blame> {
        self.blame.as_deref()
    }

    /// Why the job has failed without a manifest, if so: it has ended processes of nodes. This follows
    /// from the log alone, like a cancellation. If a coordinator wrote a manifest for it, that could
    /// contradict a result that another coordinator has just published.
    pub(crate) fn verdict(&self) -> Option<String> {
        let is_job = self.brief.as_ref().is_some_and(|brief| !brief.is_stream);
        let open = is_job && !self.cancelled && self.manifest.is_none();
        self.blame.as_ref().filter(|_| open)?.verdict()
    }
}
