use crate::Case;

#[test]
fn names_with_blanks_work_everywhere_in_a_plan() {
    for (query, rows) in [
        (
            "select = ['Net Sum as The Sum', 'Shop, City']\norder_by = ['Net Sum desc']",
            "5,b|2,a|1,a",
        ),
        ("select = ['\"Net Sum\"']\norder_by = ['\"Shop, City\" desc, Net Sum']", "5|1|2"),
        ("select = ['Net Sum']\ntop = { n = 1, per = ['Shop, City'], by = 'Net Sum desc' }", "2|5"),
        (
            "where = \"Net Sum > 1 and Shop, City <> 'Net Sum'\"\ncolumns = { n = 'Net Sum * 2' }",
            "4|10",
        ),
        (
            "group_by = ['Shop, City']\naggregates = { 'All Sums' = 'sum(Net Sum)' }\nhaving = 'All Sums < 5'",
            "a,3",
        ),
        (
            "where = 'id = 1'\nselect = ['Other Sum']\n\
             joins = [{ table = 't', on = 'Shop, City = Shop, City', columns = ['Net Sum as Other Sum'] }]",
            "1|2",
        ),
    ] {
        let case = Case::file("id,\"Shop, City\",Net Sum\n1,a,1\n2,a,2\n3,b,5\n");
        Case { query, ..case.with("id = 'int', 'Shop, City' = 'text', 'Net Sum' = 'int'") }
            .gives(rows, 0, "");
    }
}
