//! Files as people save them, from the first look at them to the result, in one process.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod containers;
mod discovered;
mod names;
mod quotes;
mod rows;
mod values;
mod which;

use cortado_dataset::{TableReader, scan, sniff};
use cortado_engine::{Durability, Plan, Receipt, Recompute, TableReceipt};
use cortado_protocol::job::JobSpec;
use cortado_protocol::{JobId, Rules};
use tempfile::TempDir;

/// A dataset of one table, and how it is read.
struct Case {
    root: TempDir,
    pattern: &'static str,
    options: String,
    columns: &'static str,
    query: &'static str,
    rules: Rules,
    batch_bytes: usize,
}

/// What a job gives, and what the client says.
#[derive(Debug)]
struct Outcome {
    /// The rows of the result, with `|` between them.
    rows: String,
    table: TableReceipt,
    told: String,
}

impl Case {
    fn of(files: &[(&str, impl AsRef<[u8]>)]) -> Self {
        let root = tempfile::tempdir().unwrap();
        for (name, bytes) in files {
            let path = root.path().join(name);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, bytes).unwrap();
        }
        let (columns, options) = ("k = 'text?', v = 'decimal(2)?'", String::new());
        Self {
            root,
            pattern: "**",
            options,
            columns,
            query: "",
            rules: Rules::NEWEST,
            batch_bytes: 1 << 20,
        }
    }

    fn file(bytes: impl AsRef<[u8]>) -> Self {
        Self::of(&[("t.csv", bytes)])
    }

    fn saying(self, options: &str) -> Self {
        Self { options: options.to_owned(), ..self }
    }

    fn with(self, columns: &'static str) -> Self {
        Self { columns, ..self }
    }

    fn run(&self) -> Result<Outcome, Box<dyn std::error::Error>> {
        let Self { pattern, options, columns, query, .. } = self;
        let text = format!(
            "name = 'p'\n[tables.t]\nfiles = '{pattern}'\n{options}\ncolumns = {{ {columns} }}\n\
             [[queries]]\noutput = 'o.csv'\nfrom = 't'\n{query}\n"
        );
        let (root, job) = (self.root.path(), JobId(1));
        let sniffed = sniff(root, &Plan::parse(&text)?.under(self.rules))?;
        let plan_toml = sniffed.complete(&text);
        let plan = Plan::parse(&plan_toml)?.under(self.rules);
        plan.check_rules()?;
        let (owner, plan_name, tables) = (String::new(), "p".to_owned(), scan(root, &plan)?);
        let spec = JobSpec { job, owner, plan_name, plan_toml, slots: 1, tables };
        let mut computed = Recompute::new(&plan, &spec)?;
        let mut reader = TableReader::new(root, job, 0, &plan.tables()[0], &spec.tables[0])
            .with_target(self.batch_bytes);
        while let Some(batch) = reader.next_batch()? {
            computed.add(&batch.header, &batch.payload)?;
        }
        let files = computed.finish(Durability { replicas: 1, min_copies: 1 })?;
        let (_, rows) = std::str::from_utf8(&files[0].bytes)?.split_once('\n').unwrap();
        Ok(Outcome {
            rows: rows.trim_end_matches('\n').replace('\n', "|"),
            table: Receipt::parse(&files[1].bytes)?.tables.remove(0),
            told: sniffed.note,
        })
    }

    /// Checks the rows and the number of rejected ones, and that the client or a reason says something.
    #[track_caller]
    fn gives(&self, rows: &str, rejected: u64, told: &str) -> Outcome {
        let outcome = self.run().unwrap();
        assert_eq!(
            (outcome.rows.as_str(), outcome.table.rows_rejected),
            (rows, rejected),
            "{outcome:?}"
        );
        let mut reasons = outcome.table.rejected.iter().map(|cause| &cause.reason);
        assert!(
            outcome.told.contains(told) || reasons.any(|reason| reason.contains(told)),
            "{outcome:?}"
        );
        outcome
    }

    #[track_caller]
    fn fails(&self, told: &str) {
        let error = self.run().unwrap_err().to_string();
        assert!(error.contains(told), "{error}");
    }
}
