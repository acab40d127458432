//! The ends of a job's tables: how many batches the client has declared for each.

/// Stands for an end that is not declared. It takes half the memory of an `Option`, and no table has so many batches.
const OPEN: u64 = u64::MAX;

/// The declared number of batches of each table.
#[derive(Clone, Default)]
pub(crate) struct Ends(Box<[u64]>);

impl Ends {
    /// The job has at least so many tables.
    pub(crate) fn expect(&mut self, tables: usize) {
        if tables > self.0.len() {
            let open = std::iter::repeat_n(OPEN, tables - self.0.len());
            self.0 = self.0.iter().copied().chain(open).collect();
        }
    }

    pub(crate) fn declare(&mut self, table: usize, batches: u64) {
        self.expect(table + 1);
        self.0[table] = batches.min(OPEN - 1);
    }

    /// Number of tables that are known.
    pub(crate) fn tables(&self) -> usize {
        self.0.len()
    }

    /// The end of a table, if it is declared.
    pub(crate) fn of(&self, table: usize) -> Option<u64> {
        self.0.get(table).copied().filter(|end| *end != OPEN)
    }

    /// The same for all tables, in order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = Option<u64>> + '_ {
        (0..self.tables()).map(|table| self.of(table))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ends_and_the_number_of_tables_may_come_in_any_order() {
        let mut ends = Ends::default();
        ends.declare(1, 0);
        ends.expect(3);
        ends.expect(1);
        assert_eq!(ends.iter().collect::<Vec<_>>(), [None, Some(0), None]);
        assert_eq!(ends.of(3), None);
        ends.declare(0, u64::MAX);
        assert!(ends.of(0).is_some(), "a peer may send any number");
    }
}
