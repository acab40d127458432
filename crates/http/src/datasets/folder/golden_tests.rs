//! Datasets lie on the disk as the releases left them (`tests/golden`).

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};

use cortado_protocol::JobId;
use golden::{Format, Golden};

use super::{Dataset, all};

/// The files in a folder and below it, in order.
fn files_in(folder: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let files = paths.flat_map(|path| if path.is_dir() { files_in(&path) } else { vec![path] });
    let mut files: Vec<_> = files.collect();
    files.sort();
    files
}

#[test]
fn datasets_have_their_released_files() {
    let mut golden = Golden::new(Format::State, "datasets");
    let (root, owner) = (tempfile::tempdir().unwrap(), "a-b_c.d/é");
    let dataset = Dataset::new(root.path(), owner, "sales").unwrap();
    for (path, length) in [("stores/whole.csv", 3), ("stores/begun.csv", 10)] {
        let file = dataset.place(path).unwrap();
        let stored = file.create(length).unwrap();
        stored.open().unwrap().write_all(b"a,b").unwrap();
        if length == 3 {
            file.finish(&stored).unwrap();
        }
        let stored = file.stored().unwrap().unwrap();
        assert_eq!((stored.offset, stored.length), (3, length));
    }
    let (reading, failed) = (JobId(0xa), JobId(0xb));
    dataset.begin(reading).unwrap();
    dataset.begin(failed).unwrap();
    dataset.end(failed, Some("damaged")).unwrap();

    for file in files_in(root.path()) {
        let name = file.strip_prefix(root.path()).unwrap().to_str().unwrap();
        golden.text(name, format!("{:?}", fs::read_to_string(&file).unwrap()));
    }
    let [(found, dataset)] = &all(root.path()).unwrap()[..] else { panic!("one dataset") };
    assert_eq!((found.as_str(), dataset.jobs().unwrap()), (owner, vec![reading]));
    golden.check();
}
