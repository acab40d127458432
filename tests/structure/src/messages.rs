//! Checks that the hostile tests have a sample of every message.

use std::path::Path;

use anyhow::{Context, Result};
use syn::Item;

/// File and type of the messages.
const MESSAGES: [(&str, &str); 4] = [
    ("crates/protocol/src/peer.rs", "PeerMessage"),
    ("crates/protocol/src/client.rs", "ClientRequest"),
    ("crates/protocol/src/stream.rs", "StreamRequest"),
    ("crates/protocol/src/job.rs", "JobEntry"),
];
const SAMPLES: &str = "tests/hostile/src/sample.rs";

/// Lists the missing samples.
pub(crate) fn wrong(root: &Path) -> Result<Vec<String>> {
    let read = |path: &str| std::fs::read_to_string(root.join(path)).context(path.to_owned());
    let mut samples = read(SAMPLES)?;
    for module in ["tables", "changes", "transactions"] {
        samples += &read(&format!("tests/hostile/src/sample/{module}.rs"))?;
    }
    let mut wrong = Vec::new();
    for (path, name) in MESSAGES {
        for variant in variants(&read(path)?, name)? {
            if !has_word(&samples, &format!("{name}::{variant}")) {
                wrong.push(format!("{name}::{variant} has no sample in {SAMPLES}"));
            }
        }
    }
    Ok(wrong)
}

/// The names of a type's variants.
fn variants(text: &str, name: &str) -> Result<Vec<String>> {
    let items = syn::parse_file(text)?.items;
    let found = items.into_iter().find_map(|item| match item {
        Item::Enum(item) if item.ident == name => Some(item),
        _ => None,
    });
    let found = found.with_context(|| format!("there is no {name}"))?;
    Ok(found.variants.iter().map(|variant| variant.ident.to_string()).collect())
}

/// Whether a text has this name as a whole word, not only as the beginning of a longer one.
fn has_word(text: &str, name: &str) -> bool {
    let after = |(at, _): (usize, &str)| text[at + name.len()..].chars().next();
    text.match_indices(name).any(|found| after(found).is_none_or(|next| !next.is_alphanumeric()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_found_by_its_own_name_only() {
        assert!(!has_word("PeerMessage::Stored {", "PeerMessage::Store"));
        assert!(has_word("(PeerMessage::Store, x)", "PeerMessage::Store"));
        assert_eq!(variants("enum A { B, C(u8) }", "A").unwrap(), ["B", "C"]);
    }
}
