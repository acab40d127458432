//! Decides whether this process or the nodes compute the stages of a plan.
//!
//! The process tries a plan that reads at most 4 MiB of the cluster's tables, and fetches these once. If the plan is not done
//! after 64 chunks and 50 ms, the process keeps it only if the nodes would first have to be sent rows. It then waits for a
//! turn, and gives up after 5 s. The rows of a `COPY` stay in their session until then, packed like those of a temporary table.

/// Most bytes of tables that a plan reads in this process, unless no node can take it.
pub(super) const TABLE_BYTES: u64 = 4 << 20;
/// Most bytes of views that it reads without a turn.
const BRIEF_VIEW_BYTES: u64 = 256 << 10;
/// Most bytes of views and temporary tables that it reads in a turn. Sending rows to the nodes costs more than most queries.
const TURN_BYTES: u64 = 512 << 20;
/// Most bytes of a plan over system relations that the nodes get.
const PLAN_BYTES: usize = 512 << 10;

/// What is known of a plan before any block is fetched.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Facts {
    /// Whether it reads what only the nodes can: files, events, or views at their hosts. Or its caller will not wait for it.
    pub(super) needs_nodes: bool,
    /// Whether it reads rows that this process has: pages of views, or temporary tables.
    pub(super) has_rows: bool,
    /// Whether it writes, or reads what its transaction has written.
    pub(super) has_changes: bool,
    pub(super) view_bytes: u64,
    /// Bytes of the temporary tables, and of the rows of a `COPY`.
    pub(super) private_bytes: u64,
    /// Bytes of its text if it reads system relations, whose rows are in that text.
    pub(super) system_plan_bytes: usize,
    /// Whether its caller may only read, and so can't send rows to the nodes.
    pub(super) is_reader: bool,
    /// Whether the nodes' measurements are asked for.
    pub(super) is_profiled: bool,
}

/// Where a plan is computed first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Place {
    Nodes,
    /// This process tries it at once if it `is_brief`, and then in a `turn`. What is left goes to the nodes.
    Here {
        is_brief: bool,
        turn: Turn,
    },
}

/// What this process does with a plan that is not done at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Turn {
    /// It leaves the plan to the nodes.
    None,
    /// It computes for a while, if the tables are small.
    Limited,
    /// It computes to the end, since no node can take the plan.
    Unlimited,
}

pub(super) fn place(facts: &Facts) -> Place {
    if facts.needs_nodes {
        return Place::Nodes;
    }
    let is_brief = facts.view_bytes <= BRIEF_VIEW_BYTES
        && facts.private_bytes <= TABLE_BYTES
        && !facts.is_profiled;
    let turn = if !facts.has_rows && !facts.has_changes {
        Turn::None
    } else if facts.has_rows && facts.is_reader || facts.system_plan_bytes > PLAN_BYTES {
        Turn::Unlimited
    } else if facts.view_bytes + facts.private_bytes <= TURN_BYTES {
        Turn::Limited
    } else {
        Turn::None
    };
    Place::Here { is_brief, turn }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plan_stays_here_as_long_as_sending_its_rows_would_cost_more() {
        let here = |is_brief, turn| Place::Here { is_brief, turn };
        let tables = Facts::default();
        let view = |view_bytes| Facts { has_rows: true, view_bytes, ..tables };
        let write = Facts { has_changes: true, ..tables };
        for (facts, expected) in [
            (Facts { needs_nodes: true, ..view(1) }, Place::Nodes),
            (tables, here(true, Turn::None)),
            (Facts { is_reader: true, ..tables }, here(true, Turn::None)),
            (Facts { is_profiled: true, ..tables }, here(false, Turn::None)),
            (write, here(true, Turn::Limited)),
            (Facts { system_plan_bytes: PLAN_BYTES + 1, ..write }, here(true, Turn::Unlimited)),
            (view(BRIEF_VIEW_BYTES), here(true, Turn::Limited)),
            (view(BRIEF_VIEW_BYTES + 1), here(false, Turn::Limited)),
            (Facts { private_bytes: TABLE_BYTES + 1, ..view(0) }, here(false, Turn::Limited)),
            (Facts { private_bytes: 1, ..view(TURN_BYTES) }, here(false, Turn::None)),
            (Facts { is_reader: true, ..view(TURN_BYTES + 1) }, here(false, Turn::Unlimited)),
        ] {
            assert_eq!(place(&facts), expected, "{facts:?}");
        }
    }
}
