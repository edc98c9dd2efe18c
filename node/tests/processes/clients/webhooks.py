"""Verifies requests with the library of Standard Webhooks, and prints which secrets it accepts for each.

The arguments are a JSON list of {"headers", "body"}, and the secrets.
"""

import json
import sys

from standardwebhooks import Webhook, WebhookVerificationError


def is_accepted(request, secret):
    try:
        Webhook(secret).verify(request["body"], request["headers"])
    except WebhookVerificationError:
        return False
    return True


print(json.dumps([[is_accepted(it, secret) for secret in sys.argv[2:]] for it in json.loads(sys.argv[1])]))
