//! The comparison itself: it notices each kind of change, and guards released files.

use golden::{Files, Format, Golden, Version};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

const RELEASED: Version = Version { format: Format::Payloads, number: 1, release: Some("1.0") };
const NEXT: Version = Version { format: Format::Payloads, number: 2, release: None };
const FILE: &str = "A\t00\nB\t01\n";

/// A folder whose released version has the samples `A` and `B`.
fn folder() -> TempDir {
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::create_dir(folder.path().join("payloads-1")).expect("a folder");
    std::fs::write(folder.path().join("payloads-1/part.txt"), FILE).expect("a file");
    folder
}

/// Compares samples like the variants of an enum: the place of each is its byte.
fn compare(folder: &TempDir, versions: &[Version], write: &str, names: &str) -> Result<(), String> {
    let mut golden = Golden::of(versions, "part");
    (0..).zip(names.split(' ')).for_each(|(at, name)| golden.bytes(name, &[at]));
    golden.compare(&Files { folder: folder.path().to_owned(), write: write.to_owned() })
}

#[test]
fn a_variant_may_be_renamed_but_not_moved_or_removed() {
    let folder = folder();
    assert_eq!(compare(&folder, &[RELEASED], "", "A B"), Ok(()));
    assert_eq!(compare(&folder, &[RELEASED], "", "A Renamed"), Ok(()));
    for names in ["B A", "A Inserted B", "A"] {
        let message = compare(&folder, &[RELEASED, NEXT], "payloads-2", names).unwrap_err();
        assert!(message.contains("  B\n") && message.contains("never change"), "{message}");
    }
}

#[test]
fn an_appended_variant_needs_a_version_that_is_not_released() {
    let folder = folder();
    let read = |name| std::fs::read_to_string(folder.path().join(name)).unwrap();
    let message = compare(&folder, &[RELEASED], "", "A B C").unwrap_err();
    assert!(message.contains("  C\n") && message.contains("a new version"), "{message}");
    let message = compare(&folder, &[RELEASED], "payloads-1", "A B C").unwrap_err();
    assert!(message.contains("1.0 released it"), "{message}");
    assert_eq!(compare(&folder, &[RELEASED, NEXT], "payloads-2", "A B C"), Ok(()));
    assert_eq!(compare(&folder, &[RELEASED, NEXT], "", "A B C"), Ok(()));
    assert_eq!([read("payloads-1/part.txt"), read("payloads-2/part.txt")], [FILE, "C\t02\n"]);
}

#[test]
fn samples_must_show_every_variant_and_tell_fields_apart() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    enum Shape {
        Dot,
        Box { width: u32, height: u32, inner: Vec<Shape> },
    }
    let folder = tempfile::tempdir().unwrap();
    let files = Files { folder: folder.path().to_owned(), write: "payloads-2".to_owned() };
    let compare = |shape: Shape| {
        let mut golden = Golden::of(&[NEXT], "part");
        golden.value("Shape", &shape);
        golden.compare(&files)
    };
    let message = compare(Shape::Box { width: 1, height: 1, inner: Vec::new() }).unwrap_err();
    let gaps = [
        "the variant Shape::Dot",
        "different values in Shape::Box.width and Shape::Box.height",
        "zero or empty in Shape::Box.inner",
    ];
    assert!(gaps.iter().all(|gap| message.contains(gap)), "{message}");
    let inner = vec![Shape::Box { width: 3, height: 4, inner: vec![Shape::Dot] }];
    assert_eq!(compare(Shape::Box { width: 1, height: 2, inner }), Ok(()));
}
