//! Sends columns and rows.

use cortado_engine::Type;
use cortado_engine::postgres::numeric_modifier;
use cortado_engine::sql::Statement;
use cortado_session::RowsReader;
use pgwire::messages::data::{
    FieldDescription, MESSAGE_TYPE_BYTE_DATA_ROW, NoData, RowDescription,
};
use pgwire::messages::extendedquery::PortalSuspended;
use pgwire::messages::response::CommandComplete;

use super::{Connection, Digits, tags};
use crate::failure::{Failure, terminable};
use crate::values::{Codec, carrier};
use crate::wire::PIECE_BYTES;

const ZERO_BYTE: &str = "a text has a zero byte, at which some clients would cut it, so it is shown as \u{2400}; results in binary, \
                         COPY and HTTP have the byte itself";

impl Connection {
    /// Columns without a codec are announced as texts.
    pub(super) fn describe_rows(
        &mut self,
        columns: &[(String, Type)],
        digits: &Digits,
        codecs: &[Codec],
    ) -> Result<(), Failure> {
        if columns.is_empty() {
            return self.wire.send(&NoData::new());
        }
        let field = |(at, (name, ty)): (usize, &(String, Type))| {
            let ((_, size, id), is_binary) =
                (carrier(*ty), codecs.get(at).is_some_and(|codec| codec.is_binary));
            let modifier = match (ty, digits.get(&at)) {
                (Type::Decimal(scale), Some(digits)) => numeric_modifier(*digits, *scale),
                _ => -1,
            };
            FieldDescription::new(terminable(name), 0, 0, id, size, modifier, is_binary.into())
        };
        self.wire.send(&RowDescription::new(columns.iter().enumerate().map(field).collect()))
    }

    /// Sends at most so many rows, and says whether they were the last ones.
    pub(super) async fn send_rows(
        &mut self,
        statement: &Statement,
        rows: &mut RowsReader,
        codecs: &[Codec],
        most: u64,
    ) -> Result<(), Failure> {
        let (zone, mut bytes) = (self.session.variables().zone(), Vec::new());
        // A change outside of a transaction is committed before its rows are sent.
        let may_cancel = !statement.is_change() || self.session.is_in_transaction();
        let (mut has_warned, is_iso) = (false, self.has_iso_intervals());
        for sent in 0..most {
            let Some(row) = rows.next_row()? else {
                return self.wire.send(&CommandComplete::new(tags::with_rows(statement, sent)));
            };
            bytes.clear();
            bytes.extend((codecs.len() as i16).to_be_bytes());
            for (at, codec) in codecs.iter().enumerate() {
                let start = bytes.len();
                codec.with_iso_intervals(is_iso).write_field(row.value(at), &zone, &mut bytes)?;
                if codec.shows_zeros(start, &mut bytes) && !std::mem::replace(&mut has_warned, true)
                {
                    self.notice(true, ZERO_BYTE)?;
                }
            }
            self.wire.send_row(MESSAGE_TYPE_BYTE_DATA_ROW, &bytes)?;
            self.flush_if_full(may_cancel).await?;
        }
        self.wire.send(&PortalSuspended::new())
    }

    pub(super) fn has_iso_intervals(&self) -> bool {
        self.session.variables().get("IntervalStyle") == "iso_8601"
    }

    pub(super) async fn flush_if_full(&mut self, may_cancel: bool) -> Result<(), Failure> {
        if self.wire.is_full() {
            self.host.make_room(PIECE_BYTES).await?;
            self.wire.flush().await?;
            if may_cancel {
                self.cancellation.check()?;
            }
        }
        Ok(())
    }
}
