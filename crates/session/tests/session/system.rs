//! What scripts can't say about system relations, temporary tables, indexes and `RETURNING`.

use cortado_engine::Type;
use cortado_engine::sql::{Parameter, SqlState};
use cortado_session::{Answer, Options, Script, Session};

use crate::bench::{Bench, run};

#[test]
fn every_system_relation_can_be_read() {
    let bench = Bench::with(&[]);
    let all = bench.rows(
        "SELECT 'FROM ' || table_schema || '.' || table_name || ';' FROM information_schema.tables",
    );
    let queries =
        String::from_iter(all.values(usize::MAX).unwrap().into_iter().flatten().flatten());
    assert!(
        queries.contains("pg_catalog.pg_class;") && queries.contains("information_schema.columns;")
    );
    bench.rows(&format!(
        "CREATE TABLE t (n bigint PRIMARY KEY DEFAULT 1); CREATE VIEW v AS FROM t; {queries}"
    ));
}

#[test]
fn a_session_has_a_limited_number_of_temporary_tables() {
    let tables = |count| {
        String::from_iter((0..count).map(|n| format!("CREATE TEMP TABLE t{n} (n bigint);")))
    };
    assert_eq!(Bench::with(&[]).answer(&tables(257)).unwrap_err().code(), SqlState::LIMIT);
}

#[test]
fn a_long_list_of_values_is_returned_in_its_order() {
    let numbers = Vec::from_iter((0..30_000).rev().map(|n| n.to_string()));
    let sql = format!(
        "CREATE TEMP TABLE t (n bigint); INSERT INTO t VALUES ({}) RETURNING n",
        numbers.join("), (")
    );
    Bench::with(&[]).expect(&sql, &numbers.join(" "), None);
}

#[tokio::test]
async fn describing_returning_changes_nothing() {
    let mut session = Session::in_process(Options::default());
    run(&mut session, "CREATE TEMP TABLE t AS SELECT 1 AS n, true AS s", &()).await.unwrap();
    for (sql, types) in [
        ("DELETE FROM t RETURNING n", &[][..]),
        ("UPDATE pg_temp.t SET s = $1 RETURNING n + $2 AS n", &[Type::Bool, Type::Int]),
    ] {
        session.bind(vec![Parameter::Open; types.len()]);
        let described = session.description(&Script::parse(sql).unwrap(), 0).await.unwrap();
        assert_eq!(described.columns, [("n".to_owned(), Type::Int)]);
        assert_eq!(Vec::from_iter(described.parameters.into_values()), types);
    }
    let Ok(Answer::Rows(rows)) = run(&mut session, "FROM t", &()).await else { panic!() };
    assert_eq!(rows.csv().unwrap(), "n,s\n1,true\n");
}

#[tokio::test]
async fn an_idempotency_key_refuses_what_it_could_not_repeat() {
    let mut session = Session::in_process(Options::default()).idempotent(Some("key".to_owned()));
    let refusal = run(&mut session, "CREATE TEMP TABLE t (n bigint)", &()).await.unwrap_err();
    assert_eq!(refusal.code(), SqlState::UNSUPPORTED);
}

#[test]
fn a_plain_index_is_checked_and_listed() {
    let (bench, table) = (Bench::with(&[]), "CREATE TABLE t (index bigint, s text)");
    let all = "CREATE INDEX ix ON t (index); CREATE INDEX ON public.t USING btree (lower(s) DESC) WHERE index > 0;
        DROP INDEX IF EXISTS ix; ANALYZE; ANALYZE t (s); VACUUM ANALYZE t";
    bench.expect(&format!("{table}; {all}; SELECT count(*) FROM pg_index"), "1", None);
    for (sql, code) in [
        ("CREATE UNIQUE INDEX ON t (lower(s))", SqlState::UNSUPPORTED),
        ("CREATE INDEX ON t (other)", SqlState::UNDEFINED_COLUMN),
        ("ANALYZE other", SqlState::UNDEFINED_TABLE),
        ("DROP INDEX ix", SqlState::UNDEFINED_OBJECT),
    ] {
        assert_eq!(bench.answer(&format!("{table}; {sql}")).unwrap_err().code(), code, "{sql}");
    }
}
