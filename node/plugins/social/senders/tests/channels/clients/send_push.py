"""Sends a push as other servers do. The subscription and the text come as JSON; the certificate of the push service is
in REQUESTS_CA_BUNDLE.
"""

import json
import sys

from py_vapid import Vapid02
from pywebpush import webpush

request = json.load(sys.stdin)
vapid = Vapid02()
vapid.generate_keys()
answer = webpush(
    subscription_info=request["subscription"],
    data=json.dumps(request["text"]),
    vapid_private_key=vapid,
    vapid_claims={"sub": "mailto:ann@roost.example"},
    ttl=60,
)
print(json.dumps({"status": answer.status_code}))
