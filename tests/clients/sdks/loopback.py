"""Importing this turns the packages' telemetry and downloads off, and keeps the process on loopback."""

import os
import sys

for name in ["MODEL_COST_MAP", "ANTHROPIC_BETA_HEADERS", "AUTOROUTER_PRESETS", "BLOG_POSTS", "POLICY_TEMPLATES"]:
    os.environ[f"LITELLM_LOCAL_{name}"] = "True"
# In its default mode, LiteLLM reads a file .env from the folders above it.
os.environ |= {"LITELLM_MODE": "PRODUCTION", "HF_HUB_OFFLINE": "1", "NO_PROXY": "*", "no_proxy": "*"}


def refuse_other_hosts(event: str, arguments: tuple) -> None:
    if event == "socket.getaddrinfo":
        host = arguments[0]
    elif event == "socket.connect" and isinstance(arguments[1], tuple):
        host = arguments[1][0]
    else:
        return
    if host not in ["127.0.0.1", b"127.0.0.1"]:
        raise PermissionError(f"the tests stay on loopback, and {host!r} is not")


sys.addaudithook(refuse_other_hosts)

import stripe  # noqa: E402

stripe.enable_telemetry = False
