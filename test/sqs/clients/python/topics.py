"""Runs the SNS commands of ../README.md with boto3 and Celery."""

import atexit
import json
import subprocess
import sys

from common import create_queue, error_of, expect, receive, serve, sns, sts

BODY = "Grüße <&> + 100%\r\n😀"


def fanout(name: str) -> str:
    topic = sns.create_topic(Name=name, Tags=[{"Key": "a", "Value": "1"}])["TopicArn"]
    expect(topic.split(":")[4], sts.get_caller_identity()["Account"])
    expect(sns.list_topics()["Topics"], [{"TopicArn": topic}])
    sns.set_topic_attributes(TopicArn=topic, AttributeName="DisplayName", AttributeValue=BODY)
    expect(sns.get_topic_attributes(TopicArn=topic)["Attributes"]["DisplayName"], BODY)
    sns.tag_resource(ResourceArn=topic, Tags=[{"Key": "b", "Value": ""}])
    sns.untag_resource(ResourceArn=topic, TagKeys=["a"])
    expect(sns.list_tags_for_resource(ResourceArn=topic)["Tags"], [{"Key": "b", "Value": ""}])
    expect(sns.list_subscriptions()["Subscriptions"], [])

    (audit, audit_arn), (billing, billing_arn) = create_queue("audit"), create_queue("billing")
    sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=audit_arn)
    settings = {"RawMessageDelivery": "true", "FilterPolicy": json.dumps({"type": ["paid"]})}
    paid = sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=billing_arn, Attributes=settings)["SubscriptionArn"]
    expect([s["Endpoint"] for s in sns.list_subscriptions()["Subscriptions"]], [audit_arn, billing_arn])
    attributes = {
        "type": {"DataType": "String", "StringValue": "paid"},
        "bytes": {"DataType": "Binary", "BinaryValue": b"\x00\xff"},
    }
    message_id = sns.publish(TopicArn=topic, Message=BODY, MessageAttributes=attributes)["MessageId"]
    entries = [{"Id": "good", "Message": "two"}, {"Id": "bad", "Message": ""}]
    expect(error_of(sns.publish_batch, TopicArn=topic, PublishBatchRequestEntries=entries)["Code"], "InvalidParameter")
    sns.publish_batch(TopicArn=topic, PublishBatchRequestEntries=entries[:1])
    expect([(m["Body"], m["MessageAttributes"]) for m in receive(billing)], [(BODY, attributes)])
    notifications = [json.loads(m["Body"]) for m in receive(audit)]
    expect([n["Message"] for n in notifications], [BODY, "two"])
    expect(notifications[0]["MessageId"], message_id)

    sns.unsubscribe(SubscriptionArn=paid)
    expect(len(sns.list_subscriptions_by_topic(TopicArn=topic)["Subscriptions"]), 1)
    sns.delete_topic(TopicArn=topic)
    expect(error_of(sns.publish, TopicArn=topic, Message=BODY)["Code"], "NotFound")
    return "fanned out"


def publish(topic: str, *bodies: str) -> str:
    if len(bodies) == 1:
        sns.publish(TopicArn=topic, Message=bodies[0])
    else:
        entries = [{"Id": str(i), "Message": body} for i, body in enumerate(bodies)]
        expect(len(sns.publish_batch(TopicArn=topic, PublishBatchRequestEntries=entries)["Successful"]), len(bodies))
    return "published"


def broadcast(body: str) -> str:
    from broadcast import announce, news

    command = [sys.executable, "-m", "celery", "--quiet", "--app=broadcast", "worker", "--pool=solo"]
    outputs = []
    for name in ("first", "second"):
        worker = subprocess.Popen(
            [*command, f"--hostname={name}"],
            cwd=sys.path[0],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            text=True,
        )
        atexit.register(worker.kill)
        assert worker.stdout is not None
        outputs.append(worker.stdout)
    expect([output.readline().strip() for output in outputs], ["ready", "ready"])
    # Celery declares no exchange for a broadcast, and kombu sends nothing to an exchange that it does not know.
    announce.apply_async([body], declare=[news.exchange])
    return " ".join(output.readline().strip() for output in outputs)


serve(fanout, publish, broadcast)
