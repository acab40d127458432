"""The guide to the drivers runs, and prints what it shows."""

import os
import re
import subprocess
import sys
from pathlib import Path

PAGE = Path(__file__).parents[2] / "docs/guides/drivers.md"


def blocks(language: str) -> str:
    return "".join(re.findall(rf"(?s)```{language}\n(.*?)```", PAGE.read_text()))


def test_the_guide(tmp_path: Path) -> None:
    command = ["bash", "-euo", "pipefail", "-c", f"trap 'cortado local down || true' EXIT\n{blocks('sh')}"]
    env = os.environ | {"PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}
    printed = subprocess.run(command, cwd=tmp_path, env=env, stdout=subprocess.PIPE, text=True, check=True).stdout
    shown = blocks("text").splitlines()
    assert shown and [line for line in printed.splitlines() if line in shown] == shown
