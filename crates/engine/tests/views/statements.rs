//! The statements about streams and views, and what a view refuses.

use cortado_engine::sql::{Parameter, Query, Statement, StreamChange, parse};
use cortado_engine::view::{Draft, View};

use super::bench::{catalog, define};

#[test]
fn a_stream_has_columns_a_key_and_options() {
    let text = r#"CREATE STREAM IF NOT EXISTS Usage (Id text NOT NULL, time timestamp FORMAT 'unix_ms',
        price decimal(18, 6) AS (data."unit.price"), n bigint, PRIMARY KEY (id, n)) WITH (Time = 'time', a.b = 3, c = true)"#;
    let [Statement::CreateStream(stream)] = &parse(text).unwrap()[..] else { panic!("no stream") };
    assert_eq!(
        (&*stream.name, stream.if_not_exists, &*stream.primary_key.join(" ")),
        ("usage", true, "Id n")
    );
    let columns = stream.columns.iter().map(|column| {
        (
            &*column.ty,
            column.path.as_deref(),
            column.format.as_deref(),
            column.not_null == Some(true),
        )
    });
    assert_eq!(
        columns.collect::<Vec<_>>(),
        [
            ("text", None, None, true),
            ("timestamp", None, Some("unix_ms"), false),
            ("decimal(18, 6)", Some(r#"data."unit.price""#), None, false),
            ("int", None, None, false)
        ]
    );
    let options: Vec<_> =
        stream.options.iter().map(|option| (&*option.key, option.value.clone())).collect();
    assert_eq!(
        options,
        [
            ("time", Parameter::Text("time".into())),
            ("a.b", Parameter::Number("3".into())),
            ("c", Parameter::Bool(true))
        ]
    );
}

#[test]
fn streams_and_views_are_altered_dropped_and_shown() {
    let alter = |change| Statement::AlterStream { name: "s".into(), change };
    for (text, statement) in [
        ("ALTER STREAM s DROP COLUMN c", alter(StreamChange::Drop("c".into()))),
        ("ALTER STREAM s ALTER c DROP NOT NULL", alter(StreamChange::AllowNull("c".into()))),
        (
            "ALTER STREAM s ALTER COLUMN c TYPE double",
            alter(StreamChange::Retype {
                column: "c".into(),
                ty: "float64".into(),
                format: None,
                zone: None,
            }),
        ),
        (
            r#"DROP STREAM IF EXISTS "Al:S" CASCADE"#,
            Statement::DropStream { name: "Al:s".into(), if_exists: true, cascade: true },
        ),
        (
            "DROP MATERIALIZED VIEW v CASCADE",
            Statement::DropView { name: "v".into(), if_exists: false, cascade: true },
        ),
        ("ALTER STREAM s ACKNOWLEDGE WARNINGS", Statement::AcknowledgeStream("s".into())),
        ("alter materialized view v acknowledge warnings", Statement::AcknowledgeView("v".into())),
        ("show streams", Statement::ShowStreams),
        ("SHOW MATERIALIZED VIEWS", Statement::ShowMaterializedViews),
    ] {
        assert_eq!(parse(text), Ok(vec![statement]));
    }
}

#[test]
fn a_wrong_statement_says_what_is_wrong() {
    for (text, part) in [
        ("CREATE STREAM s (a int, A text)", "column 25: two columns are named 'A'"),
        ("CREATE STREAM s (a xml)", "'xml' is no type"),
        ("CREATE STREAM s (a int FORMAT 'unix')", "has no format"),
        ("CREATE STREAM s (a int AS (b + 1))", "expressions belong into views"),
        ("CREATE STREAM s (a int, PRIMARY KEY (b))", "'b', which is no column"),
        ("CREATE STREAM s (a int PRIMARY KEY, b int PRIMARY KEY)", "one primary key"),
        ("CREATE STREAM s (a int) WITH (x = 1, X = 2)", "given twice"),
        ("ALTER STREAM s ADD COLUMN a int PRIMARY KEY", "can't change"),
    ] {
        let error = parse(text).unwrap_err().to_string();
        assert!(error.contains(part), "{text}: {error}");
    }
}

#[test]
fn a_view_refuses_what_it_cannot_maintain() {
    let mut catalog = catalog();
    catalog.views.insert(
        "v".to_owned(),
        View::open(&define("SELECT count(*) FROM usage")).unwrap().table("v"),
    );
    for (query, part) in [
        ("* FROM usage WHERE tokens > 0", "needs GROUP BY"),
        ("count(*) FROM usage ORDER BY 1", "ORDER BY"),
        ("count(*) FROM usage LIMIT 1", "LIMIT"),
        ("count(*) FROM (FROM usage LIMIT 1)", "LIMIT"),
        ("model, rank() OVER (ORDER BY count(*)) FROM usage GROUP BY 1", "window functions"),
        ("median(sum(tokens)) OVER () FROM usage", "window functions"),
        ("count(*) FROM usage WHERE tokens > (SELECT avg(tokens) FROM usage)", "one stream, once"),
        ("model, count(*) FROM usage GROUP BY ROLLUP (model)", "can't have ROLLUP"),
        ("count(*) FROM usage, generate_series(1, tokens)", "can't have the set-returning"),
        ("count(*) FROM (WITH RECURSIVE r AS (FROM usage) FROM r)", "can't have WITH RECURSIVE"),
        ("array_agg(model) FROM usage", "array_agg in a materialized view"),
        ("count(*) FROM usage, other", "one stream, once"),
        ("max(n) FROM (SELECT count(*) AS n FROM usage GROUP BY model)", "groups its events once"),
        ("count(*) FROM usage UNION ALL SELECT 1", "ends with its aggregates"),
        ("count(*) FROM rates LEFT JOIN usage USING (model)", "have no event"),
        ("count(*) FROM usage WHERE tokens > (SELECT max(rate) FROM rates)", "store its rows"),
        ("count(*) FROM rates", "names none"),
        ("count(*) FROM v", "can't read the view 'v'"),
        ("count(*) FROM usage, 'a.csv'", "can't read files"),
        ("count(*) FROM usage WHERE model = $1", "no parameters"),
        ("upper(model) FROM usage GROUP BY model", "groups by model but does not select it"),
        ("count(*) AS state FROM usage", "can't have a column 'state'"),
        ("count(*), count(*) FROM usage", "two columns"),
        ("count(*) FROM hop(usage, time, '1 hour', '5 minutes')", "whole slides"),
        ("count(*) FROM hop(usage, time, '1 second', '1 day')", "whole slides"),
        ("count(*) FROM hop(usage, tokens, '1 day', '1 day')", "no timestamp"),
        ("count(*) FROM hop(usage)", "hop takes"),
    ] {
        let error =
            Draft::new(&Query::new(format!("SELECT {query}")), &catalog).unwrap_err().to_string();
        assert!(error.contains(part), "{query}: {error}");
    }
}
