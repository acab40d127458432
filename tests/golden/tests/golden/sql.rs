//! What SQL leaves on disks: the text of a plan, the batches of a load, and the description of its table.
//!
//! The nodes of one job must plan its text alike, so the stages are recorded for each version of the language.

use cortado_engine::blocks::Blocks;
use cortado_engine::sql::{
    self, Catalog, Constraints, Duplicates, FileTable, Language, Origin, Query, StoredTable,
    Target, Work, Write,
};
use cortado_engine::{Durability, Outcome, Plan, Recompute};
use cortado_protocol::job::{FileSpec, JobSpec, TableFiles};
use golden::{Format, Golden};

use crate::values::JOB;

const COLUMNS: [(&str, &str); 7] = [
    ("k", "int?"),
    ("t", "text?"),
    ("d", "decimal(2)?"),
    ("f", "float64?"),
    ("b", "bool?"),
    ("day", "date?"),
    ("at", "timestamp?"),
];
const ROWS: &str =
    "1,a,-0.25,1e3,true,2024-02-29,2024-02-29 10:06:50.5\n300,é,123456789012345678901.00,,,,\n";
const QUERY: &str = "SELECT kept.*, n, rank() OVER (ORDER BY d) AS rank FROM kept \
                     JOIN (SELECT k, count(*) AS n FROM 'rows.csv' WHERE b GROUP BY k) USING (k) LIMIT 1";

fn run(
    golden: &mut Golden,
    name: &str,
    work: &Work,
    (catalog, stored): (&Catalog, &Blocks),
) -> Outcome {
    let text = sql::prepare(name, work, catalog).expect("the statement is right").text;
    let (plan, rows) = (Plan::parse(&text).expect("it is a plan"), ROWS.repeat(4));
    golden.text(&format!("{name}: plan"), &text);
    golden.text(&format!("{name}: stages"), plan.explain().join("\n").escape_debug());
    let header = COLUMNS.map(|(name, _)| name.to_owned()).to_vec().into();
    let files = vec![FileSpec { name: "rows.csv".to_owned(), bytes: rows.len() as u64, header }];
    let tables = vec![TableFiles { name: plan.tables()[0].name.clone(), files }];
    let spec = JobSpec {
        job: JOB,
        owner: "owner".to_owned(),
        plan_name: name.to_owned(),
        plan_toml: text,
        slots: 16,
        tables,
    };
    let mut job = Recompute::new(&plan, &spec).expect("the file fits").reading(stored.clone());
    job.add(&hostile::only_batch(0), rows.as_bytes()).expect("few rows");
    job.run(Durability { replicas: 3, min_copies: 2 }).expect("all rows can be computed")
}

#[test]
fn plans_and_stored_tables_have_their_released_bytes() {
    check(2, Language::V1, "FROM 'rows.csv'");
    check(
        3,
        Language::V2,
        "SELECT k, t::varchar(9) AS t, round(d::text::numeric, 2) AS d, f, b, day, at AT TIME ZONE 'UTC' AS at FROM 'rows.csv'",
    );
}

fn check(rules: u32, language: Language, query: &str) {
    let mut golden = Golden::of_version(Format::Rules, rules, "sql");
    let columns = COLUMNS.map(|(name, ty)| (name.to_owned(), ty.into())).to_vec();
    let file =
        FileTable { pattern: "rows.csv".to_owned(), columns, rows: 8, ..FileTable::default() };
    let mut catalog = Catalog { language, ..Catalog::default() };
    catalog.files.insert(file.pattern.clone(), file);

    let load =
        Work::Load(Target { name: "kept".to_owned(), ..Target::default() }, Query::new(query));
    let Outcome { reports, blocks: stored, .. } =
        run(&mut golden, "kept", &load, (&catalog, &Blocks::new()));
    let table = reports[0].load().unwrap().bytes;
    golden.text("kept: table", table.escape_ascii());
    golden.bytes("kept: batch", &stored[&JOB][&0].read().unwrap());
    catalog.stored.insert("kept".to_owned(), StoredTable::parse(&table).unwrap());

    let query = Work::Reports(vec![("result.csv".to_owned(), Query::new(QUERY))]);
    let result =
        run(&mut golden, "query", &query, (&catalog, &stored)).reports[0].load().unwrap().bytes;
    assert_eq!(
        result,
        "k,t,d,f,b,day,at,n,rank\n1,a,-0.25,1000.0,true,2024-02-29,2024-02-29 10:06:50.5,4,1\n"
    );
    if language >= Language::V2 {
        let mut columns = catalog.stored["kept"].columns.clone();
        columns[0].constraints = Constraints {
            not_null: true,
            key: Some(0),
            default: Some("1".into()),
            ..Constraints::default()
        };
        let (target, origin) = (
            Target { name: "kept".to_owned(), columns, ..Target::default() },
            Origin::New(Default::default()),
        );
        let (rows, mask) =
            (Some(Query::new("FROM 'rows.csv'")), Some(Query::new("VALUES (3), (1)")));
        let write = Write {
            target,
            origin,
            rows,
            mask,
            slots: 4,
            duplicates: Duplicates::KeepFirst,
            ..Write::default()
        };
        let Outcome { reports, blocks, .. } =
            run(&mut golden, "write", &Work::Write(write.into()), (&catalog, &stored));
        golden.text("write: parts", reports[0].load().unwrap().bytes.escape_ascii());
        blocks.values().for_each(|part| golden.bytes("write: block", &part[&0].read().unwrap()));
    }
    golden.check();
}
