"""The plot of the gain against nodes."""

from collections.abc import Sequence
from itertools import cycle
from pathlib import Path


def gains(nodes: Sequence[int], lines: dict[str, list[float]], file: Path) -> None:
    """Draws a line for each kind of work."""
    # Only --scale installs it.
    from matplotlib import figure, rc_context

    picture = figure.Figure(figsize=(6.4, 3.8), layout="constrained")
    axes = picture.subplots()
    axes.plot(nodes, [count / nodes[0] for count in nodes], ":", color="gray", label="the limit")
    for (name, values), marker in zip(lines.items(), cycle("os^vDx+")):
        axes.plot(nodes, values, marker=marker, label=name)
    axes.set(xticks=nodes, xlabel="nodes", ylabel="gain in the busiest node's processor time")
    axes.set_ylim(bottom=0)
    axes.spines[["top", "right"]].set_visible(False)
    axes.legend(frameon=False)
    with rc_context({"svg.fonttype": "none", "svg.hashsalt": "cortado"}):
        picture.savefig(file, metadata=dict.fromkeys(["Creator", "Date", "Format", "Type"]))
