//! The ids of transient queries: those that upload nothing. Such a query is submitted like a job, but only its coordinator
//! knows it, and only in memory. If that node is lost, the session submits the query again under a new id.

use crate::part::{PartId, PartKind};
use crate::{Edge, EntryKey, JobId};

/// The bit by which the id of a query differs from that of a [`PartKind::Writer`].
const QUERY: u128 = 1 << 96;

impl JobId {
    /// The id of a transient query that begins at this time, in milliseconds since the Unix epoch. One that `keeps` leaves a
    /// [kept result](crate::kept).
    ///
    /// ```
    /// use cortado_protocol::JobId;
    ///
    /// let id = JobId::query(18, true, 7);
    /// assert_eq!(id.to_string(), "fffffffa-0000-8000-0012-800000000007");
    /// assert!(id.is_query() && id.keeps_result() && id.part_kind().is_none());
    /// assert_eq!(id.began_ms(), Some(18));
    /// ```
    #[must_use]
    pub fn query(began_ms: u64, keeps: bool, random: u64) -> Self {
        let fields = PartId { version: began_ms, kind: PartKind::Writer, creates: keeps, random };
        Self(fields.job().0 ^ QUERY)
    }

    fn as_query(self) -> Option<PartId> {
        PartId::of(Self(self.0 ^ QUERY)).filter(|id| id.kind == PartKind::Writer)
    }

    /// Whether it is the id of a transient query.
    #[must_use]
    pub fn is_query(self) -> bool {
        self.as_query().is_some()
    }

    /// Whether it is the id of a transient query that leaves a kept result.
    #[must_use]
    pub fn keeps_result(self) -> bool {
        self.as_query().is_some_and(|id| id.creates)
    }

    /// Whether it is the id of a transient query whose result only its session fetches.
    #[must_use]
    pub fn keeps_nothing(self) -> bool {
        self.as_query().is_some_and(|id| !id.creates)
    }

    /// When the id was made, in milliseconds since the Unix epoch, if it says so.
    #[must_use]
    pub fn began_ms(self) -> Option<u64> {
        self.as_query().map(|id| id.version).or(self.is_v7().then_some((self.0 >> 80) as u64))
    }
}

impl EntryKey {
    /// Whether the entry belongs to the log of a transient query, which no disk has.
    #[must_use]
    pub fn is_transient(self) -> bool {
        self.edge == Edge::JOB && self.job.is_query()
    }
}
