"""Reads a push as a browser and its push service do, and prints what it says.

The request comes as JSON: {"headers", "body", "more": {"private_key", "auth"}}.
"""

import json
import sys
from base64 import urlsafe_b64decode

import http_ece
from cryptography.hazmat.primitives.asymmetric import ec
from py_vapid import Vapid02


def decoded(text):
    return urlsafe_b64decode(text + "=" * (-len(text) % 4))


request = json.load(sys.stdin)
keys, headers = request["more"], request["headers"]
number = int.from_bytes(decoded(keys["private_key"]), "big")
text = http_ece.decrypt(
    bytes(request["body"]),
    private_key=ec.derive_private_key(number, ec.SECP256R1()),
    auth_secret=decoded(keys["auth"]),
    version=headers["content-encoding"],
)
authorization = headers["authorization"]
assert Vapid02.verify(authorization), "the signature is wrong"
token = authorization.split("t=")[1].split(",")[0]
print(json.dumps({"text": json.loads(text), "claims": json.loads(decoded(token.split(".")[1]))}))
