//! The schema sets of a stream: each later one refuses other events than the one before.

use cortado_protocol::stream::SchemaFile;

/// The file that the plan names as the schema of an event.
pub(super) const ENVELOPE: &str = "event.json";

/// The files of a schema set.
pub(super) fn files(set: u32) -> Vec<SchemaFile> {
    let text = match refused(set) {
        Some(every) => {
            format!("{{\"properties\":{{\"n\":{{\"not\":{{\"multipleOf\":{every}}}}}}}}}")
        }
        None => "{}".to_owned(),
    };
    vec![SchemaFile { name: ENVELOPE.to_owned(), text }]
}

/// Whether a schema set refuses an event with this content.
pub(super) fn refuses(set: u32, content: u64) -> bool {
    refused(set).is_some_and(|every| content.is_multiple_of(every))
}

/// A set refuses events whose content is a multiple of this. The first set takes all.
fn refused(set: u32) -> Option<u64> {
    (set > 0).then(|| 2 + u64::from(set))
}
