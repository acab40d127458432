//! What scripts can't say about changes inside `WITH`, and about `FOR UPDATE`.

use cortado_engine::Type;
use cortado_engine::sql::Parameter;
use cortado_session::{Answer, Options, Script, Session};

use crate::bench::run;

async fn csv(session: &mut Session, sql: &str) -> String {
    match run(session, sql, &()).await {
        Ok(Answer::Rows(rows)) => rows.csv().unwrap(),
        other => panic!("{sql}: {other:?}"),
    }
}

#[tokio::test]
async fn each_part_gives_its_parameters_their_types() {
    let mut session = Session::in_process(Options::default());
    run(&mut session, "CREATE TABLE t (n bigint, s boolean, d date)", &()).await.unwrap();
    let sql = "WITH t AS (INSERT INTO t (s) VALUES ($1) RETURNING s AS flag, 1 + $2 AS m),
        u AS (UPDATE t SET d = $3) SELECT m FROM t WHERE flag = $4";
    session.bind(vec![Parameter::Open; 4]);
    let described = session.description(&Script::parse(sql).unwrap(), 0).await.unwrap();
    assert_eq!(described.columns, [("m".to_owned(), Type::Int)]);
    let types = Vec::from_iter(described.parameters.into_values());
    assert_eq!(types, [Type::Bool, Type::Int, Type::Date, Type::Bool]);
    let values = types.into_iter().zip(["true", "2", "2026-01-01", "true"]);
    session.bind(values.map(|(ty, text)| Parameter::Typed(ty, Some(text.to_owned()))).collect());
    assert_eq!(csv(&mut session, sql).await, "m\n3\n");
    assert_eq!(csv(&mut session, "FROM t").await, "n,s,d\n,true,\n");
}

#[tokio::test]
async fn an_idempotency_key_covers_all_parts_of_a_statement() {
    let mut session = Session::in_process(Options::default());
    run(&mut session, "CREATE TABLE t (n bigint)", &()).await.unwrap();
    let mut session = session.idempotent(Some("key".to_owned()));
    let with = "WITH a AS (INSERT INTO t VALUES (1) RETURNING n)";
    let both = format!("{with} INSERT INTO t SELECT n + 1 FROM a RETURNING n");
    for _ in 0..2 {
        assert_eq!(csv(&mut session, &both).await, "n\n2\n");
    }
    assert_eq!(csv(&mut session, "FROM t").await, "n\n1\n2\n");
}

#[test]
fn a_statement_says_whether_it_waits_for_locks() {
    for (sql, locks) in [
        ("SELECT n FROM t for /* all */ no key update of t", true),
        ("DELETE FROM t WHERE n IN (SELECT n FROM u FOR SHARE)", true),
        ("WITH a AS (SELECT n FROM t FOR UPDATE) UPDATE u SET m = n FROM a", true),
        ("SELECT n FROM t FOR UPDATE NOWAIT", false),
        ("SELECT 'FOR UPDATE', substring(s FROM 1 FOR 2) FROM t", false),
    ] {
        assert_eq!(Script::parse(sql).unwrap().statements()[0].locks_rows(), locks, "{sql}");
    }
}

#[tokio::test]
async fn the_value_of_a_parameter_does_not_make_a_sum_an_integer() {
    let mut session = Session::in_process(Options::default());
    session.bind(vec![Parameter::Number("1".to_owned())]);
    let half = "SELECT sum(n * $1) / 2 = 3.5 AS exact FROM (VALUES (3), (4)) AS t (n)";
    assert_eq!(csv(&mut session, half).await, "exact\ntrue\n");
}
