//! The plans, schemas and input in `corpus/`, under a version of the rules.

use cortado_engine::{MapError, Mapped, Plan, map_batch};
use cortado_protocol::job::{BatchHeader, FileSpec, JobSpec, TableFiles};
use cortado_protocol::stream::{SchemaFile, StreamHeader};
use cortado_protocol::{Rules, SlotSet, content_hash};
use cortado_stream::{DeadLetter, SchemaSet, StreamPlan, dead_letters, map_events};
use golden::Format;

use crate::values::JOB;

/// No power of two: the remainder of a division chooses the slot.
pub(crate) const SLOTS: usize = 3;
pub(crate) const ALL_SLOTS: SlotSet = SlotSet::first(SLOTS).or(SlotSet::META);

const PLAN: &str = include_str!("../../corpus/tables.toml");
const STREAM: &str = include_str!("../../corpus/stream.toml");
const ROWS: &str = include_str!("../../corpus/rows.txt");
const SCHEMAS: &str = include_str!("../../corpus/schemas.txt");
pub(crate) const EVENTS: &str = include_str!("../../corpus/events.txt");

/// The plan's tables, in its order, and the header of their file.
pub(crate) const TABLES: [(&str, &str); 7] = [
    ("types", "i,d,wide,f,b,u,t,day,at"),
    ("sales", "id,shop,paid,weight,note,at"),
    ("shops", "shop,unused,city,opened"),
    ("cities", "city,country"),
    ("dialect", "name,amount,at"),
    ("converted", "n,t"),
    ("texts", "t"),
];

pub(crate) struct Corpus {
    pub(crate) plan: Plan,
    pub(crate) stream: StreamPlan,
    schemas: SchemaSet,
}

impl Corpus {
    /// Builds every plan and every set of schemas of these tests.
    pub(crate) fn under(rules: u32) -> Self {
        assert!(Format::Rules.numbers().any(|known| known == rules), "there are no rules {rules}");
        let rules = Rules(rules as u16);
        let plan = Plan::parse(PLAN).expect("the plan of the corpus").under(rules);
        let stream =
            StreamPlan::parse_under(STREAM, rules).expect("the stream's plan of the corpus");
        let file = |section: Section| SchemaFile {
            name: format!("{}.json", section.name),
            text: section.argument.to_owned(),
        };
        let files: Vec<_> = Self::schemas().map(file).collect();
        let schemas =
            SchemaSet::compile(&stream, &files, rules).expect("the schemas of the corpus");
        Self { plan, stream, schemas }
    }

    /// Each schema, with the values that it validates.
    pub(crate) fn schemas() -> impl Iterator<Item = Section> {
        sections(SCHEMAS)
    }

    /// The records of a table, each with its line feed.
    pub(crate) fn rows(table: &str) -> Vec<Vec<u8>> {
        let section = sections(ROWS).find(|section| section.name == table).expect("its rows");
        section.lines.iter().map(|line| [&unescape(line)[..], b"\n"].concat()).collect()
    }

    pub(crate) fn spec(&self) -> JobSpec {
        let table = |(name, header): (&str, &str)| {
            let header = header.split(',').map(str::to_owned).collect();
            let file = FileSpec { name: format!("{name}.csv"), bytes: 1_000, header };
            TableFiles { name: name.to_owned(), files: vec![file] }
        };
        JobSpec {
            job: JOB,
            owner: "alice".to_owned(),
            plan_name: self.plan.name().to_owned(),
            plan_toml: PLAN.to_owned(),
            slots: SLOTS as u8,
            tables: TABLES.map(table).into(),
        }
    }

    pub(crate) fn map_rows(&self, table: &str, rows: &[u8]) -> Result<Mapped, MapError> {
        let table = TABLES.iter().position(|(name, _)| *name == table).expect("a table");
        let names: Vec<_> = TABLES[table].1.split(',').map(str::to_owned).collect();
        let layout = self.plan.bind_header(table, &names).expect("the header fits the plan");
        let content = content_hash(rows);
        let header = BatchHeader { first_line: 2, content, ..hostile::only_batch(table) };
        map_batch(&self.plan, SLOTS, &layout, &header, rows)
    }

    pub(crate) fn map_events(&self, events: &[u8]) -> Result<Mapped, MapError> {
        map_events(&self.stream, &self.schemas, SLOTS, &stream_header(), 0, events)
    }

    pub(crate) fn dead_letters(&self, events: &[u8]) -> Vec<DeadLetter> {
        dead_letters(&self.stream, &self.schemas, stream_header().sent_at_ms, events)
    }
}

pub(crate) fn stream_header() -> StreamHeader {
    StreamHeader {
        publisher: "p".to_owned(),
        generation: 1,
        schema_set: 2,
        low_watermark_ms: 1_704_067_100_000,
        // 2024-01-02T00:00:00Z
        sent_at_ms: 1_704_153_600_000,
        last: true,
    }
}

/// A line `== NAME ARGUMENT` of a corpus file, and the lines below it.
pub(crate) struct Section {
    pub(crate) name: &'static str,
    pub(crate) argument: &'static str,
    pub(crate) lines: Vec<&'static str>,
}

/// The text before the first section describes the file.
pub(crate) fn sections(file: &'static str) -> impl Iterator<Item = Section> {
    file.split("\n== ").skip(1).map(|section| {
        let mut lines = section.lines().filter(|line| !line.is_empty());
        let title = lines.next().unwrap_or_default();
        let (name, argument) = title.split_once(' ').unwrap_or((title, ""));
        Section { name, argument, lines: lines.collect() }
    })
}

/// Replaces each `\xNN` with its byte.
pub(crate) fn unescape(line: &str) -> Vec<u8> {
    let mut parts = line.split("\\x");
    let mut bytes = parts.next().unwrap_or_default().as_bytes().to_vec();
    for part in parts {
        let (code, rest) = part.split_at(2);
        bytes.push(u8::from_str_radix(code, 16).expect("two hexadecimal digits"));
        bytes.extend_from_slice(rest.as_bytes());
    }
    bytes
}
