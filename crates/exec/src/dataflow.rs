//! The physical plan: trees of operators, and the exchanges between them.

use std::sync::Arc;

use cortado_logical::{Expansion, Load, Side, Top, Window};
use cortado_protocol::part::Span;
use cortado_types::{ColumnType, Field};

use crate::fold::Grouping;
use crate::operators::expressions::Expressions;
use crate::operators::grouping_sets::GroupingSets;
use crate::operators::join::HashJoin;
use crate::operators::recursion::Rounds;
use crate::operators::sort::Lines;

/// The physical plan of a job: its fragments, its scans and its stages.
#[derive(Debug, Default)]
pub struct Dataflow {
    /// Each reads only earlier ones. Its place is the number of its exchange.
    pub fragments: Vec<Fragment>,
    pub scans: Vec<Scan>,
    /// By number. The last one is the merge.
    pub stages: Vec<Step>,
}

/// What a stage does first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    Scan,
    Fold,
    Top,
    Window,
    Join,
    Merge,
}

/// A stage in the graph.
#[derive(Debug)]
pub struct Step {
    pub kind: Kind,
    /// The stages that it reads.
    pub inputs: Vec<u8>,
    pub reads: Vec<Source>,
}

/// Batches that a stage reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// A table of the job itself.
    Upload(usize),
    /// A load of a stored table.
    Load {
        /// The load.
        load: Load,
        /// The key of the table's owner.
        owner: u64,
    },
    /// The events of this one of `Plan::streams`.
    Stream(usize),
    /// The pages of this one of `Plan::views`.
    View(usize),
}

/// One pass over some batches. What it has read is counted, and compared at the end with what was stored.
#[derive(Debug, Default)]
pub struct Scan {
    pub stage: u8,
    /// The name of its table.
    pub table: String,
    pub sources: Vec<Source>,
    /// Of an upload: the number of its sections in the deltas.
    pub section: usize,
    /// Of a stored table: its number of columns.
    pub columns: usize,
    /// Of a stored table: the values without which a batch is skipped.
    pub spans: Vec<Span>,
    /// Of a stored table: a low guess at the share of its batches that are not skipped.
    pub share: f64,
}

impl Scan {
    /// Its spans, with the places that their columns have in the batches of a part.
    pub fn spans_in(&self, part: &Load) -> Vec<Span> {
        let placed = |span: &Span| {
            Some(Span { column: part.place(span.column, self.columns)?, ..span.clone() })
        };
        self.spans.iter().filter_map(placed).collect()
    }
}

/// The operators between two exchanges.
#[derive(Debug)]
pub struct Fragment {
    pub stage: u8,
    /// The stage that reads it.
    pub to: u8,
    pub sends: Sends,
}

/// What a fragment puts into its exchange.
#[derive(Debug)]
pub enum Sends {
    /// Rows, each to the partition of its values in these columns.
    Hashed(Operator, Vec<usize>),
    /// All rows to every task.
    Broadcast(Operator),
    /// For a Bloom filter in every task: these keys of the rows of the fragment before it, which does the work.
    Keys(Vec<usize>),
    /// The groups of the rows, each to the partition of its key.
    Groups(Operator, Arc<Grouping>, Expressions),
    /// The same for the groups to which the batches of these scans were mapped.
    MappedGroups(Vec<usize>, Arc<Grouping>),
    /// The same for the groups of several sets of keys.
    GroupingSets(Operator, Arc<Grouping>, GroupingSets),
    /// The groups of this exchange once more. Its fragment does the work.
    Same(usize),
    /// Sorted lines, to the merge.
    Lines(Operator, Lines),
}

/// A tree of operators. Each of its rows is made by one task. Columns are places in the fields of an operator's input.
#[derive(Debug)]
pub struct Operator {
    pub fields: Vec<Field>,
    pub does: Does,
}

/// What an operator does.
#[derive(Debug)]
pub enum Does {
    /// A row for each.
    Values(Vec<Expressions>),
    /// Some columns of a stored table.
    Stored {
        scan: usize,
        columns: Vec<usize>,
    },
    /// The columns of a stream or a view that have the names of its fields.
    Rows {
        scan: usize,
    },
    /// The rows to which batches were mapped.
    Mapped {
        scan: usize,
        types: Vec<ColumnType>,
    },
    /// For each batch and column of a load: the column's place, its least number and its greatest one.
    Loaded {
        scan: usize,
    },
    /// The rows of this exchange.
    Receive(usize),
    /// The groups of an exchange: the keys, and these aggregates.
    Complete {
        exchange: usize,
        grouping: Arc<Grouping>,
        aggregates: Vec<usize>,
    },
    /// Some columns.
    Pick(Box<Operator>, Vec<usize>),
    /// Some columns of the rows that pass.
    Filter(Box<Operator>, Vec<usize>, Expressions),
    /// The rows whose values in these columns may be among the keys of an exchange.
    Bloom(Box<Operator>, Vec<usize>, usize),
    /// Some columns, and then the expressions.
    Project(Box<Operator>, Vec<usize>, Expressions),
    /// A join of a broadcast side with the rows of this task.
    BroadcastJoin {
        join: Box<HashJoin>,
        built: (Side, usize),
        probing: Box<Operator>,
    },
    /// A join of two exchanges, partition by partition. The smaller side is built.
    PartitionedJoin {
        join: Box<HashJoin>,
        left: usize,
        right: usize,
    },
    Window(Box<Operator>, Window),
    Top(Box<Operator>, Top),
    Union(Vec<Operator>),
    /// Some columns, and then those of an expansion whose arguments are columns.
    Expand(Box<Operator>, Vec<usize>, Expansion),
    /// The start and the step of a recursion. They run in the task of the first partition, and only they have the
    /// operators that follow here.
    Recursive(Box<[Operator; 2]>, Rounds),
    /// The last round of the recursion with this number.
    Previous(usize),
    /// The rows of this exchange, which stay for the next round.
    Kept(usize),
    /// A join without an exchange: the side that is built, and the other one.
    LocalJoin {
        join: Box<HashJoin>,
        built: Side,
        inputs: Box<[Operator; 2]>,
    },
    /// Groups without an exchange: the keys, and all aggregates.
    LocalGroups(Box<Operator>, Arc<Grouping>, Expressions),
}

impl Operator {
    pub fn inputs(&self) -> &[Self] {
        match &self.does {
            Does::Pick(input, _)
            | Does::Filter(input, ..)
            | Does::Bloom(input, ..)
            | Does::Project(input, ..)
            | Does::BroadcastJoin { probing: input, .. }
            | Does::Expand(input, ..)
            | Does::LocalGroups(input, ..)
            | Does::Window(input, _)
            | Does::Top(input, _) => std::slice::from_ref(input),
            Does::Union(inputs) => inputs,
            Does::Recursive(inputs, _) | Does::LocalJoin { inputs, .. } => &inputs[..],
            _ => &[],
        }
    }

    /// The column of its inputs that one of its columns copies. `None` unless a filter by that column can go below the
    /// operator, which must not hide an error.
    pub fn source_of(&self, column: usize) -> Option<usize> {
        match &self.does {
            Does::Filter(.., expressions) | Does::Project(.., expressions)
                if expressions.can_fail() =>
            {
                None
            }
            Does::Pick(_, kept) | Does::Filter(_, kept, _) | Does::Project(_, kept, _) => {
                kept.get(column).copied()
            }
            Does::Stored { .. } | Does::Bloom(..) | Does::Union(_) => Some(column),
            Does::BroadcastJoin { join, built: (side, _), .. } => join.source_of(*side, column),
            _ => None,
        }
    }

    /// Most joins and recursions that have a table in memory at one time.
    pub fn joins(&self) -> usize {
        let own = matches!(
            self.does,
            Does::BroadcastJoin { .. }
                | Does::PartitionedJoin { .. }
                | Does::LocalJoin { .. }
                | Does::Recursive(..)
        );
        usize::from(own) + self.inputs().iter().map(Self::joins).max().unwrap_or(0)
    }
}
