//! Runs simulations by seed. `simulate --seeds 0..1000` stops at the first seed that fails, and
//! prints which of its faults are needed.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Range;
use std::process::{Command, ExitCode};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use clap::Parser;
use cortado_core::PlantedBug;
use sim::{
    Cost, Fault, Outcome, Phase, Scenario, Shrunk, World, aimed_at, meter_costs, run_at_scale,
    shrink,
};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Run simulated clusters, one per seed.
#[derive(Clone, Debug, Parser)]
struct Flags {
    /// Seeds to run, for example 0..1000, or 7..8 for one of them again.
    #[arg(long, value_parser = parse_range)]
    seeds: Range<u64>,
    /// Of the faults drawn for a seed only these, by their place in its list: 0,3 or none.
    #[arg(long, value_parser = parse_places)]
    keep: Option<Places>,
    /// Instead of drawn runs, short jobs with a single fault of this kind: prints how long the slowest job of
    /// each run takes.
    #[arg(long, value_parser = parse_fault, value_name = "FAULT")]
    one: Option<Fault>,
    /// With the faults of each seed, one job whose files and headers fill a frame.
    #[arg(long, conflicts_with = "one")]
    large: bool,
    /// Only the seeds that have a stream, about two fifths.
    #[arg(long, conflicts_with_all = ["one", "large"])]
    streams: bool,
    /// With the faults of each seed, a stream with columns and views. A fifth of the seeds have one anyway.
    #[arg(long, conflicts_with_all = ["one", "large", "streams", "sql", "nodes"])]
    views: bool,
    /// A loss of disks in many steps for each seed. An eighth of the seeds have one anyway.
    #[arg(long, conflicts_with_all = ["one", "large", "streams", "sql", "nodes", "views"])]
    losses: bool,
    /// Members that stay away and go out, for each seed. One of 17 seeds has that anyway.
    #[arg(long, conflicts_with_all = ["one", "large", "streams", "sql", "nodes", "views", "losses", "upgrades", "writers", "plant"])]
    outages: bool,
    /// Only the seeds with an upgrade.
    #[arg(long, conflicts_with_all = ["one", "large", "views", "losses"])]
    upgrades: bool,
    /// Only the seeds that run SQL.
    #[arg(long, conflicts_with_all = ["one", "large", "streams"])]
    sql: bool,
    /// Only the seeds in which writers change tables.
    #[arg(long, conflicts_with_all = ["one", "large", "streams", "views"])]
    writers: bool,
    /// With the faults of each seed, writers that change tables and streams.
    #[arg(long, conflicts_with_all = ["one", "large", "streams", "views", "losses", "outages", "nodes", "plant"])]
    metering: bool,
    /// With the faults of each seed, grants and revocations.
    #[arg(long, conflicts_with_all = ["one", "large", "streams", "views", "losses", "outages", "nodes", "plant", "metering"])]
    grants: bool,
    /// Instead of drawn runs: with the first seed, so many nodes start, gain a node, lose one, restart and run a job.
    /// Prints what each node sends.
    #[arg(long, conflicts_with_all = ["one", "large", "streams", "plant"], value_parser = clap::value_parser!(u16).range(3..512))]
    nodes: Option<u16>,
    /// With --nodes: prints what each request to one meter costs, instead.
    #[arg(long, requires = "nodes")]
    costs: bool,
    /// Put a fault into the program itself, and run the scenario that aims at it.
    #[arg(long, value_parser = parse_bug, value_name = "BUG", conflicts_with_all = ["one", "large", "views", "losses"])]
    plant: Option<PlantedBug>,
    /// Virtual seconds after which a run that has not ended has failed.
    #[arg(long, default_value_t = 180)]
    limit_seconds: u64,
    /// Go on after a seed has failed, and print a line for each such seed.
    #[arg(long)]
    keep_going: bool,
    /// Write what the cores say to stderr.
    #[arg(long)]
    trace: bool,
    /// Seeds that run at a time; by default one for each processor, and one with --trace.
    #[arg(long)]
    threads: Option<usize>,
}

impl Flags {
    /// The command that runs a seed again.
    fn command_for(&self, seed: u64) -> String {
        let mut command = format!("cargo run --release -p sim -- --seeds {seed}..{}", seed + 1);
        command.extend(self.large.then_some(" --large"));
        command.extend(self.views.then_some(" --views"));
        command.extend(self.metering.then_some(" --metering"));
        command.extend(self.grants.then_some(" --grants"));
        command.extend(self.losses.then_some(" --losses"));
        command.extend(self.outages.then_some(" --outages"));
        command.extend(self.one.map(|fault| format!(" --one {fault:?}")));
        command.extend(self.plant.map(|bug| format!(" --plant {bug:?}")));
        command
    }

    fn threads(&self) -> usize {
        let processors = || std::thread::available_parallelism().map_or(1, usize::from);
        self.threads.unwrap_or_else(|| if self.trace { 1 } else { processors() }).max(1)
    }
}

#[derive(Clone, Debug)]
struct Places(Vec<usize>);

fn parse_places(text: &str) -> Result<Places, String> {
    if text == "none" {
        return Ok(Places(Vec::new()));
    }
    let places = text.split(',').map(str::parse).collect::<Result<_, _>>();
    places.map(Places).map_err(|_| format!("'{text}': expected places such as 0,3, or none"))
}

fn parse_range(text: &str) -> Result<Range<u64>, String> {
    let expected = || format!("'{text}': expected FIRST..END, for example 0..1000");
    let (first, end) = text.split_once("..").ok_or_else(expected)?;
    match (first.parse(), end.parse()) {
        (Ok(first), Ok(end)) if first < end => Ok(first..end),
        _ => Err(expected()),
    }
}

fn parse_fault(text: &str) -> Result<Fault, String> {
    let kinds = || Fault::ALL.into_iter().chain(Fault::GRAY);
    let named = kinds().find(|fault| format!("{fault:?}") == text);
    named.ok_or_else(|| format!("'{text}': expected one of {:?}", kinds().collect::<Vec<_>>()))
}

fn parse_bug(text: &str) -> Result<PlantedBug, String> {
    let named = PlantedBug::ALL.into_iter().find(|bug| format!("{bug:?}") == text);
    named.ok_or_else(|| format!("'{text}': expected one of {:?}", PlantedBug::ALL))
}

thread_local! {
    /// The seed that this thread runs.
    static SEED: Cell<Option<u64>> = const { Cell::new(None) };
}

/// A release build ends at a panic, before [`report`] can name the seed.
fn name_seeds_in_panics(flags: Flags) {
    let usual = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        usual(panic);
        if let Some(seed) = SEED.get() {
            eprintln!("seed {seed} panicked; again: {}", flags.command_for(seed));
        }
    }));
}

fn main() -> ExitCode {
    let flags = Flags::parse();
    name_seeds_in_panics(flags.clone());
    if flags.trace {
        let level = tracing_subscriber::EnvFilter::new(
            "sim=trace,cortado_catalog=debug,cortado_coordinator=debug,cortado_core=debug",
        );
        let lines = tracing_subscriber::fmt().with_env_filter(level).without_time();
        lines.with_writer(std::io::stderr).init();
    }
    if let Some(nodes) = flags.nodes {
        let run = if flags.costs { print_costs } else { at_scale };
        return run(flags.seeds.start, nodes.into());
    }
    let limit = Duration::from_secs(flags.limit_seconds);
    let outcomes = match run_all(&flags, limit) {
        Ok(outcomes) => outcomes,
        Err(Failure { seed, scenario, message }) => {
            let shrinks = flags.keep.is_none() && !flags.keep_going;
            report(&flags, seed, &scenario, &message, shrinks.then_some(limit));
            return ExitCode::FAILURE;
        }
    };
    let (mut seen, mut traces) = (BTreeMap::<_, u32>::new(), DefaultHasher::new());
    let (mut acknowledged, mut virtual_time) = (0, Duration::ZERO);
    let (mut statements, mut views) = (sim::Statements::default(), sim::Checked::default());
    let mut changes = sim::Changes::default();
    for outcome in outcomes.values() {
        for (fault, count) in &outcome.seen {
            *seen.entry(*fault).or_default() += count;
        }
        outcome.trace.hash(&mut traces);
        virtual_time += outcome.took;
        acknowledged += outcome.acknowledged;
        statements += outcome.statements;
        changes += outcome.changes;
        views += outcome.views;
    }
    let lost_disks: usize = outcomes.values().map(|outcome| outcome.lost_disks).sum();
    println!(
        "{} seeds passed in {virtual_time:.0?} of virtual time, {acknowledged} batches \
         acknowledged; all that happened hashes to {:016x}; faults: {seen:?}; {lost_disks} disks lost in steps; \
         {statements:?}; {changes:?}; views: {views:?}",
        outcomes.len(),
        traces.finish()
    );
    if flags.one.is_some() {
        print_slowest(&outcomes);
    }
    ExitCode::SUCCESS
}

/// Prints a table with a row for each kind of request.
fn print_costs(seed: u64, nodes: usize) -> ExitCode {
    let costs = match meter_costs(seed, nodes) {
        Ok(costs) => costs,
        Err(problem) => {
            println!("{problem}");
            return ExitCode::FAILURE;
        }
    };
    println!(
        "| request | nodes | hops | messages | syncs | the busiest node's messages | syncs | KiB |"
    );
    println!("|---|---|---|---|---|---|---|---|");
    for Cost { name, requests, hops, traffic, .. } in costs {
        let busiest =
            [traffic.by_node(|_| 1), traffic.syncs.clone(), traffic.by_node(|sent| sent.bytes)];
        let [messages, syncs, bytes] = busiest.map(|sums| sums.into_values().max().unwrap_or(0));
        let counts =
            [traffic.messages.len(), traffic.syncs.values().sum(), messages, syncs, bytes >> 10];
        let each = counts.map(|count| format!("{:.1}", count as f64 / requests as f64));
        println!("| {name} | {nodes} | {hops} | {} |", each.join(" | "));
    }
    ExitCode::SUCCESS
}

/// Prints a table with a row for each phase.
fn at_scale(seed: u64, nodes: usize) -> ExitCode {
    println!(
        "| phase | seconds | messages of a node | of the busiest | datagrams of a node | of the busiest |"
    );
    println!("|---|---|---|---|---|---|");
    let cells = |sent: &[u64]| {
        let mean = sent.iter().sum::<u64>() / sent.len() as u64;
        format!("{mean} | {}", sent.iter().max().unwrap_or(&0))
    };
    let print = |Phase { name, took, messages, datagrams }| {
        println!(
            "| {name} | {:.1} | {} | {} |",
            took.as_secs_f32(),
            cells(&messages),
            cells(&datagrams)
        );
    };
    match run_at_scale(seed, nodes, print) {
        Ok(()) => ExitCode::SUCCESS,
        Err(message) => {
            println!("seed {seed} failed at commit {}: {message}", commit());
            ExitCode::FAILURE
        }
    }
}

/// Prints the times of the slowest jobs, in virtual time.
fn print_slowest(outcomes: &BTreeMap<u64, Outcome>) {
    let mut times: Vec<_> =
        outcomes.iter().map(|(seed, outcome)| (outcome.slowest, seed)).collect();
    times.sort_unstable();
    let at = |share: usize| times.get(times.len() * share / 100).or(times.last());
    for (name, found) in [("median", at(50)), ("90 %", at(90)), ("slowest", times.last())] {
        let Some((took, seed)) = found else { continue };
        println!("{name}: {:.2} s (seed {seed})", took.as_secs_f32());
    }
}

/// A seed that failed, and why.
struct Failure {
    seed: u64,
    scenario: Box<Scenario>,
    message: String,
}

/// Runs all seeds, on as many threads as wanted. Of those that fail, it returns the lowest.
fn run_all(flags: &Flags, limit: Duration) -> Result<BTreeMap<u64, Outcome>, Failure> {
    let (next, failure) = (AtomicU64::new(flags.seeds.start), Mutex::new(None::<Failure>));
    let outcomes = Mutex::new(BTreeMap::new());
    let work = || {
        loop {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed >= flags.seeds.end {
                return;
            }
            let drawn =
                if flags.losses { Scenario::with_loss(seed) } else { Scenario::of_seed(seed) };
            if flags.streams && drawn.publishers == 0
                || flags.sql && drawn.sessions == 0
                || flags.writers && drawn.writers == 0
                || flags.upgrades && drawn.upgrade.is_none()
            {
                continue;
            }
            match run(seed, flags, limit) {
                Ok(outcome) => drop(locked(&outcomes).insert(seed, outcome)),
                Err(failed) => {
                    if flags.keep_going {
                        println!("seed {seed}: {:.200}", failed.message);
                    } else {
                        next.store(flags.seeds.end, Ordering::Relaxed);
                    }
                    let mut failure = locked(&failure);
                    if failure.as_ref().is_none_or(|known| failed.seed < known.seed) {
                        *failure = Some(failed);
                    }
                }
            }
        }
    };
    std::thread::scope(|scope| {
        (0..flags.threads()).for_each(|_| drop(scope.spawn(work)));
    });
    let failure = locked(&failure).take();
    failure.map_or_else(|| Ok(std::mem::take(&mut *locked(&outcomes))), Err)
}

fn locked<T>(value: &Mutex<T>) -> MutexGuard<'_, T> {
    value.lock().unwrap_or_else(PoisonError::into_inner)
}

fn run(seed: u64, flags: &Flags, limit: Duration) -> Result<Outcome, Failure> {
    SEED.set(Some(seed));
    let drawn = match flags.one {
        Some(fault) => Scenario::one(fault),
        None if flags.large => Scenario::large(seed),
        None if flags.views => Scenario::with_views(seed),
        None if flags.metering => Scenario::with_metering(seed),
        None if flags.grants => Scenario::with_grants(seed),
        None if flags.outages => Scenario::with_outage(seed),
        None if flags.losses => Scenario::with_loss(seed),
        None => Scenario::of_seed(seed),
    };
    let drawn = flags.plant.map_or(drawn, |bug| aimed_at(bug, seed));
    let mut scenario = Scenario { planted: flags.plant, ..drawn };
    if let Some(Places(keep)) = &flags.keep {
        let kept = keep.iter().filter_map(|place| scenario.faults.get(*place).copied());
        scenario.faults = kept.collect();
    }
    let world = World::new(seed, scenario.clone());
    let run = std::panic::AssertUnwindSafe(|| world.run(limit));
    std::panic::catch_unwind(run)
        .unwrap_or_else(|_| Err("a panic, see above".into()))
        .map_err(|message| Failure { seed, scenario: Box::new(scenario), message })
}

/// Prints the failure and the command that repeats it; shrinks the list of faults if time permits.
fn report(
    flags: &Flags,
    seed: u64,
    scenario: &Scenario,
    message: &str,
    shrink_within: Option<Duration>,
) {
    println!("seed {seed} failed at commit {}: {message}", commit());
    println!("{scenario:?}");
    let again = flags.command_for(seed);
    let Some(limit) = shrink_within else {
        println!("again: {again}");
        return;
    };
    // The message already contains the panic, so further attempts print none.
    std::panic::set_hook(Box::new(|_| ()));
    let shrunk = shrink(seed, scenario, limit);
    let _ = std::panic::take_hook();
    match shrunk {
        Some(Shrunk { kept, message }) => {
            let needed: Vec<_> = kept.iter().map(|place| scenario.faults[*place]).collect();
            println!("fewest faults: {needed:?}: {message}");
            let places: Vec<_> = kept.iter().map(ToString::to_string).collect();
            let places = if kept.is_empty() { "none".to_owned() } else { places.join(",") };
            println!("again, with a trace: {again} --trace --keep {places}");
        }
        None => println!("again: {again} (it did not fail a second time: a bug of the simulator)"),
    }
}

fn commit() -> String {
    let git = Command::new("git").args(["describe", "--always", "--dirty"]).output();
    let text = git.ok().filter(|output| output.status.success()).map(|output| output.stdout);
    text.map_or("unknown".into(), |text| String::from_utf8_lossy(&text).trim().to_owned())
}
