//! Brief plans decline what does not fit their memory.

use std::collections::BTreeMap;

use cortado_engine::Space;
use cortado_engine::brief::{BriefPlan, Inputs, Made, Parameters};
use cortado_engine::sql::{Catalog, Query, Work};

/// The number of rows that a query without tables gives; `None` if its plan declines.
fn count(query: &str) -> Option<usize> {
    let work = Work::Reports(vec![("result.csv".to_owned(), Query::new(query))]);
    let plan = BriefPlan::new(&work, &Catalog::default(), None).unwrap().unwrap();
    let (parameters, tables) = (&Parameters::default(), &BTreeMap::new());
    let inputs = Inputs { parameters, tables, block: &|_, _| None, pages: &|_| None };
    match plan.run(&work, &inputs, &mut BTreeMap::new(), &Space::unlimited()) {
        Ok(Made::Rows(rows)) => Some(rows.rows()),
        _ => None,
    }
}

#[test]
fn a_result_beyond_the_memory_is_declined_also_if_its_rows_come_one_by_one() {
    let of = |bytes| format!("SELECT repeat(t, {bytes}) FROM (VALUES ('a'), ('b'), ('c')) v (t)");
    assert_eq!([count(&of(10)), count(&of(3_000_000))], [Some(3), None]);
}
