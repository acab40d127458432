//! What the keys and aggregates of a view compute, whatever names and numbers its plan gives them. Two views may
//! share the states of aggregates that mean the same.

use std::collections::{BTreeMap, BTreeSet};

use cortado_expr::{NodeId, Op};
use cortado_logical::{ColumnId, Relation, Scalars, Table};
use cortado_protocol::wide_hash;

use super::bound::Halves;

/// An expression, or the rows of a relation.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Meaning {
    /// A hash of its structure.
    pub(super) hash: u128,
    /// The names of the joined tables and of their columns that it depends on.
    pub(super) reads: BTreeMap<String, BTreeSet<String>>,
}

impl Meaning {
    fn of(what: &str, operands: impl IntoIterator<Item = Self>) -> Self {
        let (mut bytes, mut reads) = (what.as_bytes().to_vec(), BTreeMap::<_, BTreeSet<_>>::new());
        for operand in operands {
            bytes.extend(operand.hash.to_le_bytes());
            operand
                .reads
                .into_iter()
                .for_each(|(table, columns)| reads.entry(table).or_default().extend(columns));
        }
        Self { hash: wide_hash(&bytes), reads }
    }
}

/// Those of a view, in the order of its grouping.
#[derive(Debug)]
pub(super) struct Meanings {
    pub(super) keys: Vec<Meaning>,
    /// They include the keys, the conditions and the joins.
    pub(super) aggregates: Vec<Meaning>,
}

impl Meanings {
    pub(super) fn of(halves: &Halves, scalars: &Scalars, tables: &[Table]) -> Self {
        let mut reader = Reader { scalars, tables, columns: BTreeMap::new(), scans: 0 };
        let rows = reader.relation(&halves.input);
        let keys = Vec::from_iter(halves.keys.iter().map(|(_, node)| reader.node(*node)));
        let groups = Meaning::of("groups", keys.iter().cloned().chain([rows]));
        let aggregates = halves.aggregates.iter().map(|(_, aggregate)| {
            let mut operands = vec![groups.clone()];
            let shape = aggregate.over(|node| {
                operands.push(reader.node(node));
                0
            });
            Meaning::of(&format!("{shape:?}"), operands)
        });
        Self { aggregates: aggregates.collect(), keys }
    }
}

struct Reader<'r> {
    scalars: &'r Scalars,
    tables: &'r [Table],
    columns: BTreeMap<ColumnId, Meaning>,
    /// The number of scans of tables so far.
    scans: usize,
}

impl Reader<'_> {
    fn node(&self, root: NodeId) -> Meaning {
        let (program, mut known) = (&self.scalars.program, BTreeMap::<NodeId, Meaning>::new());
        // The operands of a node come before it.
        for id in program.below([root]) {
            let (op, ty) = (&program.nodes[id].op, program.nodes[id].ty.ty);
            let meaning = match (op, program.literal(id)) {
                (Op::Column(column), _) => self.columns.get(column).cloned().unwrap_or_default(),
                (_, Some(literal)) => Meaning::of(&format!("{literal:?} {ty:?}"), []),
                _ => Meaning::of(
                    &format!("{:?} {ty:?}", op.with_operands(|_| 0)),
                    op.operands().iter().map(|of| known[of].clone()),
                ),
            };
            known.insert(id, meaning);
        }
        known.remove(&root).unwrap_or_default()
    }

    fn relation(&mut self, relation: &Relation) -> Meaning {
        let mut operands =
            Vec::from_iter(relation.inputs().into_iter().map(|input| self.relation(input)));
        match relation {
            Relation::Stored { table, columns } => self.scan(&self.tables[*table], columns),
            Relation::Project { columns, .. } => {
                let computed =
                    Vec::from_iter(columns.iter().map(|(id, node)| (*id, self.node(*node))));
                self.columns.extend(computed);
                operands.pop().unwrap_or_default()
            }
            Relation::Filter { conditions, .. } => Meaning::of(
                "filter",
                operands.into_iter().chain(conditions.iter().map(|node| self.node(*node))),
            ),
            Relation::Join(join) => {
                let keys = join.keys.iter().map(|key| {
                    Meaning::of(
                        &key.nulls_match.to_string(),
                        [self.node(key.left), self.node(key.right)],
                    )
                });
                operands.extend(keys.chain(join.conditions.iter().map(|node| self.node(*node))));
                Meaning::of(&format!("{:?}", join.kind), operands)
            }
            Relation::Values { columns, rows } => {
                for (at, id) in columns.iter().enumerate() {
                    self.columns.insert(
                        *id,
                        Meaning::of("values", rows.iter().map(|row| self.node(row[at]))),
                    );
                }
                Meaning::of(&format!("{} rows", rows.len()), [])
            }
            // No view has another operator below its aggregation.
            _ => Meaning::default(),
        }
    }

    fn scan(&mut self, table: &Table, columns: &[(ColumnId, usize)]) -> Meaning {
        let (fields, is_copy) = (table.fields(), matches!(table, Table::Stored(_)));
        self.scans += usize::from(is_copy);
        let source =
            if is_copy { format!("{} {}", self.scans, table.name()) } else { "events".to_owned() };
        let of = |what: &str, read: Option<&String>| {
            let reads =
                is_copy.then(|| (table.name().to_owned(), read.into_iter().cloned().collect()));
            Meaning { reads: reads.into_iter().collect(), ..Meaning::of(what, []) }
        };
        for (id, at) in columns {
            self.columns
                .insert(*id, of(&format!("{source} {:?}", fields[*at]), Some(&fields[*at].name)));
        }
        of(&source, None)
    }
}
