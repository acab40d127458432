//! A cluster that grew from one node under release 0.3.0 has one copy of its data.

use tests::cluster::Released;

use super::answers::also_after_a_restart;
use super::sql::{assert_answers, csv};

pub(super) fn its_rows_stay_and_writes_go_on(cluster: &Released) {
    cluster.start_all();
    assert_answers(cluster, "stored");
    let before = csv(cluster, "SELECT calls + 1 AS calls, tokens + 7 AS tokens FROM total");
    csv(cluster, "INSERT INTO usage VALUES ('new', '2025-12-01', 7)");
    csv(cluster, "UPDATE invoices SET cents = cents + 1");
    also_after_a_restart(cluster, || {
        assert_eq!(csv(cluster, "FROM total"), before);
        assert_eq!(csv(cluster, "SELECT sum(cents) AS cents FROM invoices"), "cents\n391\n");
    });
}
