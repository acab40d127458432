//! After `DELETE` and `VACUUM`, no file of any node has the deleted values.

use std::io::Read;
use std::path::{Path, PathBuf};

use super::meter::{HOURLY, Meter, TOTALS, prompt, usage};

/// These repeat no four bytes, so LZ4 stores them as they are.
pub(super) const ERASED: &str = "Zq7XkP2vLw9Jd4Rb";
const KEPT: &str = "Hn3Ty8Gc5Ms1Vf6U";
const ZSTD: [u8; 4] = [0x28, 0xb5, 0x2f, 0xfd];

/// Whether bytes have a text, also within frames of zstd.
fn has(bytes: &[u8], text: &str) -> bool {
    let mut frames = (0..bytes.len()).filter(|at| bytes[*at..].starts_with(&ZSTD));
    bytes.windows(text.len()).any(|window| window == text.as_bytes())
        || frames.any(|at| {
            let mut plain = Vec::new();
            let _ = zstd::Decoder::with_buffer(&bytes[at..])
                .unwrap()
                .single_frame()
                .read_to_end(&mut plain);
            has(&plain, text)
        })
}

pub(super) fn files_with(path: &Path, text: &str) -> Vec<PathBuf> {
    match std::fs::read_dir(path) {
        Ok(entries) => entries.flat_map(|entry| files_with(&entry.unwrap().path(), text)).collect(),
        Err(_) => Vec::from_iter(
            std::fs::read(path).is_ok_and(|bytes| has(&bytes, text)).then(|| path.to_owned()),
        ),
    }
}

#[test]
fn no_file_has_an_erased_customer() {
    let hiding = TOTALS.replace("totals", "large") + " HAVING count(*) > 5";
    let meter =
        Meter::up(3, &[&usage("retention = '2d', horizon = '1h'"), HOURLY, TOTALS, &hiding]);
    meter.post(&[prompt(0, "11-01T10:00", ERASED, 1)]);
    let events = Vec::from_iter(
        (1..=200).map(|id| prompt(id, "11-20T10:00", [ERASED, KEPT][id as usize % 2], 1)),
    );
    meter.post(&events);
    meter.await_retirement(200);
    meter.csv("VACUUM usage");
    meter.post(&events[..10]);
    meter.post(&[prompt(300, "11-20T10:00", ERASED, "many"), prompt(1, "11-20T10:00", ERASED, 5)]);
    assert_eq!(meter.csv("SELECT count(*) FROM totals"), ["2"]);
    assert!(files_with(&meter.cluster.dir(), ERASED).len() >= 3);

    let of_views = ["hourly", "totals", "large"]
        .map(|view| format!("DELETE FROM {view} WHERE subject = '{ERASED}';"))
        .concat();
    meter.csv(&format!("DELETE FROM usage WHERE subject = '{ERASED}'; {of_views}"));
    meter.sql("VACUUM usage").run().exits(0, &["dead letters"]);
    assert_eq!(
        meter.events(&["dead", "delete", "--containing", ERASED, "--json"]).json()["left"],
        0
    );
    assert_eq!(files_with(&meter.cluster.dir(), ERASED), [] as [PathBuf; 0]);
    assert!(files_with(&meter.cluster.dir(), KEPT).len() >= 3);
    meter.cluster.kill_all();
    meter.cluster.local("up").run().ok();
    assert_eq!(meter.csv("SELECT * FROM totals"), [format!("{KEPT},100")]);
}

#[test]
fn a_vacuum_names_the_node_that_is_away() {
    let meter = Meter::up(3, &[&usage("horizon = '1h'"), TOTALS]);
    meter.post(&[prompt(1, "11-01T10:00", ERASED, 1)]);
    meter.cluster.kill("node-3");
    meter
        .sql("DELETE FROM usage; VACUUM usage")
        .run()
        .exits(0, &["is away, and may still have deleted values"]);
    meter.cluster.start("node-3");
    meter.cluster.await_members();
    meter.csv("VACUUM usage");
    assert_eq!(files_with(&meter.cluster.dir(), ERASED), [] as [PathBuf; 0]);
}
