//! Who has changed a definition, a grant or a token. The catalog keeps these notes until a commit moves them into a table.

use serde::{Deserialize, Serialize};

/// Most bytes of each text of a note.
const TEXT_BYTES: usize = 1_000;

/// One change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Note {
    /// A random number.
    pub id: u64,
    /// The caller's name. The node that gets the note sets this and the time.
    pub author: String,
    /// In milliseconds since the Unix epoch.
    pub unix_ms: u64,
    /// The first words of the statement, such as `ALTER TABLE`.
    pub action: String,
    /// What has changed.
    pub object: String,
    /// The statement without its values.
    pub detail: String,
}

impl Note {
    /// The note with its author and its time, and with texts of a limited length.
    #[must_use]
    pub fn signed(&self, author: &str, unix_ms: u64) -> Self {
        let [action, object, detail] = [&self.action, &self.object, &self.detail].map(|text| {
            let start = &text[..text.floor_char_boundary(TEXT_BYTES)];
            if start.len() < text.len() { format!("{start} …") } else { text.clone() }
        });
        Self { id: self.id, author: author.to_owned(), unix_ms, action, object, detail }
    }

    /// About its encoded length.
    #[must_use]
    pub fn bytes(&self) -> usize {
        32 + self.author.len() + self.action.len() + self.object.len() + self.detail.len()
    }
}

/// Some of the notes that no table has yet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NotePage {
    /// Each with the version of the catalog that has added it, the oldest first. It is empty behind the last one.
    pub notes: Vec<(u64, Note)>,
    /// The version that has last moved notes into the table.
    pub moved_at: u64,
}
