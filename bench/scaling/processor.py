"""The processor time that each node of a local cluster spends on some work."""

import time
from collections.abc import Callable

from cluster import Cluster
from meter.nodes import PATIENCE_SECONDS
from meter.usage import check

# A quiet node uses less than this share of a core.
QUIET_SHARE = 0.05
# More than a stream waits before it compacts its last batches.
QUIET_SECONDS = 3


def cpu_seconds(pid: int) -> float:
    """The time of all threads, also of those that have ended. Clock ticks are too coarse for an idle node."""
    # Linux's result of clock_getcpuclockid(3), which Python lacks.
    return time.clock_gettime(~pid << 3 | 2)


class Stopwatch:
    """Starts when it is made."""

    def __init__(self, pids: list[int]) -> None:
        self.began = time.monotonic()
        self.before = {pid: cpu_seconds(pid) for pid in pids}

    def elapsed(self) -> float:
        return time.monotonic() - self.began

    def shares(self) -> list[float]:
        """The share of a core that each process has used."""
        return [(cpu_seconds(pid) - before) / self.elapsed() for pid, before in self.before.items()]


def await_quiet(cluster: Cluster) -> list[float]:
    """Returns each node's share of a core while all were quiet. Sends no request, which would be work."""
    pids, deadline = cluster.pids(), time.monotonic() + PATIENCE_SECONDS
    quiet = Stopwatch(pids)
    while quiet.elapsed() < QUIET_SECONDS:
        if time.monotonic() > deadline:
            raise SystemExit(f"the nodes are still busy after {PATIENCE_SECONDS} s")
        second = Stopwatch(pids)
        time.sleep(1)
        if max(second.shares()) >= QUIET_SHARE:
            quiet = Stopwatch(pids)
    return quiet.shares()


def spent_on(cluster: Cluster, work: Callable[[], object]) -> dict[str, float]:
    """Each node's seconds from the start of the work until all nodes are quiet, less its idle use."""
    names, pids = [folder.name for folder in sorted(cluster.folder.glob("node-*/"))], cluster.pids()
    before = await_quiet(cluster)
    watch = Stopwatch(pids)
    work()
    # Either quiet period may hold the end of some work, so the lower use counts as idle.
    idle = map(min, before, await_quiet(cluster))
    check("the processes of the nodes", cluster.pids(), pids)
    shares = zip(names, watch.shares(), idle, strict=True)
    return {name: (share - idle_share) * watch.elapsed() for name, share, idle_share in shares}
