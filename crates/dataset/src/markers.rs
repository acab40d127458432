//! What other programs leave beside their data: markers, which wildcards skip, and the logs of table formats.

use std::fs;
use std::path::Path;

/// Names of files and folders that are no data.
const NAMES: [&str; 15] = [
    "_SUCCESS",
    "_FAILURE",
    "_DONE",
    "_metadata",
    "_common_metadata",
    "_temporary",
    "_logs",
    "_spark_metadata",
    "_delta_log",
    "_symlink_format_manifest",
    "_impala_insert_staging",
    "_manifest",
    "__MACOSX",
    "Thumbs.db",
    "desktop.ini",
];

/// Whether a file or folder is a marker of Spark, Hadoop, Dask, a desktop or an office program.
pub(super) fn is_marker(name: &str) -> bool {
    let transaction = name.strip_prefix("_started_").or_else(|| name.strip_prefix("_committed_"));
    let transaction = transaction.map(|id| id.trim_start_matches("vacuum"));
    NAMES.contains(&name)
        || transaction.is_some_and(|id| id.bytes().all(|byte| byte.is_ascii_digit()))
        || name.starts_with("~$")
        || [".crc", "_$folder$", "._COPYING_"].iter().any(|end| name.ends_with(end))
}

/// The table format to which a folder belongs, if it has one. The log of such a table says which files count, and
/// others lie beside them.
pub(super) fn table_format(folder: &Path) -> Option<&'static str> {
    // Such as `v3.metadata.json` and `00003-UUID.metadata.json`.
    let is_snapshot = |name: &str| {
        name.contains(".metadata.json")
            && name.trim_start_matches('v').starts_with(|c: char| c.is_ascii_digit())
    };
    let has_snapshots = |metadata| {
        let mut entries = fs::read_dir(metadata).into_iter().flatten().flatten();
        entries.any(|entry| is_snapshot(&entry.file_name().to_string_lossy()))
    };
    if folder.join("_delta_log").is_dir() {
        Some("a Delta table")
    } else if folder.join(".hoodie").is_dir() {
        Some("a Hudi table")
    } else {
        has_snapshots(folder.join("metadata")).then_some("an Iceberg table")
    }
}
