"""A row of a table of results, and the turns that measure its sides."""

from collections.abc import Callable
from statistics import median
from typing import NamedTuple


class Figure(NamedTuple):
    what: str
    value: float
    baseline: float | None = None

    def __str__(self) -> str:
        def spell(value: float) -> str:
            return f"{value:,.0f}" if abs(value) >= 100 else f"{value:.1f}"

        compared = f"{spell(self.baseline)} | {self.value / self.baseline:.2f}" if self.baseline else "|"
        return f"| {self.what} | {spell(self.value)} | {compared} |"


def in_turns(runs: int, *sides: Callable[[], float]) -> list[float]:
    """The median of each side."""
    turns = [[side() for side in sides] for _ in range(runs)]
    return [median(own) for own in zip(*turns, strict=True)]
