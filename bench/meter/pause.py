"""How long queries pause when a node is killed."""

import time
from itertools import cycle

from .nodes import Meter
from .usage import Rows, check

# The loss is noticed, and the node's roles move, well within this time.
WATCH_SECONDS = 10


def pause_millis(meter: Meter, victim: str, sums: Rows) -> float:
    """The slowest look-up after a kill, of one customer after another. Starts the node again."""
    meter.address = next(address for node, address in meter.addresses().items() if node != victim)
    meter.settle()
    meter.cluster.local("kill", victim)
    longest, customers, end = 0.0, cycle(sums), time.monotonic() + WATCH_SECONDS
    while (began := time.monotonic()) < end:
        subject, *expected = next(customers)
        check(f"the month of {subject} without {victim}", meter.month("hourly", subject), [expected])
        longest = max(longest, time.monotonic() - began)
    meter.cluster.up()
    time.sleep(WATCH_SECONDS)  # until it has its roles again
    return 1000 * longest
