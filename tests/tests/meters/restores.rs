//! A table comes back from a backup into a cluster that has gone on.

use tests::cluster::{Cluster, Finished, path_text};

use super::meter::Meter;

tests::share_cluster!(
    cases_on_one_node,
    1,
    [
        a_table_gets_its_default_and_its_foreign_key_or_names_what_it_lacks,
        a_partial_backup_finds_what_its_table_needs_by_name,
        a_table_comes_back_beside_its_renamed_self
    ]
);

const SHOP: &str = "CREATE SEQUENCE numbers; CREATE TABLE people (name text PRIMARY KEY);
    CREATE TABLE bills (number bigint DEFAULT nextval('numbers'), name text REFERENCES people);
    INSERT INTO people VALUES ('ann'); INSERT INTO bills (name) VALUES ('ann'), ('ann')";

/// A folder for backups.
struct Vault(tempfile::TempDir);

impl Vault {
    fn of(meter: &Meter, options: &[&str]) -> Self {
        let vault = Self(tempfile::tempdir().unwrap());
        vault.run(meter, "create", options).ok();
        vault
    }

    fn run(&self, meter: &Meter, verb: &str, options: &[&str]) -> Finished {
        meter.cluster.cortado(&["backup", verb, &path_text(self.0.path())]).args(options).run()
    }

    fn restore(&self, meter: &Meter, name: &str) -> Finished {
        self.run(meter, "restore", &["--only", name])
    }
}

/// Checks that the next bill gets this number, and that both sides know of the default and the foreign key.
fn check_shop(meter: &Meter, number: &str) {
    assert_eq!(meter.csv("INSERT INTO bills (name) VALUES ('ann') RETURNING number"), [number]);
    for violation in ["INSERT INTO bills VALUES (0, 'nobody')", "DELETE FROM people"] {
        meter.sql(violation).run().exits(1, &["23503"]);
    }
    meter.sql("DROP SEQUENCE numbers").run().exits(2, &["'bills' needs"]);
}

fn a_table_gets_its_default_and_its_foreign_key_or_names_what_it_lacks(cluster: Cluster) {
    let meter = Meter::on(cluster, &[SHOP]);
    let vault = Vault::of(&meter, &[]);
    meter.csv("SELECT nextval('numbers'); DROP TABLE bills; ALTER TABLE people RENAME TO folks");
    vault.restore(&meter, "bills").ok();
    meter.csv("ALTER TABLE folks RENAME TO people");
    check_shop(&meter, "4");

    meter.csv("DROP TABLE bills; DELETE FROM people");
    vault.restore(&meter, "bills").exits(2, &["(ann) is not in", "restore 'people', too"]);
    meter.csv("DROP TABLE people; DROP SEQUENCE numbers");
    vault.restore(&meter, "bills").exits(2, &["add --only people", "add --only numbers"]);
    assert!(meter.csv("SHOW TABLES").is_empty());
    for name in ["people", "numbers", "bills"] {
        vault.restore(&meter, name).ok();
    }
    check_shop(&meter, "3");
    meter.csv("DROP SEQUENCE numbers CASCADE");
}

fn a_partial_backup_finds_what_its_table_needs_by_name(cluster: Cluster) {
    let meter = Meter::on(cluster, &[SHOP]);
    let vault = Vault::of(&meter, &["--only", "bills"]);
    meter.csv("DROP TABLE bills, people; DROP SEQUENCE numbers");
    vault.restore(&meter, "bills").exits(2, &["'bills' needs 'people' (create it"]);
    meter.csv(
        "CREATE SEQUENCE numbers; CREATE TABLE people (city text, name text PRIMARY KEY);
         INSERT INTO people VALUES ('Oslo', 'ann')",
    );
    vault.restore(&meter, "bills").ok();
    check_shop(&meter, "3");
    meter.csv("DROP SEQUENCE numbers CASCADE");
}

fn a_table_comes_back_beside_its_renamed_self(cluster: Cluster) {
    let create = "CREATE TABLE bills (number bigserial PRIMARY KEY, code text UNIQUE)";
    let meter = Meter::on(cluster, &[create, "INSERT INTO bills (code) VALUES ('a')"]);
    let vault = Vault::of(&meter, &[]);
    meter.csv("UPDATE bills SET code = 'b'; ALTER TABLE bills RENAME TO damaged");
    vault.restore(&meter, "bills").exits(0, &["'bills_number_seq1'", "'bills_code_key1'"]);
    meter.csv("DROP TABLE damaged; INSERT INTO bills (code) VALUES ('b')");
    meter.sql("INSERT INTO bills (code) VALUES ('a')").run().exits(1, &["23505"]);
    assert_eq!(meter.csv("FROM bills ORDER BY 1"), ["1,a", "2,b"]);
}

#[test]
fn idempotency_keys_go_back_with_their_tables() {
    let tables = "CREATE TABLE credits AS SELECT 0 AS n; CREATE TABLE other AS SELECT 0 AS n";
    let meter = Meter::up(1, &[tables]);
    let send = |meter: &Meter, tables: &[&str], amount: u32| {
        let updates = tables.iter().map(|table| format!("UPDATE {table} SET n = n + {amount};"));
        let script = format!("BEGIN; {} COMMIT", String::from_iter(updates));
        meter.sql(&script).args(&["--idempotency-key", &amount.to_string()]).run()
    };
    let sums = |meter: &Meter| meter.csv("SELECT credits.n, other.n FROM credits, other");
    let singles = || {
        for (table, amount) in [("credits", 1), ("credits", 10), ("other", 100)] {
            send(&meter, &[table], amount).ok();
        }
    };
    send(&meter, &["credits"], 1).ok();
    let vault = Vault::of(&meter, &["--only", "credits", "--only", "other"]);
    singles();
    send(&meter, &["credits", "other"], 1_000).ok();
    for removal in ["ALTER TABLE credits RENAME TO damaged", "DROP TABLE credits"] {
        meter.csv(removal);
        vault.restore(&meter, "credits").ok();
        singles();
        meter.csv("VACUUM");
        singles();
        send(&meter, &["credits", "other"], 1_000).exits(2, &["a restore may have taken back"]);
        assert_eq!(sums(&meter), ["11,1100"]);
    }
    meter.csv("DROP TABLE other");
    vault.restore(&meter, "other").ok();
    singles();
    send(&meter, &["credits", "other"], 1_000).ok();
    assert_eq!(sums(&meter), ["1011,1100"]);

    // Another cluster has keys of its own, and gets those of the table.
    drop(meter);
    let second = Meter::up(1, &["CREATE TABLE other AS SELECT 0 AS n"]);
    send(&second, &["other"], 100).ok();
    vault.restore(&second, "credits").ok();
    for (table, amount) in [("credits", 1), ("credits", 10), ("other", 100)] {
        send(&second, &[table], amount).ok();
    }
    assert_eq!(sums(&second), ["11,100"]);
}

#[test]
fn idempotency_keys_go_back_with_their_stream() {
    let meter =
        Meter::up(1, &["CREATE STREAM s (time timestamp) WITH (time = 'time', id = false)"]);
    let send = |key: &str| {
        let insert = "INSERT INTO s VALUES ('2024-05-05 08:00:00')";
        meter.sql(insert).args(&["--idempotency-key", key]).run().ok();
    };
    send("saved");
    let vault = Vault::of(&meter, &[]);
    send("later");
    meter.csv("DROP STREAM s");
    vault.restore(&meter, "s").ok();
    ["saved", "later", "later"].into_iter().for_each(send);
    assert_eq!(meter.csv("SELECT count(*) FROM s"), ["2"]);
}
