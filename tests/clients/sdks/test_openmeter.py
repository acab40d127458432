"""OpenMeter's client."""

from datetime import UTC, datetime

import pytest
from corehttp.exceptions import ClientAuthenticationError, HttpResponseError
from openmeter import Client
from openmeter.models import Event

COLUMNS = "source text, id text, time timestamp DEFAULT now(), n bigint AS (data.n), PRIMARY KEY (source, id)"


def event(id, n, **more):
    return Event(specversion="1.0", id=id, source="api", type="call", subject="acme", data={"n": n}, **more)


def test_events_arrive_and_a_retry_counts_once(stream_of):
    stream = stream_of(COLUMNS)
    events = Client(stream.url, token=stream.key).events
    events.ingest_event(event("a", 1, time=datetime(2024, 5, 5, 8, 0, 0, 123456, UTC)))
    events.ingest_events_json([event("b", 2)])
    stream.lose_next_answer(by="gateway")
    events.ingest_events([event("c", 4), event("d", 8)])
    assert stream.select("id, n") == ["a,1", "b,2", "c,4", "d,8"]
    assert stream.select("min(time)") == ["2024-05-05 08:00:00.123456+00"]
    assert stream.end() == (4, 2, 0)


def test_an_invalid_event_raises_and_is_a_dead_letter_beside_the_valid_ones(stream_of):
    stream = stream_of(COLUMNS)
    with pytest.raises(HttpResponseError) as raised:
        Client(stream.url, token=stream.key).events.ingest_events([event("a", 1), event("b", "many")])
    assert raised.value.status_code == raised.value.model.status == 400
    assert "event 2 of 2" in raised.value.model.detail and "/data/n" in raised.value.model.detail
    with pytest.raises(ClientAuthenticationError):
        Client(stream.url, token="om_wrong").events.ingest_event(event("a", 1))
    assert stream.end() == (1, 0, 1)
