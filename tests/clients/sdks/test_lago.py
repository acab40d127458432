"""Lago's client. It repeats no request after a lost answer, so its caller does."""

import httpx
import pytest
from lago_python_client.client import Client
from lago_python_client.exceptions import LagoApiError
from lago_python_client.models import BatchEvent, Event

COLUMNS = "transaction_id text PRIMARY KEY, timestamp timestamp DEFAULT now(), gb numeric AS (properties.gb)"


def event(id, gb, **more):
    return Event(transaction_id=id, external_subscription_id="sub", code="storage", properties={"gb": gb}, **more)


def test_events_arrive_and_a_retry_counts_once(stream_of):
    stream = stream_of(COLUMNS)
    events = Client(api_key=stream.key, api_url=stream.url).events
    made = events.create(event("a", 1.5, timestamp="1714896000.123"))
    assert (made.transaction_id, made.timestamp, made.properties) == ("a", "2024-05-05T08:00:00.123Z", {"gb": 1.5})
    batch = BatchEvent(events=[event("c", 4, timestamp=1714896001), event("d", "8")])
    for send in [lambda: events.create(event("b", 2)), lambda: events.batch_create(batch)]:
        stream.lose_next_answer()
        with pytest.raises(httpx.TransportError):
            send()
        send()
    assert stream.select("transaction_id, gb") == ["a,1.5", "b,2", "c,4", "d,8"]
    assert stream.select("timestamp")[:2] == ["2024-05-05 08:00:00.123+00", "2024-05-05 08:00:01+00"]
    assert stream.end() == (4, 3, 0)


def test_an_invalid_event_raises_and_is_a_dead_letter_beside_the_valid_ones(stream_of):
    stream = stream_of(COLUMNS)
    events = Client(api_key=stream.key, api_url=stream.url).events
    with pytest.raises(LagoApiError) as raised:
        events.create(event("a", 1, timestamp="soon"))
    assert (raised.value.status_code, list(raised.value.response["error_details"])) == (422, ["timestamp"])
    with pytest.raises(LagoApiError) as raised:
        events.batch_create(BatchEvent(events=[event("a", 1), event("b", "many")]))
    assert (raised.value.status_code, list(raised.value.response["error_details"])) == (422, ["1"])
    with pytest.raises(LagoApiError) as raised:
        Client(api_key="wrong", api_url=stream.url).events.create(event("a", 1))
    assert raised.value.status_code == 401
    assert stream.end() == (1, 0, 2)
