//! Statements over the file `numbers.csv`, whose column `n` has 1 to 9.

use cortado_engine::Plan;
use cortado_engine::sql::{self, Catalog, FileTable, Language, Work};
use cortado_protocol::job::{FileSpec, JobSpec, TableFiles};

use crate::corpus::SLOTS;
use crate::values::JOB;

pub(crate) const ROWS: &[u8] = b"1\n2\n3\n4\n5\n6\n7\n8\n9\n";
const FILE: &str = "numbers.csv";

/// The job of a statement in version 2 of SQL.
pub(crate) fn job_of(work: &Work) -> (Plan, JobSpec) {
    let columns = vec![("n".to_owned(), "int".into())];
    let file = FileTable { pattern: FILE.to_owned(), columns, rows: 9, ..FileTable::default() };
    let mut catalog = Catalog { language: Language::V2, ..Catalog::default() };
    catalog.files.insert(file.pattern.clone(), file);
    let text = sql::prepare("sql", work, &catalog).expect("the statement is right").text;
    let plan = Plan::parse(&text).expect("it is a plan");
    let header = vec!["n".to_owned()].into();
    let files = vec![FileSpec { name: FILE.to_owned(), bytes: ROWS.len() as u64, header }];
    let spec = JobSpec {
        job: JOB,
        owner: "alice".to_owned(),
        plan_name: "sql".to_owned(),
        plan_toml: text,
        slots: SLOTS as u8,
        tables: vec![TableFiles { name: plan.tables()[0].name.clone(), files }],
    };
    (plan, spec)
}
