//! Finds the aggregations that stand in a plan several times, such as those of a `WITH` query, so that each is computed once.
//!
//! The later ones become copies of the first, ids included, below a projection. So no rule may follow this one.
//!
//! That holds for aggregations of stored rows that read no window and no top. The rest of a `WITH` query is computed
//! for each of its uses.

use std::collections::BTreeMap;

use cortado_expr::{Program, fuel};
use cortado_logical::{Output, Relation, Scalars};

use super::tree::{bottom_up, definitions, expressions, references};

/// Only so many different aggregations are remembered.
const MOST_KNOWN: usize = 64;

/// An aggregation as it first stands in the plan.
struct Known {
    form: Relation,
    first: Relation,
    is_repeated: bool,
}

#[derive(Default)]
struct Finder {
    /// The expressions of all forms.
    program: Program,
    known: Vec<Known>,
}

/// Returns the repeated aggregations.
pub(super) fn apply(outputs: &mut [Output], scalars: &mut Scalars) -> Vec<Relation> {
    let (mut finder, mut count) = (Finder::default(), 0);
    for output in &mut *outputs {
        bottom_up(&mut output.relation, &mut |relation| {
            count += usize::from(matches!(relation, Relation::Aggregate { .. }))
        });
    }
    if count > 1 {
        outputs.iter_mut().for_each(|output| finder.visit(&mut output.relation, scalars));
    }
    finder.known.into_iter().filter(|known| known.is_repeated).map(|known| known.first).collect()
}

impl Finder {
    fn visit(&mut self, relation: &mut Relation, scalars: &mut Scalars) {
        let form = self.form(relation, scalars);
        if let Some(known) = self.known.iter_mut().find(|known| Some(&known.form) == form.as_ref())
        {
            let values = known.first.columns().into_iter().map(|column| scalars.read(column));
            *relation =
                known.first.clone().project(relation.columns().into_iter().zip(values).collect());
            known.is_repeated = true;
            return;
        }
        relation.inputs_mut().into_iter().for_each(|input| self.visit(input, scalars));
        if let Some(form) = form.filter(|_| self.known.len() < MOST_KNOWN) {
            self.known.push(Known { form, first: relation.clone(), is_repeated: false });
        }
    }

    /// An aggregation whose columns and Bloom filters are numbered as they appear. Equal forms have equal rows.
    fn form(&mut self, relation: &Relation, scalars: &Scalars) -> Option<Relation> {
        if !matches!(relation, Relation::Aggregate { .. }) || !can_be_shared(relation) {
            return None;
        }
        let (mut form, mut columns, mut blooms) =
            (relation.clone(), BTreeMap::new(), BTreeMap::new());
        let mut own_blooms = 0;
        bottom_up(&mut form, &mut |operator| {
            for node in expressions(operator).into_iter().take_while(|_| !fuel::is_spent()) {
                *node =
                    self.program.import(&scalars.program, *node, |id| renumbered(id, &mut columns));
            }
            references(operator).into_iter().for_each(|id| *id = renumbered(*id, &mut columns));
            definitions(operator).into_iter().for_each(|id| *id = renumbered(*id, &mut columns));
            if let Relation::Bloom { number, .. } = operator {
                *number = renumbered(*number, &mut blooms);
            } else if let Relation::Join(join) = operator
                && let Some((_, number)) = &mut join.bloom
            {
                *number = renumbered(*number, &mut blooms);
                own_blooms += 1;
            }
        });
        // The filter of a join further up drops rows that another reader needs.
        (own_blooms == blooms.len() && !fuel::is_spent()).then_some(form)
    }
}

fn renumbered(old: usize, numbers: &mut BTreeMap<usize, usize>) -> usize {
    let next = numbers.len();
    *numbers.entry(old).or_insert(next)
}

/// Uploads compute the groups of files, the order of ids breaks the ties of tops and windows, and rounds differ.
fn can_be_shared(relation: &Relation) -> bool {
    use Relation::{Files, Previous, Top, Window};
    fuel::spend(1);
    !fuel::is_spent()
        && !matches!(relation, Files { .. } | Top { .. } | Window { .. } | Previous { .. })
        && relation.inputs().into_iter().all(can_be_shared)
}
