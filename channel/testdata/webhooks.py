"""Signs and verifies webhooks with the providers' own libraries.

Usage: webhooks.py sign|verify|prove FORM SECRET BODY HEADERS

HEADERS is a JSON object with lower-case names. The result is printed as such an object,
and a signature that is not valid makes the script fail.
"""

import json
import sys
from datetime import UTC, datetime

from slack_sdk.signature import SignatureVerifier
from standardwebhooks.webhooks import Webhook


def slack(action: str, secret: str, body: str, headers: dict[str, str]) -> dict[str, str]:
    verifier = SignatureVerifier(secret)
    if action == "sign":
        timestamp = str(int(datetime.now(UTC).timestamp()))
        signature = verifier.generate_signature(timestamp=timestamp, body=body)
        return {"x-slack-request-timestamp": timestamp, "x-slack-signature": str(signature)}
    if not verifier.is_valid_request(body, headers):
        sys.exit("Slack's library rejects the request")
    return {}


def standard(action: str, secret: str, body: str, headers: dict[str, str]) -> dict[str, str]:
    webhook = Webhook(secret)
    if action == "sign":
        now = datetime.now(UTC)
        return {
            "webhook-id": "msg_1",
            "webhook-timestamp": str(int(now.timestamp())),
            "webhook-signature": webhook.sign("msg_1", now, body),
        }
    if action == "prove":
        webhook.verify_endpoint_verification_response(body, headers["webhook-challenge-response"])
    else:
        webhook.verify(body, headers)
    return {}


def main() -> None:
    action, form, secret, body, headers = sys.argv[1:]
    provider = slack if form == "slack" else standard
    print(json.dumps(provider(action, secret, body, json.loads(headers))))


if __name__ == "__main__":
    main()
