//! The functions of intervals.

use cortado_types::Type::{self, Decimal};
use cortado_types::interval::{DAY, Interval};

use crate::kernels::intervals;
use crate::kernels::rowwise::{or_null, value};
use crate::registry::entry::{Entry, bound, rowwise};
use crate::signature::Param::{self, Array, Item, Moment, Number, Of, Zone};
use crate::signature::{BOOL, INT, TEXT};

const SPAN: Param = Of(Type::Interval);
const TIME: Param = Of(Type::Time);

pub(super) static ENTRIES: &[Entry] = &[
    bound("age", |c, _, args| c.age(args)),
    rowwise(
        "make_interval",
        &[INT, INT, INT, INT, INT, INT, Of(Decimal(6))],
        SPAN,
        intervals::make,
    )
    .optional(7)
    .fallible(),
    rowwise("justify_hours", &[SPAN], SPAN, |r| value(r.interval(0)?.with_whole_days().encode()?))
        .fallible(),
    rowwise("justify_days", &[SPAN], SPAN, |r| value(r.interval(0)?.with_whole_months().encode()?))
        .fallible(),
    rowwise("justify_interval", &[SPAN], SPAN, |r| {
        let all = Interval { nanos: r.interval(0)?.length(), ..Interval::default() };
        value(all.with_whole_days().with_whole_months().encode()?)
    })
    .fallible(),
];

pub(super) static INTERNAL: &[Entry] = &[
    rowwise("interval_plus", &[SPAN, SPAN], SPAN, |r| {
        value(r.interval(0)?.plus(r.interval(1)?)?.encode()?)
    })
    .fallible(),
    rowwise("interval_negated", &[SPAN], SPAN, |r| value(r.interval(0)?.negated().encode()?))
        .fallible(),
    rowwise("interval_times", &[SPAN, Number], SPAN, |r| {
        value(r.interval(0)?.scaled(|part| part.times_approximately(r.numeric(1)?))?.encode()?)
    })
    .fallible(),
    rowwise("interval_divided", &[SPAN, Number], SPAN, |r| {
        value(r.interval(0)?.scaled(|part| part.divided(r.numeric(1)?))?.encode()?)
    })
    .fallible(),
    rowwise("interval_epoch", &[SPAN], Of(Decimal(9)), |r| value(intervals::epoch(r.interval(0)?))),
    rowwise("interval_part", &[SPAN, TEXT], INT, intervals::part).fallible(),
    rowwise("interval_trunc", &[SPAN, TEXT], SPAN, intervals::truncate).fallible(),
    rowwise("time_plus", &[TIME, SPAN], TIME, |r| {
        value((r.number(0) + r.interval(1)?.nanos).rem_euclid(DAY))
    }),
    rowwise("timestamp_plus", &[Zone, Moment, SPAN], Item, |r| {
        value(r.interval(2)?.after_in(r.narrow(1), &intervals::zone_of(r))?)
    })
    .fallible(),
    rowwise("timestamp_minus", &[Moment, Moment], SPAN, |r| {
        value(Interval::between(r.narrow(1), r.narrow(0)).encode()?)
    }),
    rowwise("timestamp_age", &[Moment, Moment], SPAN, |r| {
        value(Interval::age(r.narrow(1), r.narrow(0)).encode()?)
    }),
    rowwise("timestamp_series", &[Zone, Moment, Moment, SPAN], Array, intervals::series).fallible(),
    rowwise("overlaps", &[Item; 4], BOOL, |r| or_null(intervals::overlap(r))).nulls_from(0),
    // A sum adds each unit by itself.
    rowwise("interval_months", &[SPAN], INT, |r| value(r.interval(0)?.months)),
    rowwise("interval_days", &[SPAN], INT, |r| value(r.interval(0)?.days)),
    rowwise("interval_nanos", &[SPAN], Of(Decimal(0)), |r| value(r.interval(0)?.nanos)),
    rowwise("interval_of", &[Of(Decimal(0)); 3], SPAN, |r| {
        value(Interval::new(r.number(0), r.number(1), r.number(2))?.encode()?)
    })
    .fallible(),
];
