//! Transactions that share a commit each get their own outcome.

use std::collections::BTreeSet;

use tests::cluster::{Cluster, Postgres};

use super::conflicts::{connect, rows};
use super::meter::Meter;
use super::transactions::{SCHEMA, row, spending};

const CALLERS: usize = 12;

tests::share_cluster!(
    cases_on_three_nodes,
    3,
    [
        each_spending_sees_another_balance,
        rows_change_again_before_their_commit,
        only_the_callers_that_repeat_an_id_hear_of_it,
        each_insert_has_its_row_in_the_audit
    ]
);

/// Most callers share a node, and the others spoil their commits.
fn at_once<T: Send>(meter: &Meter, work: impl Fn(usize, &mut Postgres) -> Vec<T> + Sync) -> Vec<T> {
    let (work, connections) =
        (&work, Vec::from_iter((0..CALLERS).map(|caller| connect(meter, caller / 9))));
    std::thread::scope(|scope| {
        let callers = connections
            .into_iter()
            .enumerate()
            .map(|(caller, mut own)| scope.spawn(move || work(caller, &mut own)));
        Vec::from_iter(callers).into_iter().flat_map(|caller| caller.join().unwrap()).collect()
    })
}

fn each_spending_sees_another_balance(cluster: Cluster) {
    let meter = Meter::on(cluster, &SCHEMA);
    // Two callers send each event, and the credit covers 50 of the 60.
    let answers = at_once(&meter, |caller, own| {
        (0..10).map(|n| own.query(&spending(&format!("{}-{n}", caller % 6), 2))).collect()
    });
    let mut balances = Vec::from_iter(
        answers.iter().flat_map(|answer| &answer.rows).map(|row| row.parse::<u32>().unwrap()),
    );
    balances.sort_unstable();
    assert_eq!(balances, Vec::from_iter((0..100).step_by(2)));
    assert_eq!(
        Vec::from_iter(answers.iter().flat_map(|answer| &answer.error).map(|(code, _)| &**code)),
        ["23514"; 20]
    );
    assert_eq!(
        rows(&mut connect(&meter, 2), "SELECT balance, cost FROM credits, spent"),
        ["0|100"]
    );
}

fn rows_change_again_before_their_commit(cluster: Cluster) {
    let meter = Meter::on(cluster, &["CREATE TABLE t (k bigint PRIMARY KEY, n bigint)"]);
    let add =
        |k| format!("INSERT INTO t VALUES ({k}, 1) ON CONFLICT (k) DO UPDATE SET n = t.n + 1");
    let mut taken = at_once(&meter, |caller, own| {
        let step = |n: usize| {
            rows(own, &format!("BEGIN; {}; {}; COMMIT", add(n % 3), add(10 + caller)));
            rows(own, &format!("DELETE FROM t WHERE k = {} RETURNING n", caller % 3))
        };
        (0..10).flat_map(step).collect()
    });
    let reader = &mut connect(&meter, 2);
    taken.extend(rows(reader, "SELECT n FROM t WHERE k < 10"));
    assert_eq!(taken.iter().map(|n| n.parse::<usize>().unwrap()).sum::<usize>(), 10 * CALLERS);
    assert_eq!(rows(reader, "SELECT n FROM t WHERE k >= 10"), ["10"; CALLERS]);
}

fn only_the_callers_that_repeat_an_id_hear_of_it(cluster: Cluster) {
    let meter = Meter::on(cluster, &SCHEMA);
    // The last three callers send the same events as the first three, to another node.
    let mut told = at_once(&meter, |caller, own| {
        let insert = |n| {
            let id = format!("{}-{n}", caller % 9);
            let answer = own.query(&format!("INSERT INTO usage VALUES {}", row(&id, 1)));
            answer.error.inspect(|(code, _)| assert_eq!(code, "23505")).map(|_| id)
        };
        (0..10).filter_map(insert).collect()
    });
    told.sort();
    assert_eq!(told, Vec::from_iter((0..30).map(|n| format!("{}-{}", n / 10, n % 10))));
    assert_eq!(rows(&mut connect(&meter, 2), "SELECT cost FROM spent"), ["90"]);
}

fn each_insert_has_its_row_in_the_audit(cluster: Cluster) {
    let meter = Meter::on(cluster, &SCHEMA);
    at_once(&meter, |caller, own| {
        (0..5)
            .map(|n| {
                rows(own, &format!("INSERT INTO usage VALUES {}", row(&format!("{caller}-{n}"), 1)))
            })
            .collect()
    });
    meter.events(&["stop", "--wait"]);
    let audit = meter.events(&["tail", "audit.statements"]).json_lines();
    assert_eq!(Vec::from_iter(audit.iter().map(|row| row["events"].clone())), [1; 5 * CALLERS]);
    assert_eq!(
        BTreeSet::from_iter(audit.iter().map(|row| row["statement_id"].to_string())).len(),
        5 * CALLERS
    );
}
