//! Random changes of a joined table, of two views and of events at the edge of the retention, against a plain model.
//!
//! Events come in rounds that lie ten days apart, and the stream keeps two rounds. The model keeps every event, and notes
//! the price and the query with which it was retired.

use std::collections::BTreeMap;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};
use tests::cluster::{Webhook, wait_for};

use super::held;
use crate::meters::meter::{Meter, prompt, usage};

/// The tokens of an event, and their price.
type Priced = (i64, i64);

const SUBJECTS: [&str; 3] = ["acme", "birch", "cedar"];
/// The aggregate of each column, whose place [`Model::value`] knows.
const AGGREGATES: [&str; 3] = ["sum(tokens * cents)", "max(tokens)", "count(*)"];
const STEPS: usize = 40;

type Prices = BTreeMap<&'static str, i64>;

#[derive(Clone, Debug, PartialEq)]
struct Definition {
    /// Smaller events do not count.
    least: i64,
    columns: Vec<usize>,
    /// Part of the names of the columns.
    spelling: u8,
}

#[derive(Debug)]
struct Event {
    round: usize,
    subject: &'static str,
    /// `None` if it is deleted.
    tokens: Option<i64>,
    /// Whether statements may change it. Each subject has one event in each round that counts under any query.
    is_correctable: bool,
}

struct Model {
    events: Vec<Event>,
    rounds: usize,
    /// For each retired round, the views' query and prices at its retirement.
    retired: Vec<(Definition, Prices)>,
    definition: Definition,
    table: Prices,
    /// The views' copy of the table.
    copy: Prices,
    /// Part of the names of the views.
    renamings: u32,
}

/// Three rounds share a month.
fn month_of(round: usize) -> usize {
    1 + round / 3
}

impl Definition {
    /// No two meanings share a name, so no row shows the value of another query.
    fn name(&self, column: usize) -> String {
        format!("c{column}_{}_{}", self.least, self.spelling)
    }
}

impl Model {
    /// The names of the views, and whether they have months.
    fn views(&self) -> [(String, bool); 2] {
        [(format!("monthly{}", self.renamings), true), (format!("total{}", self.renamings), false)]
    }

    fn for_views(&self, statement: impl Fn(&str, bool) -> String) -> String {
        self.views().map(|(name, has_months)| statement(&name, has_months)).join(";")
    }

    fn definitions(&self, webhook: &Webhook) -> String {
        let definition = &self.definition;
        let columns = definition
            .columns
            .iter()
            .map(|at| format!(", {} AS {}", AGGREGATES[*at], definition.name(*at)));
        let columns = String::from_iter(columns);
        let condition = if definition.least > 0 {
            format!("WHERE tokens >= {}", definition.least)
        } else {
            String::new()
        };
        self.for_views(|name, has_months| {
            let month = if has_months { ", date_trunc('month', time)::date AS month" } else { "" };
            format!(
                "CREATE OR REPLACE MATERIALIZED VIEW {name} WITH (tables = 'frozen', retention = '3650d', refresh = '100ms', webhook = '{}')
                 AS SELECT subject {month} {columns} FROM usage JOIN prices USING (subject) {condition} GROUP BY ALL",
                webhook.url()
            )
        })
    }

    /// Posts a round, and waits until the one before the last is retired.
    fn next_round(&mut self, meter: &Meter, random: &mut StdRng) {
        let (round, mut posted) = (self.rounds, Vec::new());
        let minute = format!("{:02}-{:02}T12:00", month_of(round), 5 + 10 * (round % 3));
        for (subject, is_correctable) in
            SUBJECTS.into_iter().flat_map(|name| [(name, false), (name, true)])
        {
            let tokens = random.random_range(if is_correctable { 1..20 } else { 10..99 });
            posted.push(prompt(self.events.len() as u32, &minute, subject, tokens));
            self.events.push(Event { round, subject, tokens: Some(tokens), is_correctable });
        }
        meter.post(&posted);
        self.rounds += 1;
        if self.rounds > 2 {
            self.retired.push((self.definition.clone(), self.copy.clone()));
        }
        let kept = self.events.iter().filter(|event| event.round >= self.retired.len());
        meter.await_retirement(kept.filter(|event| event.tokens.is_some()).count() as u32);
    }

    /// Changes the model, and returns the statements that do the same.
    fn change(&mut self, random: &mut StdRng, webhook: &Webhook) -> String {
        match random.random_range(0..8) {
            0..3 => {
                let subject = *SUBJECTS.choose(random).expect("there are some");
                let mut statements = format!("DELETE FROM prices WHERE subject = '{subject}';");
                self.table.remove(subject);
                if random.random_bool(0.8) {
                    let cents = random.random_range(1..9);
                    self.table.insert(subject, cents);
                    statements += &format!("INSERT INTO prices VALUES ('{subject}', {cents});");
                }
                self.copy = self.table.clone();
                statements + &self.for_views(|name, _| format!("REFRESH MATERIALIZED VIEW {name}"))
            }
            3..5 => {
                // Half of the changes go back to the query of the last retirement.
                let earlier = self.retired.last().map(|(definition, _)| definition.clone());
                let earlier = earlier
                    .filter(|earlier| *earlier != self.definition && random.random_bool(0.5));
                self.definition = earlier.unwrap_or_else(|| Definition {
                    least: if random.random_bool(0.3) { 10 } else { 0 },
                    columns: Vec::from_iter(
                        (0..3).filter(|at| random.random_bool(if *at == 0 { 0.9 } else { 0.5 })),
                    ),
                    spelling: random.random_range(0..2),
                });
                self.definitions(webhook)
            }
            5 => {
                let before = self.views();
                self.renamings += 1;
                let pairs = before.into_iter().zip(self.views());
                let renamed = pairs.map(|((old, _), (new, _))| {
                    format!("ALTER MATERIALIZED VIEW {old} RENAME TO {new};")
                });
                renamed.collect()
            }
            _ => {
                let edge = self.retired.len();
                let is_open = |event: &Event| event.round == edge && event.is_correctable;
                let open =
                    Vec::from_iter((0..self.events.len()).filter(|id| is_open(&self.events[*id])));
                let id = *open.choose(random).expect("each round has some");
                let tokens = &mut self.events[id].tokens;
                *tokens = tokens.and(random.random_bool(0.7).then(|| random.random_range(1..20)));
                match tokens {
                    Some(tokens) => format!("UPDATE usage SET tokens = {tokens} WHERE id = '{id}'"),
                    None => format!("DELETE FROM usage WHERE id = '{id}'"),
                }
            }
        }
    }

    /// The events that count, by the subject and the month.
    fn groups(&self, has_months: bool) -> BTreeMap<(&str, Option<usize>), Vec<Priced>> {
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        for event in &self.events {
            let prices = self.retired.get(event.round).map_or(&self.copy, |(_, prices)| prices);
            let tokens = event.tokens.filter(|tokens| *tokens >= self.definition.least);
            if let Some(priced) = tokens.zip(prices.get(event.subject).copied()) {
                let month = has_months.then(|| month_of(event.round));
                groups.entry((event.subject, month)).or_default().push(priced);
            }
        }
        groups
    }

    fn value(column: usize, events: &[Priced]) -> i64 {
        match column {
            0 => events.iter().map(|(tokens, cents)| tokens * cents).sum(),
            1 => events.iter().map(|(tokens, _)| *tokens).fold(0, i64::max),
            _ => events.len() as i64,
        }
    }

    /// Whether every retirement that may have reached into a month has had the present meaning of a column.
    fn is_known(&self, column: usize, month: Option<usize>) -> bool {
        self.retired.iter().enumerate().all(|(round, (definition, _))| {
            let reached = month_of(round.saturating_sub(1))..=month_of(round + 1);
            month.is_some_and(|month| !reached.contains(&month))
                || definition.least == self.definition.least && definition.columns.contains(&column)
        })
    }

    /// Compares both views with the model, and the webhook with the views. Returns how many values had to be known.
    fn check(&self, meter: &Meter, webhook: &Webhook) -> usize {
        let (mut known, mut shown) = (0, BTreeMap::new());
        let names =
            Vec::from_iter(self.definition.columns.iter().map(|at| self.definition.name(*at)));
        for (view, has_months) in self.views() {
            let answer = meter.ask(&format!("FROM {view} ORDER BY ALL")).json();
            let (rows, groups) =
                (answer["rows"].as_array().expect("rows"), self.groups(has_months));
            assert_eq!(rows.len(), groups.len(), "{answer} {groups:?}");
            for (row, ((subject, month), events)) in rows.iter().zip(groups) {
                let keys =
                    [Some(subject.to_owned()), month.map(|month| format!("2024-{month:02}-01"))];
                let keys = Vec::from_iter(keys.into_iter().flatten());
                let (own, values) = row.as_array().expect("a row").split_at(keys.len());
                assert_eq!(own, keys);
                for ((column, name), value) in
                    self.definition.columns.iter().zip(&names).zip(values)
                {
                    let is_known = self.is_known(*column, month);
                    known += usize::from(is_known);
                    match value.is_null() && !is_known {
                        true => assert!(answer["warnings"].to_string().contains(name), "{answer}"),
                        false => assert_eq!(
                            *value,
                            Self::value(*column, &events),
                            "{name} of {keys:?}: {answer}"
                        ),
                    }
                }
                shown.insert(
                    json!(format!("{view}/{}", keys.join("/"))).to_string(),
                    values.to_vec(),
                );
            }
        }
        wait_for(&format!("the webhook to hold {shown:?}"), 30, || {
            let values = |row: &Value| {
                names.iter().map(|name| row.get(name).cloned()).collect::<Option<Vec<_>>>()
            };
            let rows = held(webhook.taken().into_iter().map(|(_, row)| row));
            let rows = rows.iter().map(|(key, row)| Some((key.clone(), values(row)?)));
            (rows.collect::<Option<BTreeMap<_, _>>>()? == shown).then_some(())
        });
        known
    }
}

#[test]
fn views_and_their_followers_agree_with_a_model() {
    let seed = std::env::var("SEED").map_or(1, |seed| seed.parse().expect("a number"));
    println!("SEED={seed} cargo nextest run -p tests views_and_their_followers_agree_with_a_model");
    let (mut random, webhook) = (StdRng::seed_from_u64(seed), Webhook::start());
    let table = Prices::from([("acme", 2), ("birch", 3)]);
    let mut model = Model {
        events: Vec::new(),
        rounds: 0,
        retired: Vec::new(),
        definition: Definition { least: 0, columns: vec![0, 1], spelling: 0 },
        copy: table.clone(),
        table,
        renamings: 0,
    };
    let prices = "CREATE TABLE prices (subject text, cents bigint); INSERT INTO prices VALUES ('acme', 2), ('birch', 3)";
    let meter = Meter::up(
        1,
        &[&usage("retention = '15d', horizon = '1h'"), prices, &model.definitions(&webhook)],
    );
    let mut known = 0;
    for step in 0..STEPS {
        if step < 3 || step % 5 == 0 {
            println!("round {}", model.rounds);
            model.next_round(&meter, &mut random);
        } else {
            let statements = model.change(&mut random, &webhook);
            println!("{statements}");
            meter.csv(&statements);
        }
        known += model.check(&meter, &webhook);
    }
    assert!(known > 5 * STEPS, "only {known} values were known");
    meter.events(&["check"]);
}
