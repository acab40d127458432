"""The tables of the coffee chain as other programs export them: the same rows in other files."""

import csv
import io
import subprocess
from pathlib import Path

MIB = 1 << 20


def quoted(lines: bytes) -> bytes:
    # No field has a line break, and only the stores have quotes.
    if b'"' in lines:
        text = io.StringIO()
        csv.writer(text, quoting=csv.QUOTE_ALL, lineterminator="\n").writerows(csv.reader(lines.decode().splitlines()))
        return text.getvalue().encode()
    rows = lines.replace(b",", b'","').split(b"\n")
    return b"\n".join(b'"' + row + b'"' if row else row for row in rows)


FORMATS = {
    "semicolons": lambda lines: lines.replace(b",", b";"),
    "tabs": lambda lines: lines.replace(b",", b"\t"),
    "all fields quoted": quoted,
    "gzip": None,
}


def convert(data: Path, to: Path, name: str):
    """Writes a dataset once more; keeps what is complete."""
    marker = to / ".complete"
    if marker.exists():
        return
    change = FORMATS[name]
    for file in data.rglob("*.csv"):
        copy = to / file.relative_to(data)
        copy.parent.mkdir(parents=True, exist_ok=True)
        if change is None:
            with copy.open("wb") as packed:
                subprocess.run(["gzip", "-c", file], check=True, stdout=packed)
            continue
        with file.open("rb") as lines, copy.open("wb") as changed:
            while piece := lines.read(MIB):
                piece += lines.readline()
                changed.write(change(piece))
    marker.touch()
