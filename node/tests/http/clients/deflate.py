"""Uses permessage-deflate with websockets, which comes with centrifuge-python. Fails if anything is not as expected.

python deflate.py URL TOKEN
"""

import asyncio
import json
import random
import sys
import zlib

from centrifuge.protocol.client_pb2 import Command
from websockets.asyncio.client import connect
from websockets.extensions.permessage_deflate import ClientPerMessageDeflateFactory
from polling import until

URL, TOKEN = sys.argv[1:]
LIMIT = 65536
CONNECT = json.dumps({"id": 1, "connect": {"token": TOKEN}}).encode()
FIN, RSV1, RSV2, TEXT, BINARY, PING = 0x80, 0x40, 0x20, 1, 2, 9
COMPRESSED = FIN | RSV1 | TEXT


def equal(found, expected):
    assert found == expected, (found, expected)


def deflate(data):
    deflater = zlib.compressobj(wbits=-15)
    return (deflater.compress(data) + deflater.flush(zlib.Z_SYNC_FLUSH))[:-4]


def finished(data):
    deflater = zlib.compressobj(wbits=-15)
    return deflater.compress(data) + deflater.flush()


def frame(first, payload):
    size = len(payload)
    length = bytes([0x80 | size]) if size < 126 else b"\xfe" + size.to_bytes(2, "big")
    return bytes([first]) + length + bytes(4) + payload


def padded(size):
    return CONNECT[:-1].ljust(size - 1) + b"}"


def record(socket):
    """Returns the frames that are sent and received from now on, as they are on the wire."""
    [extension] = socket.protocol.extensions
    encode, decode, sent, received = extension.encode, extension.decode, [], []
    extension.encode = lambda it: sent.append(encode(it)) or sent[-1]
    extension.decode = lambda it, **limits: received.append(it) or decode(it, **limits)
    return sent, received


async def published(socket):
    """Returns the data of a publication, which comes before, with or after the reply."""
    replies = []
    while len(replies) < 2:
        replies += filter(None, map(json.loads, (await socket.recv()).splitlines()))
        assert not any("error" in it for it in replies), replies
    return next(it["push"]["pub"]["data"] for it in replies if "push" in it)


async def both_directions(bits):
    offer = ClientPerMessageDeflateFactory(server_max_window_bits=bits)
    async with connect(URL, proxy=None, extensions=[offer]) as socket:
        sent, received = record(socket)
        channel, data = f"room:{bits}", "grüße " * 1000
        await socket.send(CONNECT.decode())
        await socket.recv()
        await socket.send(json.dumps({"id": 2, "subscribe": {"channel": channel}}))
        await socket.recv()
        equal([it.rsv1 for it in received], [False, False])
        text = json.dumps({"id": 3, "publish": {"channel": channel, "data": data}}, ensure_ascii=False)

        async def fragments():
            yield text[:100]
            await (await socket.ping())
            yield text[100:]

        for message in [text, fragments(), text]:
            del sent[:], received[:]
            await socket.send(message)
            equal(await published(socket), data)
            for frames in [sent, received]:
                assert any(it.rsv1 for it in frames) and sum(len(it.data) for it in frames) < 1000, frames
    equal(socket.close_code, 1000)


async def protobuf():
    async with connect(URL, proxy=None, subprotocols=["centrifuge-protobuf"]) as socket:
        equal(socket.subprotocol, "centrifuge-protobuf")
        _, received = record(socket)

        async def send(**fields):
            command = Command(id=1, **fields).SerializeToString()
            await socket.send(bytes([len(command) & 0x7F | 0x80, len(command) >> 7]) + command)

        for fields in [{"connect": {"token": TOKEN}}, {"subscribe": {"channel": "room:binary"}}]:
            await send(**fields)
            await socket.recv()
        data = json.dumps(random.Random(1).randbytes(4000).hex()).encode()
        await send(publish={"channel": "room:binary", "data": data})
        assert data in await socket.recv() or data in await socket.recv()
        assert any(it.rsv1 for it in received), received


async def accepted():
    whole = deflate(CONNECT)
    for data in [
        frame(FIN | TEXT, CONNECT),
        frame(COMPRESSED, deflate(padded(LIMIT))),
        frame(COMPRESSED, finished(CONNECT) + b"\0"),
        frame(RSV1 | TEXT, b"") + frame(0, whole[:9]) + frame(FIN, whole[9:]),
    ]:
        async with connect(URL, proxy=None) as socket:
            # The pong proves that the node has read a part of the header by itself.
            _, received = record(socket)
            socket.transport.write(frame(FIN | PING, b"") + data[:3])
            await asyncio.to_thread(until, lambda: received)
            socket.transport.write(data[3:])
            assert "connect" in json.loads(await socket.recv()), data


async def mixed_in_one_read():
    async with connect(URL, proxy=None) as socket:
        await socket.send(CONNECT.decode())
        await socket.recv()
        commands = [json.dumps({"id": n, "unsubscribe": {"channel": "room:1"}}).encode() for n in range(2, 22)]
        frames = [frame(COMPRESSED, deflate(it)) if n % 3 else frame(FIN | TEXT, it) for n, it in enumerate(commands)]
        socket.transport.write(b"".join(frames))
        ids = []
        while len(ids) < len(commands):
            ids += [json.loads(it)["id"] for it in (await socket.recv()).splitlines()]
        equal(sorted(ids), list(range(2, 22)))


async def refused():
    whole = deflate(CONNECT)
    for name, data, code in [
        ("a byte too long", frame(COMPRESSED, deflate(padded(LIMIT + 1))), 1009),
        ("far too long", frame(COMPRESSED, deflate(padded(200 * LIMIT))), 1009),
        ("too long as sent", frame(RSV1 | TEXT, bytes(40000)) + frame(FIN, bytes(40000)), 1009),
        ("corrupt", frame(COMPRESSED, b"\xff" * 20), 1007),
        ("cut short", frame(COMPRESSED, b"\x00\x40\x00\xbf\xff{}"), 1007),
        ("data after the end", frame(COMPRESSED, finished(CONNECT) + b"more"), 1007),
        ("not UTF-8", frame(COMPRESSED, deflate(b"\xff")), 1007),
        ("binary for JSON", frame(FIN | RSV1 | BINARY, whole), 3501),
        ("compressed ping", frame(FIN | RSV1 | PING, b""), 1002),
        ("RSV1 on a continuation", frame(RSV1 | TEXT, whole) + frame(FIN | RSV1, b""), 1002),
        ("RSV2", frame(COMPRESSED | RSV2, whole), 1002),
        ("unknown opcode", frame(FIN | 3, b""), 1002),
    ]:
        async with connect(URL, proxy=None) as socket:
            socket.transport.write(data)
            await socket.wait_closed()
            equal((name, socket.close_code), (name, code))


async def not_negotiated():
    async with connect(URL, proxy=None, compression=None) as socket:
        await socket.send(CONNECT.decode())
        assert "connect" in json.loads(await socket.recv())
        socket.transport.write(frame(COMPRESSED, deflate(b"{}")))
        await socket.wait_closed()
        equal(socket.close_code, 1002)


async def main():
    for bits in [None, 9]:
        await both_directions(bits)
    for check in [protobuf, accepted, mixed_in_one_read, refused, not_negotiated]:
        await check()


asyncio.run(asyncio.wait_for(main(), 60))
