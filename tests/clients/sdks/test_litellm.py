"""LiteLLM's callback for OpenMeter. No model is asked: the responses are mocks."""

import asyncio

import httpx
import litellm
import pytest
from litellm.integrations.openmeter import OpenMeterLogger

COLUMNS = "id text PRIMARY KEY, time timestamp DEFAULT now(), subject text, tokens bigint AS (data.total_tokens)"
pytestmark = pytest.mark.filterwarnings("ignore:.*ReadOnly:UserWarning")
CALL = {"model": "gpt-4o-mini", "user": "acme"}


def logger_for(stream, monkeypatch):
    monkeypatch.setenv("OPENMETER_API_ENDPOINT", stream.url)
    monkeypatch.setenv("OPENMETER_API_KEY", stream.key)
    return OpenMeterLogger()


def completion():
    return litellm.completion(**CALL, messages=[{"role": "user", "content": "Hi"}], mock_response="Hello")


def test_events_arrive_and_a_retry_counts_once(stream_of, monkeypatch):
    stream = stream_of(COLUMNS)
    logger, first, second = logger_for(stream, monkeypatch), completion(), completion()
    asyncio.run(logger.async_log_success_event(CALL, first, None, None))
    stream.lose_next_answer()
    with pytest.raises(httpx.TransportError):
        logger.log_success_event(CALL, second, None, None)
    logger.log_success_event(CALL, second, None, None)
    expected = sorted(f"{call.id},acme,{call.usage.total_tokens}" for call in [first, second])
    assert stream.select("id, subject, tokens") == expected
    # The callback stamps each attempt with its own time, and the second one is a duplicate all the same.
    assert stream.end() == (2, 1, 0)


def test_an_invalid_event_raises_and_is_a_dead_letter(stream_of, monkeypatch):
    stream = stream_of(f"{COLUMNS}, CHECK (tokens < 1)")
    with pytest.raises(Exception, match="OpenMeter logging error: .*CHECK"):
        logger_for(stream, monkeypatch).log_success_event(CALL, completion(), None, None)
    assert stream.end() == (0, 0, 1)
