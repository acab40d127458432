"""What storage costs: disk, memory and time of what was written once. See scripts/bench.sh."""

import os
import re
import statistics
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cluster import Cluster, Watched, measured

MIB = 1 << 20
MEASURES = "finished trickle jobs empty_disk index start many_batches"


def resident(pid: int) -> int:
    """Bytes of memory of a process, without the pages of its program: the kernel drops those at any time."""
    return 1024 * counter(pid, "status", "RssAnon")


def counter(pid: int, file: str, name: str) -> int:
    """A number in a file of /proc."""
    return int(re.search(rf"^{name}:\s*(\d+)", Path(f"/proc/{pid}/{file}").read_text(), re.MULTILINE)[1])


def names(cluster: Cluster) -> list[str]:
    return [f"node-{number}" for number in range(1, cluster.nodes + 1)]


def held(cluster: Cluster) -> int:
    return sum(cluster.held(name) for name in names(cluster))


def segments(cluster: Cluster) -> int:
    """Files of the log of the node that has most."""
    return max(len(list((cluster.folder / name).rglob("segment-*"))) for name in names(cluster))


def settled(look, seconds: float = 10.0):
    """The smallest value within some seconds."""
    until = time.perf_counter() + seconds
    least = look()
    while time.perf_counter() < until:
        time.sleep(0.25)
        least = min(least, look())
    return least


def kib_each(sizes: list[float]) -> str:
    return f"{statistics.median(sizes) / 1024:.1f} KiB, {max(sizes) / 1024:.1f} KiB"


class Storage:
    def __init__(self, bench, fill_log: Path):
        self.bench, self.fill_log = bench, fill_log
        self.out = bench.work / "out-storage"
        self.small = bench.dataset("1").folder

    def run(self):
        print("| what | measured |")
        print("|---|---|")
        for measure in os.environ.get("BENCH_MEASURES", MEASURES).split():
            for what, value in getattr(self, measure)():
                print(f"| {what} | {value} |", flush=True)

    def finished(self):
        """Disk for a job that is done, beyond its result."""
        data = self.bench.dataset("300")
        with self.bench.cluster() as cluster:
            before = held(cluster)
            cluster.job(data.folder, self.out)
            peak = held(cluster)
            result = sum(file.stat().st_size for file in self.out.iterdir())
            after = settled(lambda: held(cluster))
            copies = 3 * result
            yield (f"disk of all nodes for a job of {data.bytes / MIB:.0f} MiB: at its end",
                   f"{(peak - before) / MIB:.1f} MiB")
            yield ("the same within 10 s, beyond three copies of the result",
                   f"{(after - before - copies) / MIB:.1f} MiB")

    def trickle(self):
        """Short jobs beside an upload that takes long."""
        large = self.bench.dataset("300")
        with self.bench.cluster() as cluster:
            arguments = ["run", "coffee", "--data", str(large.folder), "--upload-rate", "500000",
                         "--out", str(self.out)]
            trickle = Watched(cluster.command(*arguments), cluster.log)
            before = held(cluster)
            self.small_jobs(cluster, self.small, 1000)
            yield ("1,000 jobs of 1 MiB while an upload trickles: segments of the fullest node",
                   f"{settled(lambda: segments(cluster))}")
            yield ("the same: disk of the fullest node, with the results of these jobs",
                   f"{max(map(cluster.held, names(cluster))) / MIB:.1f} MiB")
            yield ("the same: disk of all nodes", f"{(held(cluster) - before) / MIB:.1f} MiB")
            trickle.process.kill()
            trickle.process.wait()

    def small_job(self, cluster: Cluster, data: Path | None = None, out: int = 0) -> float:
        """Seconds of a job, by default of 1 MiB."""
        command = cluster.command("run", "coffee", "--data", str(data or self.small), "--out", f"{self.out}-{out}")
        return Watched(command, cluster.log).wait()[0].seconds

    def small_jobs(self, cluster: Cluster, data: Path, count: int, clients: int = 2):
        def client(out):
            for _ in range(count // clients):
                self.small_job(cluster, data, out)

        with ThreadPoolExecutor(clients) as pool:
            list(pool.map(client, range(clients)))

    def empty_disk(self, jobs: int = 1000):
        """A node with an empty disk among unfinished jobs with 10 MB of deltas each. Takes 30 GB of disk."""
        with self.bench.cluster(5, "--reviver", "none") as cluster:
            cluster.local("down")
            for name in names(cluster):
                subprocess.run([self.fill_log, cluster.folder / name / "data", "--jobs", str(jobs), "--batches", "10",
                                "--bytes", "1000000", "--slots", "64", "--node", name,
                                "--members", ",".join(names(cluster))], check=True)
            cluster.local("up")
            time.sleep(10)  # the first offers
            wanted = cluster.held("node-3")
            usual = statistics.median(self.small_job(cluster) for _ in range(31))
            cluster.local("kill", "node-3")
            cluster.local("wipe-disk", "node-3")
            yield from self.refill(cluster, wanted, usual)

    def refill(self, cluster: Cluster, wanted: int, usual: float):
        """Starts node-3, and runs a small job every half second until it holds the wanted bytes."""
        sources = cluster.pids()

        def read():
            return [sum(counter(pid, "io", name) for pid in sources) for name in ["rchar", "read_bytes"]]

        before, began, beside = read(), time.perf_counter(), []
        cluster.local("start", "node-3")
        while (got := cluster.held("node-3")) < wanted and time.perf_counter() < began + 120:
            beside.append(self.small_job(cluster))
            time.sleep(max(0.0, 0.5 - beside[-1]))
        seconds = time.perf_counter() - began
        asked, of_device = ((now - old) / got for now, old in zip(read(), before))
        yield (f"a node with an empty disk gets {got / 1e9:.1f} of {wanted / 1e9:.1f} GB",
               f"{seconds:.1f} s, {got / seconds / 1e6:.0f} MB/s")
        yield ("the same: bytes that the others read, for each byte that it gets",
               f"{asked:.2f} ({of_device:.2f} from the device)")
        yield (f"the same: a small job, which took {1000 * usual:.0f} ms before (median, most)",
               f"{1000 * statistics.median(beside):.0f} ms, {1000 * max(beside):.0f} ms")
        yield ("the same: most memory of a node",
               f"{max(counter(pid, 'status', 'VmHWM') for pid in cluster.pids()) / 1024:.0f} MiB")

    def jobs(self):
        """10,000 jobs of 7 KiB that are done and kept.

        A node's memory grows with its jobs, and with buffers that it fills once. So the growth is measured twice:
        from the hundredth job on, and for the second half of the jobs.
        """
        tiny = self.bench.dataset("tiny").folder
        with self.bench.cluster() as cluster:
            pids, count, sizes = cluster.pids(), 0, {}
            # An owner may take four fifths of the places that the others leave.
            for shares in [[100], [4900], [3000, 1600, 320, 64, 12, 4]]:
                for share in shares:
                    self.small_jobs(cluster.as_client(f"owner-{count}"), tiny, share)
                    count += share
                if count > 100:
                    time.sleep(35)  # a sweep of the handoff, and the reclamation of an idle log
                sizes[count] = [resident(pid) for pid in pids]
            for first in [100, 5000]:
                each = [(now - old) / (count - first) for now, old in zip(sizes[count], sizes[first])]
                yield (f"growth of a node's memory for each job, from {first:,} to {count:,} jobs that are done "
                       "(median, most)", kib_each(each))
            cpu, began = cluster.cpu(), time.perf_counter()
            time.sleep(60)
            share = (cluster.cpu() - cpu) / (time.perf_counter() - began) / len(pids)
            yield ("the same: processor of an idle node", f"{100 * share:.2f} % of a core")
            listed = len(cluster.json("jobs"))
            text, as_json = (statistics.median(measured(command)[0].seconds for _ in range(5))
                             for command in [cluster.command("jobs"), cluster.command("jobs", "--json")])
            yield (f"the same: `cortado jobs` of {listed} (with `--json`)", f"{text:.2f} s ({as_json:.2f} s)")
            began = time.perf_counter()
            subprocess.run(cluster.command("drain", "node-5"), check=True, capture_output=True)
            while Path(f"/proc/{pids[-1]}/exe").exists():
                time.sleep(0.02)
            yield ("the same: a drain of one node", f"{time.perf_counter() - began:.2f} s")
            cluster.local("down")
            cluster.local("up")
            time.sleep(10)  # the first offers
            yield ("the same: all memory of a node after a new start, divided by the jobs (median, most)",
                   kib_each([resident(pid) / listed for pid in cluster.pids()]))

    def filled(self, batches: int, size: int):
        """Starts one node whose log was filled; returns seconds until it answers, and its memory."""
        with self.bench.cluster(1, "--reviver", "none", "--min-copies", "1", "--replicas", "1") as cluster:
            cluster.local("down")
            data = next(folder for folder in cluster.folder.rglob("*") if (folder / "state-owner").exists())
            subprocess.run([self.fill_log, data, "--batches", str(batches), "--bytes", str(size)],
                           check=True)
            bytes_ = cluster.held("node-1")
            # The first start reads the segment that was written last and ends it.
            times, log = [], cluster.folder / "node-1" / "node.log"
            for starts in range(1, 10):
                began = time.perf_counter()
                starting = Watched(cluster.local_command("up"), cluster.log)
                # A client that finds no node pauses for 0.3 s, and commands in a loop would slow the start down.
                while log.read_bytes().count(b'"message":"started"') == starts:
                    if time.perf_counter() > began + 60:
                        raise SystemExit(f"the node did not start; see {log}")
                    time.sleep(0.002)
                cluster.json("nodes")
                times.append(time.perf_counter() - began)
                starting.wait()
                memory = resident(cluster.pids()[0])
                cluster.local("down")
            return bytes_, statistics.median(times), memory

    def index(self):
        _, _, empty = self.filled(1, 100)
        bytes_, seconds, memory = self.filled(1_000_000, 100)
        yield ("memory of the index for 1,000,000 small batches",
               f"{(memory - empty) / MIB:.0f} MiB ({bytes_ / 1e9:.2f} GB of log)")
        yield ("the same: start", f"{seconds:.2f} s")

    def start(self):
        _, none, _ = self.filled(1, 100)
        for count in [16_000, 160_000]:
            bytes_, seconds, _ = self.filled(count, 64 << 10)
            yield (f"start with {bytes_ / 1e9:.1f} GB of log; without any: {none:.2f} s",
                   f"{seconds:.2f} s")

    def many_batches(self):
        """Jobs of about 2,000 and 200,000 batches of one row each, on three nodes."""
        with self.bench.cluster(3) as cluster:
            for name, runs in [("2k", 5), ("200k", 1)]:
                data = self.bench.dataset(name)
                command = cluster.command("run", "coffee", "--data", str(data.folder), "--out", str(self.out),
                                          "--batch-bytes", "1")
                seconds = statistics.median(measured(command, cluster.log)[0].seconds for _ in range(runs))
                batches = sum(table["batches"] for table in cluster.json("jobs")[-1]["tables"])
                yield (f"a job of {batches:,} batches, from the client's start to the result",
                       f"{seconds:.2f} s, {1e6 * seconds / data.rows:.0f} µs a row")
