"""The programs of the connecting guide send their events to the streams that it makes."""

import re
import shlex
import subprocess
import sys
from pathlib import Path

PAGE = Path(__file__).parents[3] / "docs/guides/connecting.md"
TOTALS = """SELECT (SELECT sum(tokens) FROM calls), (SELECT sum(tokens) FROM completions),
                   (SELECT sum(gb) FROM storage), (SELECT sum(value) FROM metered)"""


def command(language, code):
    if language == "sh":
        return code
    assert len(code.splitlines()) <= 5, code
    program = shlex.join([sys.executable, "-B", "-c", f"import loopback\n{code}"])
    return f"PYTHONPATH={shlex.quote(str(Path(__file__).parent))} {program}"


def test_the_guide(tmp_path):
    blocks = re.findall(r"(?s)```(sh|python)\n(.*?)```", PAGE.read_text().partition("## From another machine")[0])
    script = ["trap 'cortado local down >&2' EXIT", *(command(*block) for block in blocks), f'cortado sql "{TOTALS}"']
    shell = ["bash", "-euo", "pipefail", "-c", "\n".join(script)]
    printed = subprocess.run(shell, cwd=tmp_path, stdout=subprocess.PIPE, text=True, check=True).stdout
    assert printed.splitlines()[-1] == "120,30,2.5,25"
