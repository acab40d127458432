//! PostgreSQL's patterns for times, such as `DD Mon YYYY HH24:MI`, in English.

mod found;
mod layout;
mod read;
mod write;

use cortado_types::{Type, instant};

pub(crate) use self::layout::Layout;
use self::write::TimeFields;
use super::picture::Latest;
use crate::arena::{Built, StringArena};
use crate::arguments::Arguments;
use crate::kernels::rowwise::value;

/// The arguments are a timestamp, a pattern, and the zone in which an instant is shown.
pub(crate) fn to_text<'a>(args: &Arguments<'a>, arena: &mut StringArena<'a>) -> Built {
    let layouts = Latest::new(Layout::parse);
    args.rowwise(usize::MAX, arena, &|row| {
        let (day, nanos) = instant::parts(row.narrow(0));
        let parts = match args.types[0] {
            Type::Timestamp => TimeFields::in_zone(day, nanos, row.zone(2)?),
            _ => TimeFields::local(day, nanos),
        };
        value(layouts.with(row.text(1), |layout| parts?.written(layout))?)
    })
}

/// The arguments are months, days, nanoseconds and a pattern.
pub(crate) fn span_to_text<'a>(args: &Arguments<'a>, arena: &mut StringArena<'a>) -> Built {
    let layouts = Latest::new(Layout::parse_for_spans);
    args.rowwise(usize::MAX, arena, &|row| {
        let parts = TimeFields::of_span(row.narrow(0), row.narrow(1), row.number(2));
        value(layouts.with(row.text(3), |layout| parts?.written(layout))?)
    })
}

/// Dates or instants. The arguments are a text, a pattern, and the zone of a text without an offset.
pub(crate) fn of_text<'a>(args: &Arguments<'a>, arena: &mut StringArena<'a>) -> Built {
    let layouts = Latest::new(Layout::parse_for_reading);
    args.rowwise(usize::MAX, arena, &|row| {
        let found = layouts.with(row.text(1), |layout| read::fields(layout, row.text(0)))?;
        let time = match args.gives {
            Type::Date => found.clock().and(found.day()),
            _ => found.instant(row.zone(2)?),
        };
        value(time?)
    })
}
