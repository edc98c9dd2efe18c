"""Follows a channel with the client of others, unchanged, and says what it gets: one object of JSON a line.

python follow.py ENCODING URL TOKEN CHANNEL HANDLE PASSWORD
"""

import asyncio
import json
import sys
from urllib.request import Request, urlopen

from centrifuge import CentrifugeError, Client, ClientEventHandler, ReplyError, SubscriptionEventHandler


IS_PROTOBUF = sys.argv[1] == "protobuf"


def say(what):
    print(json.dumps(what), flush=True)


def read(data):
    """Whoever speaks Protobuf gets data as bytes."""
    return json.loads(data) if IS_PROTOBUF else data


def write(data):
    return json.dumps(data).encode() if IS_PROTOBUF else data


class Connection(ClientEventHandler):
    client = None

    async def on_connecting(self, ctx):
        say({"connecting": ctx.code})

    async def on_disconnected(self, ctx):
        say({"disconnected": ctx.code})
        # A client that is going to reconnect has the state `connecting` once this event is handled.
        asyncio.get_running_loop().call_soon(lambda: say({"later": self.client.state.value}))


class Events(SubscriptionEventHandler):
    client = None
    subscription = None
    asking = None

    async def on_subscribed(self, ctx):
        say({"subscribed": True, "wasRecovering": ctx.was_recovering, "recovered": ctx.recovered})
        self.asking = asyncio.create_task(self.ask())

    async def ask(self):
        try:
            me = await self.client.rpc("ReadOwnAccount", write({}))
            past = await self.subscription.history(limit=10)
            try:
                refused = await self.client.rpc("ReadOwnAccount", write("text"))
            except ReplyError as error:
                refused = error.code
            say({"me": read(me.data)["user"], "past": [it.offset for it in past.publications], "refused": refused})
        except CentrifugeError as error:
            say({"error": str(error)})

    async def on_publication(self, ctx):
        say({"offset": ctx.pub.offset, "data": read(ctx.pub.data)})

    async def on_error(self, ctx):
        say({"error": str(ctx.error)})


async def main():
    url, token, channel, handle, password = sys.argv[2:7]

    def log_in():
        person = json.dumps({"handle": handle, "password": password}).encode()
        with urlopen(Request(f"{url}/v2/sessions", person, {"Content-Type": "application/json"})) as answer:
            return json.load(answer)["token"]

    async def get_token():
        return await asyncio.get_running_loop().run_in_executor(None, log_in)

    connection, events = Connection(), Events()
    client = Client(
        f"{url.replace('http', 'ws')}/connection/websocket",
        connection,
        token=token,
        get_token=get_token,
        use_protobuf=IS_PROTOBUF,
        min_reconnect_delay=0.05,
        max_reconnect_delay=0.5,
    )
    subscription = client.new_subscription(
        channel, events=events, min_resubscribe_delay=0.05, max_resubscribe_delay=0.5
    )
    connection.client = events.client = client
    events.subscription = subscription
    await client.connect()
    await subscription.subscribe()
    # Whoever has started it is gone, or has had enough.
    await asyncio.get_running_loop().run_in_executor(None, sys.stdin.read)


asyncio.run(main())
