"""The life of messages with the generated Python client, against the server of the first argument."""

import sys

import openapi_client as generated

SPOOL, QUEUE = "default", "life-python"


def want(what, wanted, got):
    assert got == wanted, f"{what}: {got!r}, want {wanted!r}"


client = generated.ApiClient(generated.Configuration(host=sys.argv[1], access_token="dev"))
queues, messages = generated.QueuesApi(client), generated.MessagesApi(client)
batches, spools = generated.BatchesApi(client), generated.SpoolsApi(client)

queues.create_queue(SPOOL, QUEUE + "-plain")  # an optional body left out
queues.create_queue(SPOOL, QUEUE, generated.SettingsPatch(dedup_window_seconds=3600, lease_timeout_seconds=60))
changed = queues.update_queue(SPOOL, QUEUE, generated.SettingsPatch(max_retries=7)).settings
want("the settings after one was changed", (3600, 60, 7), (changed.dedup_window_seconds, changed.lease_timeout_seconds, changed.max_retries))
try:
    queues.create_queue(SPOOL, QUEUE)
    sys.exit("a queue is made twice")
except generated.ApiException as e:
    want("a queue made again", (409, "queue_exists"), (e.status, e.data.kind))

payload = b"\x00\xff\x80A"
sent = messages.send_with_http_info(SPOOL, QUEUE, spooler_dedup_string="k", body=payload)
again = messages.send_with_http_info(SPOOL, QUEUE, spooler_dedup_string="k", body=payload)
want("a send and its repetition", (201, 200), (sent.status_code, again.status_code))
want("their message", sent.headers["Spooler-Message-Id"], again.headers["Spooler-Message-Id"])

received = messages.receive_with_http_info(SPOOL, QUEUE, wait_seconds=5)
want("the payload", payload, bytes(received.data))
messages.renew(SPOOL, received.headers["Spooler-Lease"])
messages.ack(SPOOL, received.headers["Spooler-Lease"])
want("a receive from an empty queue", 204, messages.receive_with_http_info(SPOOL, QUEUE, wait_seconds=0).status_code)

items = [
    generated.SendItem(payload="one", dedup_string="b"),
    generated.SendItem(payload="one", dedup_string="b"),
    generated.SendItem(payload_base64="AP8="),
]
want("a batch", [201, 200, 201], [a.status for a in batches.send_batch(SPOOL, QUEUE, generated.SendBatch(items=items)).items])
leased = batches.receive_batch(SPOOL, QUEUE, max=10, wait_seconds=5).items
want("the payloads of a batch", [("one", None), (None, "AP8=")], [(d.payload, d.payload_base64) for d in leased])
acks = generated.SettleBatch(items=[generated.SettleItem(lease=d.lease, op="ack") for d in leased])
want("the acks of a batch", [204, 204], [a.status for a in batches.settle_batch(SPOOL, acks).items])

spools.create_spool(QUEUE, generated.SpoolPatch(max_data_bytes=10**10))
want("the cap of a suspended spool", 10**10, spools.update_spool(QUEUE, generated.SpoolPatch(suspended=True)).max_data_bytes)

stats = queues.read_stats(SPOOL, queue=[QUEUE]).queues.items[0].stats
want("what is left, and what was sent", (0, 3), (stats.total, stats.added_total))

backoff = generated.RetryBackoff(initial_seconds=1, max_seconds=60)
changed = queues.update_queue(
    SPOOL, QUEUE, generated.SettingsPatch(retry_backoff=backoff, dead_letter_queue=QUEUE + "-plain")
).settings
want("the retry settings", (60, QUEUE + "-plain"), (changed.retry_backoff.max_seconds, changed.dead_letter_queue))
messages.send(SPOOL, QUEUE, spooler_attributes='{"tenant":"acme"}', spooler_group="g", body=payload)
first, replay = (batches.receive_batch(SPOOL, QUEUE, max=1, receive_key="life").items[0] for _ in range(2))
want("a repeated receive", (first.lease, {"tenant": "acme"}, "g"), (replay.lease, replay.attributes, replay.group))
for _ in range(2):
    messages.nack(SPOOL, first.lease, spooler_reason="no%20stock", repeatable=True)
want("the failure reason", "no stock", messages.list_messages(SPOOL, QUEUE).items[0].reason)

topics = generated.TopicsApi(client)
topics.create_topic(SPOOL, QUEUE)
policy = {"type": ["paid"], "amount": [{"numeric": [">", 5]}]}
want("a filter", policy, topics.subscribe(SPOOL, QUEUE, QUEUE + "-plain", generated.SubscriptionPut(filter=policy)).filter)
published = topics.publish_with_http_info(SPOOL, QUEUE, spooler_attributes='{"type":"paid","amount":"9"}', body=payload)
copy = batches.receive_batch(SPOOL, QUEUE + "-plain", max=1).items[0]
want("a copy", (QUEUE, published.headers["Spooler-Message-Id"]), (copy.topic, copy.publish_id))
want("the copies of a subscription", 1, topics.get_topic(SPOOL, QUEUE).subscriptions[0].copied_total)

messages.send(SPOOL, QUEUE, spooler_tenant="acme", body=payload)
want("the tenants", [("acme", 1)], [(t.name, t.waiting) for t in queues.list_tenants(SPOOL, QUEUE).items])

queues.delete_queue(SPOOL, QUEUE, mode="force")
print("the generated Python client does what it should")
