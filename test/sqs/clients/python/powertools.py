"""Parses the notifications of a standard and a FIFO topic with Powertools for AWS Lambda."""

import json
import os

from aws_lambda_powertools.utilities.parser.models import SnsNotificationModel
from common import create_queue, expect, receive, sns, sqs

KIND = os.environ["KIND"]
url, arn = create_queue("billing")
for name, attributes in ("orders", {}), ("orders.fifo", {"FifoTopic": "true", "ContentBasedDeduplication": "true"}):
    topic = sns.create_topic(Name=name, Attributes=attributes)["TopicArn"]
    subscription = sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=arn)["SubscriptionArn"]
    policy = json.dumps({"type": [KIND]})
    sns.set_subscription_attributes(SubscriptionArn=subscription, AttributeName="FilterPolicy", AttributeValue=policy)
    typed = {"type": {"DataType": "String", "StringValue": KIND}}
    sns.publish(TopicArn=topic, Message=KIND, MessageGroupId="g", MessageAttributes=typed)
    (message,) = receive(url)
    parsed = SnsNotificationModel.model_validate_json(message["Body"])
    expect((parsed.TopicArn, parsed.Message), (topic, KIND))
    sqs.delete_message(QueueUrl=url, ReceiptHandle=message["ReceiptHandle"])
print("handled", KIND, flush=True)
