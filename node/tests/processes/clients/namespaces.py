"""Uses channels in a namespace with cent, centrifuge-python and PyJWT, unchanged, through three nodes. The second node
is killed in the end. Says "done" if all is as expected.

python namespaces.py SECRET KEY URL URL URL
"""

import asyncio
import json
import sys
from collections import defaultdict

import cent
import jwt
from centrifuge import Client, ClientEventHandler, DeltaType, SubscriptionEventHandler

SECRET, KEY, FIRST, SECOND, THIRD = sys.argv[1:]


def say(what):
    print(json.dumps(what), flush=True)


def equal(found, expected):
    assert found == expected, (found, expected)


class Subscriber(ClientEventHandler, SubscriptionEventHandler):
    def __init__(self):
        self.events = defaultdict(asyncio.Queue)

    async def start(self, url, user, channel, is_protobuf):
        address = f"{url.replace('http', 'ws')}/connection/websocket"
        token = jwt.encode({"sub": user, "info": {"name": user}}, SECRET, "HS512")
        self.client = Client(address, self, token=token, use_protobuf=is_protobuf, timeout=60)
        token = jwt.encode({"sub": user, "channel": channel}, SECRET, "HS384")
        self.room = self.client.new_subscription(channel, events=self, token=token, join_leave=True, delta=DeltaType.FOSSIL)
        await self.client.connect()
        await self.room.subscribe()
        await self.room.ready()
        return self

    async def next(self, name):
        return await self.events[name].get()

    async def on_publication(self, ctx):
        await self.events["publication"].put(ctx.pub)

    async def on_join(self, ctx):
        await self.events[f"join {ctx.info.user}"].put(ctx.info.client)

    async def on_leave(self, ctx):
        await self.events[f"leave {ctx.info.user}"].put(ctx.info.client)

    async def on_unsubscribed(self, ctx):
        await self.events["unsubscribed"].put(ctx.code)

    async def on_disconnected(self, ctx):
        await self.events["disconnected"].put(ctx.code)


async def back_end(api):
    equal([it.name for it in (await api.info(cent.InfoRequest())).nodes], ["n1", "n2", "n3"])
    channel = "room:cent"
    one = await api.publish(cent.PublishRequest(channel=channel, data=1, idempotency_key="k", tags={"a": "b"}))
    channels = [channel, "room:cent-2", "other:1"]
    again, new, unknown = (await api.broadcast(cent.BroadcastRequest(channels=channels, data=9, idempotency_key="k"))).responses
    equal((again.result, new.result.offset, unknown.error.code), (one, 1, 102))
    batch = await api.batch(cent.BatchRequest(requests=[cent.PublishRequest(channel=channel, data=it) for it in (2, 3)]))
    equal([it.offset for it in batch.replies], [2, 3])

    async def history(**fields):
        return [it.data for it in (await api.history(cent.HistoryRequest(**{"channel": channel, **fields}))).publications]

    equal(await history(limit=-1), [1, 2, 3])
    equal(await history(limit=-1, channel="room:cent-2"), [9])
    equal(await history(limit=2, reverse=True), [3, 2])
    equal(await history(limit=1, since=cent.StreamPosition(offset=1, epoch=one.epoch)), [2])
    await api.history_remove(cent.HistoryRemoveRequest(channel=channel))
    equal(await history(limit=-1), [])


async def talk(api, is_protobuf):
    channel = f"room:python-{is_protobuf}"
    eva = await Subscriber().start(FIRST, "eva", channel, is_protobuf)
    phone, laptop = [await Subscriber().start(it, "fay", channel, is_protobuf) for it in (SECOND, THIRD)]
    phone_id, laptop_id = await eva.next("join fay"), await eva.next("join fay")
    equal(sorted(it.user for it in (await eva.room.presence()).clients.values()), ["eva", "fay", "fay"])
    equal((await api.presence(cent.PresenceRequest(channel=channel))).presence[phone_id].conn_info, {"name": "fay"})
    for stats in await eva.room.presence_stats(), await api.presence_stats(cent.PresenceStatsRequest(channel=channel)):
        equal((stats.num_clients, stats.num_users), (3, 2))

    for number in range(3):
        data = {"text": "مرحبا " * 30, "number": number}
        data = json.dumps(data, ensure_ascii=False).encode() if is_protobuf else data
        await phone.room.publish(data)
        got = await eva.next("publication")
        equal((got.data, got.info.client, got.delta), (data, phone_id, number > 0))

    await api.disconnect(cent.DisconnectRequest(user="fay", whitelist=[laptop_id]))
    equal((await phone.next("disconnected"), await eva.next("leave fay")), (3503, phone_id))
    await api.unsubscribe(cent.UnsubscribeRequest(user="fay", channel=channel))
    equal((await laptop.next("unsubscribed"), await eva.next("leave fay")), (2000, laptop_id))
    for subscriber in eva, laptop:
        await subscriber.client.disconnect()


async def lose_a_node(api):
    channel = "room:killed"
    gil, hal = [await Subscriber().start(url, user, channel, True) for url, user in [(FIRST, "gil"), (SECOND, "hal")]]
    say("ready for the kill")
    await asyncio.to_thread(sys.stdin.readline)
    await api.publish(cent.PublishRequest(channel=channel, data=1))
    equal((await gil.next("publication")).data, b"1")
    for _ in range(250):
        users = [it.user for it in (await api.presence(cent.PresenceRequest(channel=channel))).presence.values()]
        if users == ["gil"]:
            break
        await asyncio.sleep(0.1)
    equal(users, ["gil"])
    for subscriber in gil, hal:
        await subscriber.client.disconnect()


async def main():
    async with cent.AsyncClient(f"{THIRD}/api", KEY, timeout=60) as api:
        await back_end(api)
        for is_protobuf in False, True:
            say({"protobuf": is_protobuf})
            await talk(api, is_protobuf)
        await lose_a_node(api)
    say("done")


asyncio.run(main())
