"""Verifies a webhook with the library of Standard Webhooks, and prints what it says.

The request comes as JSON: {"headers", "body", "more": SECRET}.
"""

import json
import sys

from standardwebhooks import Webhook

request = json.load(sys.stdin)
print(json.dumps(Webhook(request["more"]).verify(bytes(request["body"]), request["headers"])))
