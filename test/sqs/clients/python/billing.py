"""A tomodachi service whose filter and queue settings depend on the kind of order that it handles."""

import os
from typing import Any

import tomodachi

KIND = os.environ["KIND"]
CHANGES = {"refunded": {"visibility_timeout": 120, "dead_letter_queue_name": "dead", "max_receive_count": 5}}


class Billing(tomodachi.Service):
    name = "billing"
    options = tomodachi.Options(
        aws_sns_sqs={
            "region_name": os.environ["AWS_REGION"],
            "aws_access_key_id": os.environ["AWS_ACCESS_KEY_ID"],
            "aws_secret_access_key": os.environ["AWS_SECRET_ACCESS_KEY"],
            "sns_kms_master_key_id": f"alias/{KIND}",
        },
        aws_endpoint_urls=dict.fromkeys(("sns", "sqs"), os.environ["AWS_ENDPOINT_URL"]),
    )

    @tomodachi.aws_sns_sqs("orders", queue_name="billing", filter_policy={"type": [KIND]}, **CHANGES.get(KIND, {}))
    async def handle(self, data: Any) -> None:
        print("handled", data, flush=True)

    async def _started_service(self) -> None:
        for kind in "paid", "refunded":
            await tomodachi.aws_sns_sqs_publish(self, kind, topic="orders", message_attributes={"type": kind})
