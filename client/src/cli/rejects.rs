//! The limit of rejected rows: `--max-rejects`.

use cortado_engine::{MaxRejects, Misspelled, Receipt};
use cortado_protocol::JobId;

use crate::Error;

/// The text behind the receipt's sentence if rows were rejected, by tables or by queries, or if lines were no
/// data; empty otherwise.
pub(super) fn hint(receipt: &Receipt, job: JobId) -> String {
    let mut hint = String::new();
    // A query has an entry for each of its tables.
    for tables in receipt.queries.chunk_by(|one, next| one.output == next.output) {
        let rows = tables.iter().fold(0u64, |sum, table| sum.saturating_add(table.rows_rejected));
        if rows > 0 {
            let output = &tables[0].output;
            hint.push_str(&format!("; {output} lacks {rows} rows that can't be computed"));
        }
    }
    if !hint.is_empty() || receipt.tables.iter().any(|table| table.rows_rejected > 0) {
        hint.push_str(&format!("; see the rejected rows with: cortado rejects {job}"));
    }
    let mut left_out = String::new();
    for table in receipt.tables.iter().filter(|table| !table.left_out.is_empty()) {
        let reasons: Vec<_> = table
            .left_out
            .iter()
            .map(|cause| format!("{} × {}", cause.rows, cause.reason))
            .collect();
        left_out.push_str(&format!(
            "; left out of {} as no data: {}",
            table.name,
            reasons.join(", ")
        ));
    }
    left_out + &hint
}

/// Checks that the rejected rows are within the limit that the user has `given`, or else within that of the plan, by default 0.
/// Unless one is given, each table that is not empty must have an accepted row, and each query must compute one of the rows
/// that it takes.
pub(super) fn check(
    receipt: &Receipt,
    (given, of_plan): (Option<MaxRejects>, Option<MaxRejects>),
    job: JobId,
) -> Result<(), Error> {
    if given.is_none() {
        check_tables(receipt, job)?;
        check_queries(receipt, job)?;
    }
    let limit = given.or(of_plan).unwrap_or_default();
    let mut queries = receipt.queries.iter();
    let short = queries.find(|query| !limit.allows(query.rows_rejected, query.rows_in));
    let why = limit.exceeded(receipt).or_else(|| {
        short.map(|query| {
            format!(
                "{} lacks {} rows that can't be computed, more than {limit} (--max-rejects)",
                query.output, query.rows_rejected
            )
        })
    });
    why.map_or(Ok(()), |why| {
        Err(Error::ended(format!("{why}; see them with: cortado rejects {job}")))
    })
}

fn check_tables(receipt: &Receipt, job: JobId) -> Result<(), Error> {
    let lost =
        |table: &&cortado_engine::TableReceipt| table.rows_in > 0 && table.rows_accepted == 0;
    let Some(table) = receipt.tables.iter().find(lost) else {
        return Ok(());
    };
    let most = table.rejected.iter().max_by_key(|reason| reason.rows);
    let why = most.map_or("", |reason| reason.reason.as_str());
    // The values do not show whether the day or the month comes first.
    let hint = match Misspelled::of_reason(why) {
        Some(Misspelled::Time) => " (the plan's column may name its `format`)",
        Some(Misspelled::Number) => " (the plan's table may name `units` and separators)",
        None => "",
    };
    Err(Error::ended(format!(
        "table {}: all {} rows were rejected, most of them because of {why}{hint}; see them with: \
                 cortado rejects {job}. --max-rejects 100% allows it",
        table.name, table.rows_in
    )))
}

fn check_queries(receipt: &Receipt, job: JobId) -> Result<(), Error> {
    let mut queries = receipt.queries.chunk_by(|one, next| one.output == next.output);
    let failed = queries.find(|tables| {
        tables.iter().all(|table| table.rows_passed == 0)
            && tables.iter().any(|table| table.rows_rejected > 0)
    });
    failed.map_or(Ok(()), |tables| {
        Err(Error::ended(format!(
            "{}: none of its rows can be computed; see them with: cortado rejects {job}. --max-rejects 100% allows it",
            tables[0].output
        )))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_are_numbers_or_shares() {
        assert_eq!("7".parse::<MaxRejects>().unwrap(), MaxRejects::Rows(7));
        assert_eq!("0.5%".parse::<MaxRejects>().unwrap(), MaxRejects::Percent(0.5));
        for wrong in ["", "-1", "101%", "x", "%", "NaN%", "1.5"] {
            assert!(wrong.parse::<MaxRejects>().is_err(), "{wrong}");
        }
    }

    /// A receipt of tables with so many rows, of which so many were rejected, and of a query of which so many
    /// can't be computed.
    fn receipt(tables: &[(u64, u64)], uncomputed: u64) -> Receipt {
        let tables = (0..).zip(tables).map(|(at, (rows, rejected))| {
            serde_json::json!({
                "name": format!("t{at}"), "files": 1, "bytes": 1, "batches": 1, "content_hash": "",
                "rows_in": rows, "rows_accepted": rows - rejected, "rows_rejected": rejected,
                "rejected": [{ "reason": "at: not a date", "rows": rejected }],
            })
        });
        let query = serde_json::json!({
            "output": "o.csv", "table": "t0", "rows_in": 9, "rows_passed": 9 - uncomputed,
            "rows_filtered": 0, "rows_rejected": uncomputed, "rejected": [],
        });
        let receipt = serde_json::json!({
            "format": 1, "summary": "", "plan": { "name": "p", "hash": "" },
            "durability": { "replicas": 3, "min_copies": 2 }, "batches_lost": 0, "batches_twice": 0,
            "tables": tables.collect::<Vec<_>>(), "queries": [query], "results": [],
        });
        serde_json::from_value(receipt).unwrap()
    }

    #[test]
    fn more_rejected_rows_than_the_limit_are_an_error_with_the_command_that_shows_them() {
        let receipt = receipt(&[(90, 2), (10, 1)], 0);
        for (limit, is_error) in [("2", true), ("3", false), ("2.9%", true), ("3%", false)] {
            let result = check(&receipt, (limit.parse().ok(), None), JobId(7));
            assert_eq!(result.is_err(), is_error, "{limit}");
            if let Err(error) = result {
                let text = error.to_string();
                assert!(text.contains(&format!("more than {limit} (--max-rejects)")), "{text}");
                assert!(text.ends_with(&format!("cortado rejects {}", JobId(7))), "{text}");
                assert_eq!(error.exit_code(), 1);
            }
        }
    }

    #[test]
    fn a_table_of_which_nothing_was_accepted_is_an_error_unless_that_is_allowed() {
        let cleans = (None, Some(MaxRejects::Percent(100.0)));
        assert!(check(&receipt(&[(9, 8), (0, 0)], 0), cleans, JobId(7)).is_ok());
        let nothing = receipt(&[(9, 0), (5, 5)], 0);
        let text = check(&nothing, cleans, JobId(7)).unwrap_err().to_string();
        assert!(
            text.starts_with("table t1: all 5 rows were rejected, most of them because of at:")
        );
        assert!(text.contains("may name its `format`"), "{text}");
        assert!(check(&nothing, ("100%".parse().ok(), None), JobId(7)).is_ok());
    }

    #[test]
    fn one_rejected_row_is_too_many_unless_the_user_or_the_plan_says_otherwise() {
        let one = Some(MaxRejects::Rows(1));
        for short in [receipt(&[(9, 1)], 0), receipt(&[(9, 0)], 1)] {
            let text = check(&short, (None, None), JobId(7)).unwrap_err().to_string();
            assert!(text.contains("more than 0 (--max-rejects)"), "{text}");
            assert!(check(&short, (one, None), JobId(7)).is_ok());
            assert!(check(&short, (None, one), JobId(7)).is_ok());
            assert!(check(&short, (Some(MaxRejects::Rows(0)), one), JobId(7)).is_err());
        }
    }

    #[test]
    fn the_hint_names_rows_that_are_missing_in_a_result() {
        assert_eq!(hint(&receipt(&[(9, 0)], 0), JobId(7)), "");
        let see = format!("; see the rejected rows with: cortado rejects {}", JobId(7));
        assert_eq!(hint(&receipt(&[(9, 1)], 0), JobId(7)), see);
        let lacks = "; o.csv lacks 3 rows that can't be computed";
        assert_eq!(hint(&receipt(&[(9, 0)], 3), JobId(7)), format!("{lacks}{see}"));
    }
}
