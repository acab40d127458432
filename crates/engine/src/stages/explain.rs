//! The stages of a plan as text.

use cortado_exec::dataflow::{Dataflow, Does, Operator, Sends};
use cortado_exec::fold::Grouping;
use cortado_exec::operators::expressions::Expressions;
use cortado_exec::operators::grouping_sets::GroupingSets;
use cortado_exec::operators::join::HashJoin;
use cortado_logical::{JoinKind, SortKey};
use cortado_types::Field;

use super::graph::Stages;
use crate::plan::Plan;

impl Plan {
    /// What each stage does, below its name. A line is an operator, and the lines of its inputs follow it, indented.
    /// `#1` is an exchange.
    #[must_use]
    pub fn explain(&self) -> Vec<String> {
        let (stages, dataflow) = (Stages::new(self, 1), self.dataflow());
        let explain = |stage| {
            let mut lines = vec![format!("stage {}", stages.name(stage))];
            for (exchange, fragment) in dataflow.fragments.iter().enumerate() {
                if fragment.stage == stage {
                    let (what, operator) = sends(self, &fragment.sends);
                    lines.push(format!(
                        "#{} to {}: {what}",
                        exchange + 1,
                        stages.name(fragment.to)
                    ));
                    operator.inspect(|operator| describe(self, operator, 1, &mut lines));
                } else if let Sends::Lines(_, file) = &fragment.sends
                    && fragment.to == stage
                {
                    lines.push(format!("merge #{} into {}", exchange + 1, file.name));
                }
            }
            lines.join("\n  ")
        };
        (0..=stages.last()).map(explain).collect()
    }
}

fn sends<'s>(plan: &Plan, sends: &'s Sends) -> (String, Option<&'s Operator>) {
    match sends {
        Sends::Hashed(operator, keys) if keys.is_empty() => {
            ("all rows to one task".to_owned(), Some(operator))
        }
        Sends::Hashed(operator, keys) => {
            (format!("hash by {}", names(&operator.fields, keys)), Some(operator))
        }
        Sends::Broadcast(operator) => ("broadcast".to_owned(), Some(operator)),
        Sends::Keys(_) => ("broadcast the keys of these rows".to_owned(), None),
        Sends::Groups(operator, grouping, expressions) => {
            (groups(grouping, &expressions.roots, &|node| expressions.shown(node)), Some(operator))
        }
        Sends::GroupingSets(operator, _, GroupingSets { finest, expressions, sets, .. }) => {
            let finest = groups(finest, &expressions.roots, &|node| expressions.shown(node));
            (format!("{finest}, and then by {} sets of these keys", sets.len()), Some(operator))
        }
        Sends::Same(exchange) => (format!("the same as #{}", exchange + 1), None),
        Sends::MappedGroups(scans, _) => (list(scans.iter().map(|scan| mapped(plan, *scan))), None),
        Sends::Lines(operator, lines) => {
            (format!("sort by {}", order(&operator.fields, &lines.order)), Some(operator))
        }
    }
}

fn describe(plan: &Plan, operator: &Operator, depth: usize, lines: &mut Vec<String>) {
    let (Dataflow { scans, .. }, fields) = (plan.dataflow(), &operator.fields);
    let line = match &operator.does {
        Does::Pick(..) => None,
        Does::Union(inputs) => (inputs.len() > 1).then(|| "union".to_owned()),
        Does::Values(rows) => Some(format!("values: {} rows", rows.len())),
        Does::Stored { scan, .. } | Does::Rows { scan } => Some(format!(
            "scan {}: {}",
            scans[*scan].table,
            list(fields.iter().map(|field| field.name.clone()))
        )),
        Does::Mapped { scan, .. } | Does::Loaded { scan } => Some(mapped(plan, *scan)),
        Does::Receive(exchange) | Does::Kept(exchange) => {
            Some(format!("rows of #{}", exchange + 1))
        }
        Does::Complete { exchange, .. } => Some(format!("groups of #{}", exchange + 1)),
        Does::Filter(_, _, conditions) => Some(format!("filter {}", shown(conditions))),
        Does::Bloom(_, keys, exchange) => {
            Some(format!("Bloom filter of #{} on ({})", exchange + 1, names(fields, keys)))
        }
        Does::Project(_, _, computed) => Some(format!("compute {}", shown(computed))),
        Does::BroadcastJoin { join, built: (_, exchange), .. } => {
            Some(joined(join, format!("with #{}", exchange + 1)))
        }
        Does::PartitionedJoin { join, left, right } => {
            Some(joined(join, format!("of #{} and #{}", left + 1, right + 1)))
        }
        Does::Expand(_, kept, _) => Some(format!(
            "expand to {}",
            list(fields[kept.len()..].iter().map(|field| field.name.clone()))
        )),
        Does::Recursive(_, rounds) => Some(format!("recursion {}", rounds.name)),
        Does::Previous(_) => Some("rows of the last round".to_owned()),
        Does::LocalJoin { join, .. } => Some(joined(join, "in this task".to_owned())),
        Does::LocalGroups(_, grouping, expressions) => {
            Some(groups(grouping, &expressions.roots, &|node| expressions.shown(node)))
        }
        Does::Window(_, window) => Some(format!(
            "window per ({}) by ({})",
            names(fields, &window.partition),
            order(fields, &window.order)
        )),
        Does::Top(_, top) => Some(format!(
            "top {} per ({}) by ({})",
            top.n,
            names(fields, &top.per),
            order(fields, &top.by)
        )),
    };
    let below = depth + usize::from(line.is_some());
    lines.extend(line.map(|line| "  ".repeat(depth) + &line));
    operator.inputs().iter().for_each(|input| describe(plan, input, below, lines));
}

/// What the upload has done with the rows of a scan.
fn mapped(plan: &Plan, scan: usize) -> String {
    let scan = &plan.dataflow().scans[scan];
    let Some(pipeline) = plan.pipelines().get(scan.section) else {
        return format!("upload {}", scan.table);
    };
    let (program, columns) = (plan.program(pipeline.table), &plan.tables()[pipeline.table].columns);
    let shown = |node| program.shown(node, &|column| &columns[column].name);
    let filter =
        pipeline.filter.map_or_else(String::new, |filter| format!(" where {}", shown(filter)));
    let what = match plan.compiled().grouping(pipeline) {
        Some(grouping) => groups(&grouping, pipeline.shape.keys(), &shown),
        None => list(pipeline.shape.keys().iter().copied().map(shown)),
    };
    format!("upload {}{filter}: {what}", scan.table)
}

fn groups(grouping: &Grouping, keys: &[usize], shown: &dyn Fn(usize) -> String) -> String {
    let aggregates = grouping.aggregates.iter().map(|aggregate| {
        format!("{}({})", aggregate.kind.rule().name, aggregate.arg.map_or("*".to_owned(), shown))
    });
    format!(
        "aggregate ({}) by ({})",
        list(aggregates),
        list(keys[..grouping.keys.len()].iter().copied().map(shown))
    )
}

fn joined(join: &HashJoin, sides: String) -> String {
    let kind = match join.kind {
        JoinKind::Mark(_) => "mark".to_owned(),
        kind => format!("{kind:?}").to_lowercase(),
    };
    let key = |(left, right): (&usize, &usize)| {
        format!("{} = {}", join.left.fields[*left].name, join.right.fields[*right].name)
    };
    let on = join
        .left
        .keys
        .iter()
        .zip(&join.right.keys)
        .map(key)
        .chain(join.conditions.as_ref().map(shown));
    format!("{kind} join {sides} on ({})", list(on))
}

fn shown(expressions: &Expressions) -> String {
    list(expressions.roots.iter().map(|node| expressions.shown(*node)))
}

fn names(fields: &[Field], columns: &[usize]) -> String {
    list(columns.iter().map(|column| fields[*column].name.clone()))
}

fn order(fields: &[Field], order: &[SortKey]) -> String {
    list(order.iter().map(|by| {
        format!("{}{}", fields[by.column].name, if by.descending { " desc" } else { "" })
    }))
}

fn list(items: impl Iterator<Item = String>) -> String {
    items.collect::<Vec<_>>().join(", ")
}
