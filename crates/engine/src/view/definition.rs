//! The stored form of a view: its query, its bound plan, and all that the query names.
//!
//! The bytes are the version, the length of the body in four bytes, and the body (postcard) as a block of LZ4. The version
//! is the number of the query's language. Version 1 has no plan, so its text is bound again in that language.

use bytes::Bytes;
use cortado_exec::chunk::EventChunk;
use cortado_exec::error::FinalError;
use cortado_expr::CompileError;
use cortado_logical::{StoredColumn, StoredTable, StreamTable};
use cortado_protocol::frame;
use cortado_sql::Catalog;
use cortado_types::{Field, Language, MAX_SCALE, Settings};
use serde::{Deserialize, Serialize};

use super::page::Encoded;

/// Most bytes of a body.
pub(super) const BODY_BYTES: usize = 16 << 20;

/// A view as it is stored: its query, its bound plan, and all that the query names.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Definition {
    pub(super) query: String,
    /// The stream's name in the query.
    pub(super) stream: String,
    /// All columns that the stream had.
    pub(super) columns: Vec<Field>,
    /// The column with the time of an event.
    pub(super) time: Option<String>,
    /// The joined tables, and behind them [their fingerprints](super::copies).
    pub(super) tables: Vec<Frozen>,
    /// The [bound plan](super::bound). From version 2 on, it follows the other fields.
    #[serde(skip)]
    pub(super) plan: Option<String>,
    /// Those of the query. Their compact form follows the plan, unless they are the default ones. Each flag is a byte.
    #[serde(skip)]
    pub(super) settings: Settings,
}

/// A stored table as it was when the view was created.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Frozen {
    pub(super) name: String,
    pub(super) columns: Vec<Field>,
    /// The columns that the view reads.
    pub(super) kept: Vec<Field>,
    /// Their values.
    pub(super) rows: Encoded,
}

/// Reads what follows a plan.
fn settings_in(bytes: &[u8]) -> Option<Settings> {
    if bytes.is_empty() {
        return Some(Settings::default());
    }
    let ((is_postgres, zone), flags) = frame::split_postcard(bytes).ok()?;
    let flags = flags.iter().map(|byte| (*byte <= 1).then_some(*byte == 1));
    Settings::of_compact(is_postgres, zone, &flags.collect::<Option<Vec<_>>>()?)
}

impl Definition {
    /// `None` if the body is too long.
    pub(super) fn encode(&self) -> Option<Bytes> {
        let body = match &self.plan {
            Some(plan) if self.settings.is_default() => frame::to_postcard(&(self, plan)),
            Some(plan) => {
                let (is_postgres, zone, flags) = self.settings.to_compact();
                let head = frame::to_postcard(&(self, plan, is_postgres, zone));
                head.into_iter().chain(flags.into_iter().map(u8::from)).collect()
            }
            None => frame::to_postcard(self),
        };
        (body.len() <= BODY_BYTES).then(|| {
            [&[self.language() as u8][..], &lz4_flex::block::compress_prepend_size(&body)]
                .concat()
                .into()
        })
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Self, CompileError> {
        let language = Self::language_of(bytes)?;
        let read = || {
            let (len, block) = bytes.get(1..)?.split_first_chunk()?;
            let body = lz4_flex::block::decompress(
                block,
                BODY_BYTES.min(u32::from_le_bytes(*len) as usize),
            )
            .ok()?;
            let definition = match language {
                Language::V1 => frame::from_postcard(&body).ok()?,
                Language::V2 => {
                    let ((rest, plan), tail) = frame::split_postcard(&body).ok()?;
                    Self { plan: Some(plan), settings: settings_in(tail)?, ..rest }
                }
            };
            Some(definition).filter(Self::has_known_types)
        };
        read().ok_or_else(|| "the view's definition is damaged".into())
    }

    pub(super) fn language_of(bytes: &[u8]) -> Result<Language, CompileError> {
        let version = bytes.first().map_or(1, |version| u32::from(*version));
        Language::numbered(version).ok_or_else(|| format!("the view's definition has version {version}, which this release can't read: use one release for all").into())
    }

    pub(super) fn language(&self) -> Language {
        if self.plan.is_some() { Language::V2 } else { Language::V1 }
    }

    fn has_known_types(&self) -> bool {
        let mut columns =
            self.columns.iter().chain(self.tables.iter().flat_map(|table| &table.columns));
        columns.all(|column| column.ty.shown_scale() <= Some(MAX_SCALE))
    }

    /// What its query can name.
    pub(super) fn catalog(&self) -> Catalog {
        let stream = StreamTable::unplaced(&self.stream, self.columns.clone(), self.time.clone());
        let stored = |Frozen { name, columns, .. }: &Frozen| {
            let column = |Field { name, ty }| StoredColumn::new(name, ty);
            let columns = columns.iter().cloned().map(column).collect();
            (name.clone(), StoredTable { name: name.clone(), columns, ..StoredTable::default() })
        };
        Catalog {
            streams: [(self.stream.clone(), stream)].into(),
            stored: self.tables.iter().map(stored).collect(),
            language: self.language(),
            settings: self.settings.clone(),
            ..Catalog::default()
        }
    }

    /// The rows of the table with this name.
    pub(super) fn rows_of(&self, name: &str) -> Result<EventChunk, FinalError> {
        let table =
            self.tables.iter().find(|table| table.name == name).ok_or(FinalError::Damaged)?;
        table.rows.decode(&table.kept)
    }
}
