//! The views of a simulated stream.

use crate::stream::feed::key_of;

/// The keys in the table that views join.
pub(super) const JOINED: [&str; 3] = ["k0", "k2", "k7"];

/// What a view groups by, beside its window.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Grouping {
    Nothing,
    /// The key of the events.
    Key,
    /// Their content. Most groups have one event then, and lose it if that is displaced.
    Content,
}

/// When a view exists.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Life {
    Always,
    AddedLater,
    Dropped,
}

/// A view. All views have the same aggregates.
#[derive(Clone, Copy)]
pub(super) struct Definition {
    pub(super) name: &'static str,
    /// The length of its windows.
    pub(super) window_ms: Option<i64>,
    /// The time between two windows, if they overlap.
    slide_ms: Option<i64>,
    pub(super) grouping: Grouping,
    /// Whether its filter divides by zero for some events, and rejects others.
    pub(super) fails: bool,
    /// Whether it joins a table that has only some of the keys.
    pub(super) joins: bool,
    /// The number of events that a row needs.
    pub(super) threshold: usize,
    pub(super) retention_ms: Option<i64>,
    pub(super) has_webhook: bool,
    pub(super) life: Life,
}

/// A retention that stands for the stream's, since it is shorter. Any other one outlasts a run.
pub(super) const AS_THE_STREAM_MS: i64 = 1;

/// A view by second and key. It is also the query over the stream itself.
pub(super) const SECONDS: Definition = Definition {
    name: "seconds",
    window_ms: Some(1_000),
    slide_ms: None,
    grouping: Grouping::Key,
    fails: false,
    joins: false,
    threshold: 1,
    retention_ms: Some(AS_THE_STREAM_MS),
    has_webhook: false,
    life: Life::Always,
};

/// A run has some of these.
pub(super) const ALL: [Definition; 11] = [
    SECONDS,
    Definition { name: "wide", window_ms: Some(5_000), retention_ms: None, ..SECONDS },
    Definition { name: "sliding", window_ms: Some(4_500), slide_ms: Some(1_500), ..SECONDS },
    Definition { name: "totals", window_ms: None, ..SECONDS },
    Definition { name: "sparse", window_ms: Some(2_000), grouping: Grouping::Content, ..SECONDS },
    Definition { name: "failing", fails: true, window_ms: Some(500), ..SECONDS },
    Definition { name: "added", window_ms: Some(2_000), life: Life::AddedLater, ..SECONDS },
    Definition {
        name: "added_total",
        window_ms: None,
        grouping: Grouping::Nothing,
        life: Life::AddedLater,
        ..SECONDS
    },
    Definition { name: "dropped", life: Life::Dropped, ..SECONDS },
    Definition { name: "archive", retention_ms: Some(400 * 86_400_000), ..SECONDS },
    Definition { name: "hooked", grouping: Grouping::Nothing, has_webhook: true, ..SECONDS },
];

impl Definition {
    /// Its query.
    pub(super) fn sql(&self) -> String {
        let interval = |ms: i64| format!("INTERVAL '{ms} milliseconds'");
        let (window, from) = match (self.window_ms.map(interval), self.slide_ms.map(interval)) {
            (None, _) => (String::new(), "sim".to_owned()),
            (Some(length), None) => (
                format!("date_bin({length}, ts, TIMESTAMP '1970-01-01 00:00:00') AS since, "),
                "sim".to_owned(),
            ),
            (Some(length), Some(slide)) => {
                ("window_start AS since, ".to_owned(), format!("hop(sim, ts, {slide}, {length})"))
            }
        };
        let group = match self.grouping {
            Grouping::Nothing => "",
            Grouping::Key => "who, ",
            Grouping::Content => "n AS who, ",
        };
        let filter = if self.fails { "WHERE 12 % (n % 7) = 0" } else { "" };
        let join = if self.joins { "JOIN plans ON who = customer" } else { "" };
        let having = if self.threshold > 1 {
            format!("HAVING count(*) >= {}", self.threshold)
        } else {
            String::new()
        };
        format!(
            "SELECT {window}{group}count(*) AS events, sum(n * 1000000000000.000001) AS price, \
             count(DISTINCT n % 5) AS kinds, arg_max(n, ts) AS newest FROM {from} {join} {filter} GROUP BY ALL {having}"
        )
    }

    /// The same without `HAVING`.
    pub(super) const fn without_threshold(self) -> Self {
        Self { threshold: 1, ..self }
    }

    /// The starts of the windows that hold a time.
    pub(super) fn windows_of(&self, at_ms: i64) -> Vec<Option<i64>> {
        let Some(length) = self.window_ms else { return vec![None] };
        let slide = self.slide_ms.unwrap_or(length);
        (0..length / slide).map(|back| Some((at_ms.div_euclid(slide) - back) * slide)).collect()
    }

    /// Whether an event with this content passes its filter; `None` if the filter fails.
    pub(super) fn accepts(&self, content: u64) -> Option<bool> {
        if self.joins {
            Some(JOINED.contains(&&*key_of(content)))
        } else if self.fails {
            12_u64.checked_rem(content % 7).map(|rest| rest == 0)
        } else {
            Some(true)
        }
    }
}
