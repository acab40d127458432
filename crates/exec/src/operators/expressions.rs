//! Evaluates an operator's expressions over chunks. Views store the words of its errors, so the rules fix them.

use std::borrow::Cow;
use std::rc::Rc;
use std::sync::Arc;

use cortado_expr::{Evaluation, NodeId, Op, Parameters, Program, fuel};
use cortado_logical::{ColumnId, Scalars};
use cortado_types::batch::{Batch, Column, ERROR, Values};
use cortado_types::budget::mebi;
use cortado_types::{Diagnostic, Field, PARTS, PRINTED_BYTES};

use crate::chunk::{COPY_BYTES, Chunk, ROW_BYTES, Vector};
use crate::error::FinalError;

/// Most bytes of the nodes' columns for one chunk.
const NODE_BYTES: usize = 16 << 20;
/// Most characters of a value in an error.
const SHOWN: usize = 60;

/// Expressions over the columns of a chunk.
#[derive(Clone, Debug)]
pub struct Expressions {
    pub program: Program,
    pub roots: Vec<NodeId>,
    /// The columns of the chunks.
    fields: Arc<[Field]>,
    /// Those that the program reads.
    pub(crate) reads: Vec<usize>,
    /// Most bytes of the texts that it makes for one chunk. The plan decides that, so all nodes can compute the same rows.
    pub(crate) text_bytes: usize,
}

/// Some consecutive rows of a chunk, and their evaluation.
pub struct Evaluated<'e> {
    /// The place of the first one in that chunk.
    pub(crate) start: usize,
    pub chunk: &'e Chunk,
    pub evaluation: &'e Evaluation<'e>,
}

/// Takes an evaluation. It returns false if it wants the rows again in smaller parts.
pub(crate) type Visit<'v> = &'v mut dyn FnMut(Evaluated<'_>) -> Result<bool, FinalError>;

/// The fields of these columns of a plan.
pub(crate) fn fields(scalars: &Scalars, columns: &[ColumnId]) -> Vec<Field> {
    fuel::spend(columns.iter().map(|column| 4 + scalars.name(*column).len() / 8).sum());
    let name = |column| if fuel::is_spent() { "" } else { scalars.name(column) };
    let field = |column: &ColumnId| Field {
        name: name(*column).to_owned(),
        ty: scalars.column_type(*column),
    };
    columns.iter().map(field).collect()
}

impl Expressions {
    /// These nodes of a plan, for chunks with these of its columns. `None` if they read another one, or if the
    /// budget of steps is spent.
    pub fn new(scalars: &Scalars, nodes: &[NodeId], columns: &[ColumnId]) -> Option<Self> {
        let (mut program, mut roots, mut reads) = (Program::default(), Vec::new(), Vec::new());
        for node in nodes {
            fuel::check().ok()?;
            let root = program.import(&scalars.program, *node, |column| {
                let place = columns.iter().position(|other| *other == column).unwrap_or(usize::MAX);
                reads.push(place);
                place
            });
            roots.push(program.root(root));
        }
        reads.sort_unstable();
        reads.dedup();
        (reads.last() != Some(&usize::MAX)).then(|| Self {
            program,
            roots,
            fields: fields(scalars, columns).into(),
            reads,
            text_bytes: ROW_BYTES,
        })
    }

    /// The same with the values of their parameters.
    pub fn with_values(&self, parameters: &Parameters) -> Cow<'_, Self> {
        let Cow::Owned(program) = self.program.with_values(parameters) else {
            return Cow::Borrowed(self);
        };
        let (roots, fields, reads) =
            (self.roots.clone(), Arc::clone(&self.fields), self.reads.clone());
        Cow::Owned(Self { program, roots, fields, reads, text_bytes: self.text_bytes })
    }

    pub fn can_fail(&self) -> bool {
        self.roots.iter().any(|root| self.program.nodes[*root].fallible)
    }

    /// The columns that an expression reads, in ascending order.
    pub(crate) fn columns_of(&self, root: NodeId) -> Vec<usize> {
        let mut columns = Vec::from_iter(self.program.columns_below([root]));
        columns.sort_unstable();
        columns
    }

    /// Some of the expressions, for chunks that have only the [columns](Self::columns_of) which they read.
    pub(crate) fn only(&self, roots: &[NodeId], columns: &[usize]) -> Self {
        let mut program = Program::default();
        let import = |root: &NodeId| {
            let root = program
                .import(&self.program, *root, |at| columns.partition_point(|other| *other < at));
            program.root(root)
        };
        Self {
            roots: roots.iter().map(import).collect(),
            program,
            fields: columns.iter().map(|at| self.fields[*at].clone()).collect(),
            reads: (0..columns.len()).collect(),
            text_bytes: self.text_bytes,
        }
    }

    /// Whether a function in it gives a text.
    pub(crate) fn makes_texts(&self) -> bool {
        self.program.nodes.iter().any(|node| {
            node.ty.ty.is_bytes()
                && matches!(node.op, Op::Call(..) | Op::Coalesce(..) | Op::Arithmetic(..))
        })
    }

    pub fn shown(&self, node: NodeId) -> String {
        self.program.shown(node, &|column| &self.fields[column].name)
    }

    /// Evaluates the rows of a chunk, in as few parts as memory allows.
    pub fn evaluate(&self, chunk: &Chunk, visit: Visit<'_>) -> Result<(), FinalError> {
        let copied = chunk.pick(&self.reads).rows_within(4 * COPY_BYTES);
        self.in_parts(
            (0, chunk),
            copied.min(NODE_BYTES / 9 / (1 + self.program.nodes.len())),
            visit,
        )
    }

    fn in_parts(
        &self,
        (mut start, chunk): (usize, &Chunk),
        rows: usize,
        visit: Visit<'_>,
    ) -> Result<(), FinalError> {
        chunk.clone().emit_by(rows.max(1), &mut |chunk| {
            let is_done = match Evaluation::new(&self.program, self.batch(&chunk), self.text_bytes) {
                Ok(evaluation) => {
                    visit(Evaluated { start, chunk: &chunk, evaluation: &evaluation })?
                }
                Err(_) => false,
            };
            match chunk.rows {
                _ if is_done => {}
                1 => {
                    let row = self.example(&chunk, 0, self.reads.iter().copied());
                    let has_parts = self.program.nodes.iter().any(|node| node.ty.ty.is_compound());
                    let parts = format!(". Arrays, JSON and series of times may have {PARTS} items");
                    let parts = if has_parts { &*parts } else { "" };
                    return Err(FinalError::Rows(format!(
                        "the texts that the query makes of one row are too long{row}; the limit is {}: use fewer \
                         columns, or shorten them with left(x, n){parts}", mebi(self.text_bytes)
                    ).into()));
                }
                rows => self.in_parts((start, &chunk), rows.div_ceil(2), visit)?,
            }
            start += chunk.rows;
            Ok(())
        })
    }

    /// A batch has two buffers of texts. The longest texts are the first, and the others are copied into the second.
    fn batch<'c>(&self, chunk: &'c Chunk) -> Batch<'c> {
        let longest = self.reads.iter().max_by_key(|at| chunk.vectors[**at].texts.len());
        let payload = longest.map_or(&[][..], |at| &chunk.vectors[*at].texts);
        let unread = Column { values: Values::Numbers(Vec::new()), states: Vec::new() };
        let (mut side, mut columns) =
            (self.program.literals.clone(), vec![unread; chunk.vectors.len()]);
        for at in &self.reads {
            let mut vector = Vector::clone(&chunk.vectors[*at]);
            if Some(at) != longest && vector.texts.len() > 32 * chunk.rows {
                vector = Vector::owning(vector.column, chunk.vectors[*at].texts());
            }
            if let Values::Texts(spans) = &mut vector.column.values
                && Some(at) != longest
            {
                let base = (payload.len() + side.len()) as u32;
                spans.iter_mut().for_each(|span| *span = (span.0 + base, span.1 + base));
                side.extend_from_slice(&vector.texts);
            }
            columns[*at] = vector.column;
        }
        Batch { payload, side, rows: chunk.rows, columns }
    }

    /// Checks that a node can be computed for the rows that count.
    pub(crate) fn check(
        &self,
        evaluated: &Evaluated<'_>,
        node: NodeId,
        counts: impl Fn(usize) -> bool,
    ) -> Result<(), FinalError> {
        let states = &evaluated.evaluation.column(node).states;
        let Some(row) = memchr::memchr_iter(ERROR, states).find(|row| counts(*row)) else {
            return Ok(());
        };
        let code = evaluated.evaluation.fault(node, row);
        let row = self.example(evaluated.chunk, row, self.program.columns_below([node]));
        let (shown, why) = (self.shown(node), cortado_expr::fault_text(code));
        Err(FinalError::Rows(code.with(format!("{shown} can't be computed{row}: {why}"))))
    }

    fn example(&self, chunk: &Chunk, row: usize, columns: impl Iterator<Item = usize>) -> String {
        example(columns.map(|at| (&self.fields[at], &chunk.vectors[at])), row)
    }
}

/// ` for a row with a = 1, b = 'x'`, or nothing if there are no columns.
pub(crate) fn example<'c>(
    columns: impl Iterator<Item = (&'c Field, &'c Rc<Vector>)>,
    row: usize,
) -> String {
    let value = |(field, vector): (&Field, &Rc<Vector>)| {
        let mut text = Vec::new();
        match vector.cell(row) {
            Some(value) if field.ty.printed_bytes(value) > PRINTED_BYTES => text.extend(b"..."),
            _ => vector.write(row, field.ty, &mut text),
        }
        let text: String = String::from_utf8_lossy(&text)
            .chars()
            .take(SHOWN)
            .flat_map(char::escape_debug)
            .collect();
        match vector.cell(row) {
            None => format!("{} = null", field.name),
            Some(_) if field.ty.is_number() => format!("{} = {text}", field.name),
            Some(_) => format!("{} = '{text}'", field.name),
        }
    };
    let values: Vec<_> = columns.take(8).map(value).collect();
    Diagnostic::quoting(&values)
}
