//! PostgreSQL's patterns for numbers, such as `FM9,990.00`, in the locale C.

mod layout;
mod read;
mod write;

use cortado_types::Type;

pub(crate) use self::layout::Layout;
use super::picture::Latest;
use crate::arena::{Built, StringArena};
use crate::arguments::Arguments;
use crate::kernels::rowwise::value;

/// The arguments are any number and a pattern.
pub(crate) fn to_text<'a>(args: &Arguments<'a>, arena: &mut StringArena<'a>) -> Built {
    let layouts = Latest::new(Layout::parse);
    args.rowwise(usize::MAX, arena, &|row| {
        let text = layouts.with(row.text(1), |layout| match args.types[0] {
            Type::Float => Some(write::float(layout, row.float(0))),
            _ => write::exact(layout, row.numeric(0)?),
        });
        value(text?)
    })
}

/// The arguments are a text and a pattern.
pub(crate) fn of_text<'a>(args: &Arguments<'a>, arena: &mut StringArena<'a>) -> Built {
    let layouts = Latest::new(Layout::parse_for_reading);
    args.rowwise(usize::MAX, arena, &|row| {
        value(layouts.with(row.text(1), |layout| read::number(layout, row.text(0)))?)
    })
}
