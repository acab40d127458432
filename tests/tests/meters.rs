//! Streams and materialized views that SQL makes and reads. `tests/sql/cluster/` has the statements' errors.

mod acknowledging;
mod backfills;
mod backups;
mod changes;
mod checks;
mod compaction;
mod corrections;
mod dependents;
mod ending;
mod erasure;
mod faults;
mod guards;
mod history;
mod keys;
mod losses;
mod meter;
mod names;
mod outputs;
mod queries;
mod replays;
mod retention;
mod snapshots;
mod transactions;
mod values;
mod warnings;
mod windows;
