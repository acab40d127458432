//! Compiles `at time zone`, which makes a local time of an instant, and an instant of a local time.

use cortado_types::time_format::TimeFormat;
use cortado_types::wire::Cell;
use cortado_types::{Choice, SqlState, Type};
use sqlparser::ast::{DataType, Expr, TimezoneInfo, TypedString};

use super::{Compiled, Compiler};
use crate::error::{CompileError, inapplicable};
use crate::function::Function;
use crate::program::{NodeId, Op};
use crate::remarks::Correction;

/// The zones that PostgreSQL takes for fixed offsets.
const AMBIGUOUS: [&str; 4] = ["CET", "EET", "MET", "WET"];

impl Compiler<'_> {
    pub(crate) fn in_zone(&mut self, written: &Expr, zone: &Expr) -> Compiled {
        self.newer("at time zone");
        let (time, zone) = if self.program.is_corrected() {
            let time = self.argument(written, Type::Timestamp)?;
            (time, self.zone(zone)?.unwrap_or_else(|| self.null(Type::Text)))
        } else {
            let Some(name) = self.known_zone(zone)? else { return Ok(self.null(Type::Timestamp)) };
            (self.argument(written, Type::Timestamp)?, self.text_literal(&name))
        };
        let time = if self.program.has(Choice::Functions) { self.as_timestamp(time) } else { time };
        let (function, ty) = match self.ty(time) {
            Type::LocalTimestamp if self.program.corrects(Correction::LocalTime) => {
                (Function::FromZone, Type::Timestamp)
            }
            Type::Timestamp if self.program.is_corrected() => {
                (Function::InZone, Type::LocalTimestamp)
            }
            Type::Timestamp => return self.in_zone_once(time, zone),
            ty => return inapplicable("at time zone", ty, "a timestamp"),
        };
        let warning = self.doubt(written, time, zone);
        self.program.remarks.warnings.extend(warning);
        Ok(self.call(function, ty, &[time, zone], true))
    }

    /// Compiles the name of a zone; `None` for a null.
    pub(super) fn zone(&mut self, expr: &Expr) -> Result<Option<NodeId>, CompileError> {
        if !self.program.is_corrected() {
            return Ok(self.known_zone(expr)?.map(|name| self.text_literal(&name)));
        }
        let node = self.text("time zone", expr)?;
        if let Some(Cell::Text(name)) = self.program.literal(node)
            && !self.program.remarks.parameters.contains_key(&node)
        {
            let name = String::from_utf8_lossy(name);
            TimeFormat::Iso.zone(&name)?;
            if self.program.has(Choice::StrictCasts)
                && AMBIGUOUS.iter().any(|own| own.eq_ignore_ascii_case(&name))
            {
                let message = format!(
                    "'{name}' is a zone with summer time, and also the name of its winter time; write a place, such as 'Europe/Berlin'"
                );
                return Err(CompileError::coded(SqlState::INVALID_ARGUMENT, message));
            }
        }
        Ok(Some(node))
    }

    fn known_zone(&mut self, expr: &Expr) -> Result<Option<String>, CompileError> {
        self.known_text(expr, "time zone")?
            .map(|name| TimeFormat::Iso.zone(&name).map(|_| name).map_err(Into::into))
            .transpose()
    }

    /// For the language without local times.
    fn in_zone_once(&mut self, time: NodeId, zone: NodeId) -> Compiled {
        if matches!(self.program.nodes[time].op, Op::Call(Function::InZone, _)) {
            return Err("'at time zone' takes a time in UTC, and this is a local one; say it once, and give \
                        the column a `zone` if its times are local"
                .into());
        }
        // It is not computed now, so that a second `at time zone` finds it.
        let op = Op::Call(Function::InZone, [time, zone].into());
        Ok(self.program.add(op, self.program.ty(time), true))
    }

    /// A warning, if PostgreSQL's `timestamp` would convert in the other direction.
    fn doubt(&self, written: &Expr, time: NodeId, zone: NodeId) -> Option<String> {
        let Some(Cell::Text(zone)) =
            self.program.literal(zone).filter(|_| !self.program.has(Choice::LocalTimestamp))
        else {
            return None;
        };
        let zone = String::from_utf8_lossy(zone);
        let is_utc = |name: &[u8]| name.eq_ignore_ascii_case(b"utc");
        if is_utc(zone.as_bytes()) {
            return None;
        }
        let source = self.source(time);
        if let Op::Call(Function::InZone, operands) = source
            && matches!(self.program.literal(operands[1]), Some(Cell::Text(name)) if is_utc(name))
        {
            return Some(format!(
                "{written} is a local time, which is now taken for one of '{zone}'; for what the clocks there show, \
                 leave out AT TIME ZONE 'UTC'"
            ));
        }
        let lacks_zone = matches!(
            source,
            Op::Number(_)
                | Op::Call(Function::Midnight | Function::Cast { .. } | Function::ReadTime, _)
        );
        let may_be_now = self.program.remarks.context.is_some()
            && matches!(source, Op::Number(_))
            && !matches!(written, Expr::TypedString(_) | Expr::Cast { .. } | Expr::Value(_));
        let own = self.program.remarks.settings.zone.as_deref().unwrap_or("UTC");
        let is_in_doubt =
            self.ty(time) == Type::Timestamp && lacks_zone && !may_be_now && !says_zone(written);
        is_in_doubt.then(|| {
            format!(
                "{written} is a time in {own}, and AT TIME ZONE gives what the clocks of '{zone}' \
                 show then; for the instant at which they show this time, cast it to timestamp \
                 without time zone (timestamptz ends this warning)"
            )
        })
    }

    /// What has made a timestamp, before it was moved, or passed on by a subquery.
    fn source(&self, mut time: NodeId) -> &Op {
        let computed = &self.program.remarks.times;
        loop {
            time = match &self.program.nodes[time].op {
                Op::Call(Function::Shift(_) | Function::Truncate(_), operands) => operands[0],
                Op::Column(column) if computed.contains_key(column) => computed[column],
                source => return source,
            };
        }
    }
}

/// Whether the expression says that it is an instant.
fn says_zone(expr: &Expr) -> bool {
    match expr {
        Expr::Nested(inner) | Expr::BinaryOp { left: inner, .. } => says_zone(inner),
        Expr::Cast { data_type, .. } | Expr::TypedString(TypedString { data_type, .. }) => {
            matches!(
                data_type,
                DataType::Timestamp(_, TimezoneInfo::Tz | TimezoneInfo::WithTimeZone)
            )
        }
        Expr::Function(call) => call.name.to_string().eq_ignore_ascii_case("to_timestamp"),
        other => matches!(other, Expr::AtTimeZone { .. }),
    }
}
