"""Mail server on this machine. Prints its port, then each mail as a line of JSON, and "hangs" when it stops answering.

python mail_server.py [CERTIFICATE KEY [optional]]: with both it wants STARTTLS and the password "correct horse", or the access token "granted".
With "optional" it takes mails without them, too. What it does with a mail depends on the name before the @ of the recipient.
"""

import asyncio
import base64
import json
import ssl
import sys
from email import message_from_bytes, policy

from aiosmtpd.smtp import SMTP, AuthResult

connections = 0
resets = 0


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
            "blocked": "550 5.7.1 Blocked by the policy of 10.5.1.12",
            "elsewhere": "554 5.7.1 Relay access denied",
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
        say({"to": envelope.rcpt_tos, "headers": headers, "parts": parts, "connections": connections, "resets": resets})
        return "250 OK"

    async def handle_RSET(self, server, session, envelope):
        global resets
        resets += 1
        return "250 OK"

    async def handle_QUIT(self, server, session, envelope):
        say("quit")
        return "221 Bye"

    async def auth_XOAUTH2(self, server, arguments):
        expected = b"user=ann@example.com\1auth=Bearer granted\1\1"
        return AuthResult(success=base64.b64decode(arguments[1]) == expected, handled=False)


def check(server, session, envelope, mechanism, data):
    return AuthResult(success=data.password == b"correct horse", handled=False)


def serve():
    global connections
    connections += 1
    if len(sys.argv) == 1:
        return SMTP(Handler(), enable_SMTPUTF8=True)
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(*sys.argv[1:3])
    is_strict = "optional" not in sys.argv
    return SMTP(Handler(), tls_context=context, require_starttls=is_strict, auth_required=is_strict, authenticator=check)


async def main():
    server = await asyncio.get_running_loop().create_server(serve, "127.0.0.1", 0)
    say(server.sockets[0].getsockname()[1])
    # It ends with the test that has started it.
    await asyncio.get_running_loop().run_in_executor(None, sys.stdin.read)


asyncio.run(main())
