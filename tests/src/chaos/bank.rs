//! Clients that change tables: transfers between accounts, and inserts of single rows.
//!
//! Each change has an idempotency key, and is repeated until it is acknowledged. So in the end the balances and the rows
//! are known exactly. Meanwhile, every read has to find the same total, and all that was acknowledged before it.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use crate::cluster::{Cortado, Deadline, alongside};

const ACCOUNTS: usize = 5;
const OPENING_BALANCE: i64 = 1_000;
/// Time limit of one script with all its attempts, in seconds.
const SCRIPT_SECONDS: u64 = 150;
/// The exit code for a cluster that can't be reached, or a commit whose outcome is unknown.
const UNREACHABLE: i32 = 5;
/// The codes of a transaction that has lost against others.
const CONFLICTS: [&str; 2] = ["SQLSTATE 40001", "SQLSTATE 55P03"];

/// What one of the clients has done.
#[derive(Clone, Debug, Default)]
pub struct TellerReport {
    /// Its transfers. It has made as many inserts and reads.
    pub rounds: u64,
    /// The attempts that have failed.
    pub retries: u64,
    /// The longest time of a script with all its attempts.
    pub longest: Duration,
    /// What it has added to each account.
    moved: [i64; ACCOUNTS],
}

/// The two tables of a run.
pub(super) struct Bank<'a> {
    profile: &'a Path,
    accounts: String,
    /// It has no key, which would hide a second insert.
    entries: String,
}

impl<'a> Bank<'a> {
    /// Creates the tables. The number tells them from those of other runs.
    pub(super) fn open(profile: &'a Path, run: u64) -> Self {
        let (accounts, entries) = (format!("accounts_{run}"), format!("entries_{run}"));
        let rows = Vec::from_iter((0..ACCOUNTS).map(|id| format!("({id}, {OPENING_BALANCE})")));
        let create = format!(
            "CREATE TABLE {entries} (teller bigint, number bigint);
             CREATE TABLE {accounts} (id bigint PRIMARY KEY, balance bigint NOT NULL);
             INSERT INTO {accounts} VALUES {}",
            rows.join(", ")
        );
        let bank = Self { profile, accounts, entries };
        bank.change(&create, "open", &mut TellerReport::default());
        bank
    }

    /// Lets two clients work until `faults` returns, and checks the tables.
    pub(super) fn work_during<T>(
        &self,
        seed: u64,
        faults: impl FnOnce() -> T,
    ) -> (T, [TellerReport; 2]) {
        let ((outcome, second), first) = alongside(
            |over| self.work_until(0, seed, over),
            || alongside(|over| self.work_until(1, !seed, over), faults),
        );
        let mut reports = [first, second];
        let balance =
            |id: usize| reports.iter().fold(OPENING_BALANCE, |sum, report| sum + report.moved[id]);
        let expected = String::from_iter((0..ACCOUNTS).map(|id| format!("{id},{}\n", balance(id))));
        let query = format!("FROM {} ORDER BY id", self.accounts);
        assert_eq!(self.sql(&[&query], &mut reports[0]), format!("id,balance\n{expected}"));
        (0..).zip(&mut reports).for_each(|(teller, report)| self.audit(teller, report));
        (outcome, reports)
    }

    fn work_until(&self, teller: u64, seed: u64, over: &AtomicBool) -> TellerReport {
        let Self { accounts, entries, .. } = self;
        let (mut random, mut report) = (StdRng::seed_from_u64(seed), TellerReport::default());
        while report.rounds == 0 || !over.load(Ordering::Relaxed) {
            let (from, amount) =
                (random.random_range(0..ACCOUNTS), random.random_range(1..100_i64));
            let (to, round) = ((from + random.random_range(1..ACCOUNTS)) % ACCOUNTS, report.rounds);
            let transfer = format!(
                "BEGIN; UPDATE {accounts} SET balance = balance - {amount} WHERE id = {from};
                 UPDATE {accounts} SET balance = balance + {amount} WHERE id = {to}; COMMIT"
            );
            self.change(&transfer, &format!("transfer-{teller}-{round}"), &mut report);
            report.moved[from] -= amount;
            report.moved[to] += amount;
            // Few faults lose just an answer, so an acknowledged insert is sent again, too.
            for number in [round, random.random_range(0..=round)] {
                let insert = format!("INSERT INTO {entries} VALUES ({teller}, {number})");
                self.change(&insert, &format!("insert-{teller}-{number}"), &mut report);
            }
            report.rounds += 1;
            self.audit(teller, &mut report);
        }
        report
    }

    /// Checks the total, and that each insert of a client is there once.
    fn audit(&self, teller: u64, report: &mut TellerReport) {
        let Self { accounts, entries, .. } = self;
        let query = format!(
            "FROM (SELECT sum(balance) AS total FROM {accounts}) AS a,
             (SELECT count(*) AS entries, count(DISTINCT number) AS numbers FROM {entries} WHERE teller = {teller}) AS e"
        );
        let (total, rounds) = (ACCOUNTS as i64 * OPENING_BALANCE, report.rounds);
        let expected = format!("total,entries,numbers\n{total},{rounds},{rounds}\n");
        assert_eq!(self.sql(&[&query], report), expected, "teller {teller}");
    }

    fn change(&self, script: &str, key: &str, report: &mut TellerReport) {
        self.sql(&[script, "--idempotency-key", &format!("{}-{key}", self.accounts)], report);
    }

    /// Repeats `cortado sql` while its error allows that. Returns its rows.
    fn sql(&self, arguments: &[&str], report: &mut TellerReport) -> String {
        let (began, deadline) = (Instant::now(), Deadline::after(SCRIPT_SECONDS));
        loop {
            let ended =
                Cortado::at(self.profile, &["sql"]).args(arguments).within(SCRIPT_SECONDS).run();
            let may_retry = ended.code == Some(UNREACHABLE)
                || ended.code != Some(0)
                    && CONFLICTS.iter().any(|code| ended.stderr.contains(code));
            if !(may_retry && deadline.next_look()) {
                report.longest = report.longest.max(began.elapsed());
                return ended.ok().stdout;
            }
            report.retries += 1;
        }
    }
}
