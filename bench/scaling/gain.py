"""The table of the gain from more nodes: the busiest node's processor time among few, divided by that among many.

This is a bound on the gain from separate machines, which also wait for disks, the network and each other.
"""

import sys
from collections.abc import Sequence
from statistics import mean

import plot
from tables import print_table

from .workloads import TITLES, Run, Workloads


def run_once(workloads: Workloads, measure: str, nodes: int) -> Run:
    """Also shows each node's time on stderr, the busiest first."""
    run: Run = getattr(workloads, measure)(nodes)
    times = (
        f"{name}{' (coordinator)' if name == run.coordinator else ''} {seconds:.3f}"
        for name, seconds in sorted(run.seconds.items(), key=lambda node: -node[1])
    )
    print(f"{measure} on {nodes} nodes, s: {', '.join(times)}", file=sys.stderr)
    return run


def report(workloads: Workloads, measures: Sequence[str], nodes: Sequence[int], placements: int) -> None:
    """Prints the means over the placements, and draws the plot. The cluster sizes run in turns."""
    few, many, gains = nodes[0], nodes[-1], {}
    columns = [f"busiest of {count}, s" for count in nodes]
    print_table("work", *columns, "gain", f"all {few}, s", f"all {many}, s", f"all {many} ÷ all {few}")
    for measure in measures:
        turns = [[run_once(workloads, measure, count) for count in nodes] for _ in range(placements)]
        sides = list(zip(*turns, strict=True))
        busiest = [mean(max(run.seconds.values()) for run in side) for side in sides]
        together = [mean(sum(run.seconds.values()) for run in side) for side in sides]
        title = TITLES[measure]
        gains[title] = [busiest[0] / seconds for seconds in busiest]
        figures = [*busiest, gains[title][-1], together[0], together[-1], together[-1] / together[0]]
        print(f"| {title} | {' | '.join(f'{figure:.2f}' for figure in figures)} |", flush=True)
    file = workloads.folder / "scale.svg"
    plot.gains(nodes, gains, file)
    print(f"\nThe plot of the gain against nodes is {file}.\n")
