"""The plot of speed against hosts."""

from collections.abc import Sequence
from pathlib import Path


def speedups(hosts: Sequence[int], speeds: dict[str, list[float]], file: Path) -> None:
    """Draws a line for each kind of work, relative to its speed on the fewest hosts."""
    # Only --scale installs it.
    from matplotlib import figure, rc_context

    picture = figure.Figure(figsize=(6.4, 3.8), layout="constrained")
    axes = picture.subplots()
    axes.plot(hosts, [count / hosts[0] for count in hosts], ":", color="gray", label="the limit")
    for (name, values), marker in zip(speeds.items(), "os^", strict=False):
        axes.plot(hosts, [value / values[0] for value in values], marker=marker, label=name)
    axes.set(xticks=hosts, xlabel="hosts, each with 5 % of a core", ylabel=f"speed relative to {hosts[0]} hosts")
    axes.set_ylim(bottom=0)
    axes.spines[["top", "right"]].set_visible(False)
    axes.legend(frameon=False)
    with rc_context({"svg.fonttype": "none", "svg.hashsalt": "cortado"}):
        picture.savefig(file, metadata=dict.fromkeys(["Creator", "Date", "Format", "Type"]))
