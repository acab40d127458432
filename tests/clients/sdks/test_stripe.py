"""Stripe's client, with both versions of its API."""

import pytest
import stripe

COLUMNS = "identifier text PRIMARY KEY, timestamp timestamp DEFAULT now(), value bigint AS (payload.value)"


def client(stream, key=None):
    return stripe.StripeClient(key or stream.key, base_addresses={"api": stream.url}, max_network_retries=2)


def event(value, **more):
    return {"event_name": "tokens", "payload": {"stripe_customer_id": "cus_1", "value": value}, **more}


@pytest.mark.parametrize(("version", "time"), [("v1", 1714896000), ("v2", "2024-05-05T08:00:00Z")])
def test_events_arrive_and_a_retry_counts_once(stream_of, version, time):
    stream = stream_of(COLUMNS)
    events = getattr(client(stream), version).billing.meter_events
    made = events.create(event("1", identifier="a", timestamp=time))
    assert isinstance(made, stripe.billing.MeterEvent if version == "v1" else stripe.v2.billing.MeterEvent)
    assert (made.identifier, made.timestamp, made.payload["value"]) == ("a", time, "1")
    stream.lose_next_answer()
    first = events.create(event("2"))
    # The same usage again is another event.
    second = events.create(event("2"))
    assert stream.select("identifier, value") == sorted(["a,1", f"{first.identifier},2", f"{second.identifier},2"])
    assert stream.select("min(timestamp)") == ["2024-05-05 08:00:00+00"]
    assert stream.end() == (3, 1, 0)


@pytest.mark.parametrize("version", ["v1", "v2"])
def test_an_invalid_event_raises_and_is_a_dead_letter(stream_of, version):
    stream = stream_of(COLUMNS)
    with pytest.raises(stripe.InvalidRequestError, match="does not fit") as raised:
        getattr(client(stream), version).billing.meter_events.create(event("many"))
    assert raised.value.param == "payload[value]"
    with pytest.raises(stripe.AuthenticationError):
        getattr(client(stream, "sk_test_wrong"), version).billing.meter_events.create(event("1"))
    with pytest.raises(stripe.InvalidRequestError, match="there is nothing here"):
        client(stream).v1.customers.create({"name": "acme"})
    assert stream.end() == (0, 0, 1)
