"""Makes the SNS and STS requests of frameworks that the tests do not run, in their order."""

import json

from common import create_queue, error_of, expect, receive, serve, sns, sqs, sts

RAW = {"RawMessageDelivery": "true"}


def topic_arn(name: str) -> str:
    """Builds an ARN from the caller's account, instead of asking SNS for it."""
    return f"arn:aws:sns:{sns.meta.region_name}:{sts.get_caller_identity()['Account']}:{name}"


def listed_topics() -> list[str]:
    return [t["TopicArn"] for page in sns.get_paginator("list_topics").paginate() for t in page["Topics"]]


def subscriptions_of(topic: str) -> dict[str, str]:
    listed = sns.list_subscriptions_by_topic(TopicArn=topic, NextToken="")["Subscriptions"]
    return {s["Endpoint"]: s["SubscriptionArn"] for s in listed}


def subscribe(topic: str, queue: tuple[str, str], attributes: dict[str, str]) -> str:
    """Subscribes a queue, and gives it the policy that it would need at AWS."""
    url, arn = queue
    subscribed = sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=arn, Attributes=attributes)
    statement = {"Effect": "Allow", "Principal": {"Service": "sns.amazonaws.com"}, "Action": "sqs:SendMessage"}
    statement |= {"Resource": arn, "Condition": {"ArnLike": {"aws:SourceArn": topic}}}
    sqs.set_queue_attributes(QueueUrl=url, Attributes={"Policy": json.dumps({"Statement": [statement]})})
    return str(subscribed["SubscriptionArn"])


def publish_batch(topic: str, *bodies: str) -> None:
    entries = [{"Id": str(i), "Message": body} for i, body in enumerate(bodies)]
    expect(sns.publish_batch(TopicArn=topic, PublishBatchRequestEntries=entries)["Failed"], [])


def bodies(queue: tuple[str, str]) -> list[str]:
    return [m["Body"] for m in receive(queue[0])]


def masstransit() -> str:
    expect(topic_arn("Shop-OrderPaid") in listed_topics(), False)
    topic = sns.create_topic(Name="Shop-OrderPaid", Attributes={}, Tags=[])["TopicArn"]
    expect(sns.get_topic_attributes(TopicArn=topic)["Attributes"]["TopicArn"], topic)
    queue = create_queue("masstransit")
    subscribe(topic, queue, {})  # An earlier deployment left a subscription with other attributes.
    conflict = error_of(sns.subscribe, TopicArn=topic, Protocol="sqs", Endpoint=queue[1], Attributes=RAW)
    expect((conflict["Code"], "exists" in conflict["Message"]), ("InvalidParameter", True))
    subscription = subscriptions_of(topic)[queue[1]]
    expect(sns.get_subscription_attributes(SubscriptionArn=subscription)["Attributes"]["RawMessageDelivery"], "false")
    sns.set_subscription_attributes(
        SubscriptionArn=subscription, AttributeName="RawMessageDelivery", AttributeValue="true"
    )
    publish_batch(topic, "one", "two")
    expect(bodies(queue), ["one", "two"])
    sns.unsubscribe(SubscriptionArn=subscription)
    sns.delete_topic(TopicArn=topic)
    expect(topic in listed_topics(), False)
    return "replayed"


def nservicebus() -> str:
    topic, queue = sns.create_topic(Name="Sales-OrderPlaced")["TopicArn"], create_queue("nservicebus")
    subscription = subscribe(topic, queue, RAW)
    expect(subscribe(topic, queue, RAW), subscription)  # It subscribes again at every start.
    expect(topic in listed_topics(), True)
    headers = {"NServiceBus.AmazonSQS.Headers": {"DataType": "String", "StringValue": '{"a": "b"}'}}
    sns.publish(TopicArn=topic, Message="one", MessageAttributes=headers)
    publish_batch(topic, "two")
    expect([(m["Body"], m.get("MessageAttributes")) for m in receive(queue[0])], [("one", headers), ("two", None)])
    sns.unsubscribe(SubscriptionArn=subscriptions_of(topic)[queue[1]])
    expect(subscriptions_of(topic), {})
    return "replayed"


def dapr() -> str:
    topic, queue = topic_arn("dapr-orders"), create_queue("dapr")
    for _ in ("publisher", "subscriber"):
        created = sns.create_topic(Name="dapr-orders", Tags=[{"Key": "dapr-topic-name", "Value": "dapr-orders"}])
        expect(created["TopicArn"], topic)
    subscription = subscribe(topic, queue, {})
    sns.publish(TopicArn=topic, Message='{"id": 1}')
    (notification,) = map(json.loads, bodies(queue))
    expect((notification["TopicArn"], notification["Message"]), (topic, '{"id": 1}'))
    # Without entity management, it only checks that the topic and the subscription exist.
    expect(sns.get_topic_attributes(TopicArn=topic)["Attributes"]["SubscriptionsConfirmed"], "1")
    expect(subscriptions_of(topic), {queue[1]: subscription})
    return "replayed"


def brighter() -> str:
    topic, queue = topic_arn("greeting_event"), create_queue("brighter")
    expect(error_of(sns.get_topic_attributes, TopicArn=topic)["Code"], "NotFound")
    sns.create_topic(Name="greeting_event", Tags=[{"Key": "Source", "Value": "Brighter"}])
    expect((topic in listed_topics(), subscriptions_of(topic)), (True, {}))
    subscription = subscribe(topic, queue, {})
    sns.set_subscription_attributes(
        SubscriptionArn=subscription, AttributeName="RawMessageDelivery", AttributeValue="True"
    )
    # It puts each of its headers into an attribute, and can have more than ten.
    headers = {f"header-{i}": {"DataType": "String", "StringValue": str(i)} for i in range(12)}
    sns.publish(TopicArn=topic, Message="hello", Subject="greeting", MessageAttributes=headers)
    expect([(m["Body"], m["MessageAttributes"]) for m in receive(queue[0])], [("hello", headers)])
    return "replayed"


def watermill() -> str:
    topic, queue = topic_arn("watermill"), create_queue("watermill")  # The topic and the queue have one name.
    expect(error_of(sns.publish, TopicArn=topic, Message="early")["Code"], "NotFound")
    expect(sns.create_topic(Name="watermill")["TopicArn"], topic)
    subscribe(topic, queue, RAW)
    attributes = {"_watermill_message_uuid": {"DataType": "String", "StringValue": "1"}}
    sns.publish(TopicArn=topic, Message="one", MessageAttributes=attributes)
    expect([(m["Body"], m["MessageAttributes"]) for m in receive(queue[0])], [("one", attributes)])
    return "replayed"


serve(masstransit, nservicebus, dapr, brighter, watermill)
