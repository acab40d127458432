//! The notes for the next process have the bytes that the releases wrote (`tests/golden`).

use cortado_protocol::JobId;
use golden::{Format, Golden};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::json;

use super::{PANIC, PanicNote, WORK, WorkNote, read, sized};

fn add<T: Serialize + DeserializeOwned>(golden: &mut Golden, name: &str, note: &T) {
    let (folder, bytes) = (tempfile::tempdir().unwrap(), sized(note));
    golden.examine(name, note);
    golden.bytes(name, &bytes);
    let file = folder.path().join(name);
    std::fs::write(&file, &bytes).unwrap();
    assert_eq!(read::<T>(&file).map(|note| sized(&note)), Some(bytes), "{name}");
}

#[test]
fn notes_have_their_released_bytes() {
    let mut golden = Golden::new(Format::State, "at-work");
    let (job, task) = (JobId(7), "fold".to_owned());
    // The fields of the counts are private, so JSON names them.
    let kills = json!({ "boot": "b", "up": 3, "machine": 4, "group": [5, 6] });
    let kills = serde_json::from_value(kills).unwrap();
    let jobs = [(job, (task.clone(), 8))].into();
    add(&mut golden, WORK, &WorkNote { generation: 2, kills, large: true, jobs });
    add(&mut golden, PANIC, &PanicNote { generation: 2, job, task, message: "no".to_owned() });
    golden.check();
}
