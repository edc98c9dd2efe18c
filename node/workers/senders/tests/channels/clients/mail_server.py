"""Mail server on this machine. Prints its port, then each mail as a line of JSON, and "hangs" when it stops answering.

python mail_server.py [CERTIFICATE KEY]: with both it wants STARTTLS and the password "correct horse".
What it does with a mail depends on the name before the @ of the recipient.
"""

import asyncio
import json
import ssl
import sys
from email import message_from_bytes, policy

from aiosmtpd.smtp import SMTP, AuthResult

connections = 0


def say(what):
    print(json.dumps(what), flush=True)


async def hang():
    say("hangs")
    await asyncio.Event().wait()


class Handler:
    async def handle_RCPT(self, server, session, envelope, address, options):
        name = address.split("@")[0]
        if name == "slow":
            await hang()
        refused = {
            "gone": "550 5.1.1 No such user",
            "full": "452 4.2.2 Mailbox full",
            "blocked": "550 5.7.1 Blocked by policy",
        }
        if name in refused:
            return refused[name]
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, server, session, envelope):
        if envelope.rcpt_tos[0].startswith("silent"):
            await hang()
        mail = message_from_bytes(envelope.content, policy=policy.default)
        parts = {it.get_content_type(): it.get_content() for it in mail.iter_parts()}
        headers = {name.lower(): str(value) for name, value in mail.items()}
        say({"to": envelope.rcpt_tos, "headers": headers, "parts": parts, "connections": connections})
        return "250 OK"


def check(server, session, envelope, mechanism, data):
    return AuthResult(success=data.password == b"correct horse", handled=False)


def serve():
    global connections
    connections += 1
    if len(sys.argv) == 1:
        return SMTP(Handler(), enable_SMTPUTF8=True)
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(*sys.argv[1:])
    return SMTP(Handler(), tls_context=context, require_starttls=True, auth_required=True, authenticator=check)


async def main():
    server = await asyncio.get_running_loop().create_server(serve, "127.0.0.1", 0)
    say(server.sockets[0].getsockname()[1])
    # It ends with the test that has started it.
    await asyncio.get_running_loop().run_in_executor(None, sys.stdin.read)


asyncio.run(main())
