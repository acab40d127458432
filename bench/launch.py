"""What a benchmark needs when scripts/bench.sh starts it."""

import argparse
import signal
import sys
from pathlib import Path


def parser_of(flag: str) -> argparse.ArgumentParser:
    """Takes the folders that the script passes, and the flag that has chosen the benchmark."""
    parser = argparse.ArgumentParser(prog=f"scripts/bench.sh {flag}")
    for hidden in ["--bin", "--work"]:
        parser.add_argument(hidden, required=True, type=lambda path: Path(path).resolve(), help=argparse.SUPPRESS)
    parser.add_argument(flag, action="store_true", help=argparse.SUPPRESS)
    return parser


def unwind_on_sigterm() -> None:
    """Lets the `with` blocks stop their clusters and servers."""
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
