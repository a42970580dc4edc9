"""What the programs for topics and tenants share."""

import os
import sys
from collections.abc import Callable
from typing import Any

import boto3
from botocore.exceptions import ClientError

sqs, sns, sts = (boto3.client(name, endpoint_url=os.environ["AWS_ENDPOINT_URL"]) for name in ("sqs", "sns", "sts"))


def expect(got: object, want: object) -> None:
    if got != want:
        raise AssertionError(f"got {got!r}, want {want!r}")


def error_of(call: Callable[..., object], **parameters: object) -> Any:
    """Returns the code and the message of a request that must fail."""
    try:
        call(**parameters)
    except ClientError as error:
        return error.response["Error"]
    raise AssertionError(f"the request succeeded: {parameters}")


def create_queue(name: str) -> tuple[str, str]:
    """Returns the URL and the ARN of a new queue."""
    url = sqs.create_queue(QueueName=name, Attributes={"VisibilityTimeout": "3600"})["QueueUrl"]
    return url, sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]


def receive(url: str) -> list[Any]:
    """Does not wait, because the copies are in their queues when a publish returns."""
    response = sqs.receive_message(QueueUrl=url, MaxNumberOfMessages=10, MessageAttributeNames=["All"])
    return list(response.get("Messages", []))


def serve(*commands: Callable[..., str]) -> None:
    """Runs the command on each line of standard input, and prints its response."""
    by_name = {command.__name__: command for command in commands}
    for line in sys.stdin:
        name, *arguments = line.split()
        print(by_name[name](*arguments), flush=True)
