"""Uses stores with redis-py, unchanged, and fails where an answer is not that of Redis.

python redis_py.py SHARDED_URL SINGLE_URL SINGLE_URL_AT_ANOTHER_NODE LARGE_VALUE_MIB
"""

import random
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlsplit

import redis
from redis.backoff import NoBackoff
from redis.exceptions import AuthenticationError, ClusterCrossSlotError, LockNotOwnedError
from redis.exceptions import ResponseError, WatchError
from redis.retry import Retry

sharded_url, url, other_url, large_mib = sys.argv[1:]

TIMEOUT_SECONDS = 60
# A retry would hide a connection that the server has closed.
STRICT = {"socket_timeout": TIMEOUT_SECONDS, "retry": Retry(NoBackoff(), 0)}


def same(got, expected):
    assert got == expected, f"expected {expected!r}, but got {got!r}"


def refused(kind, text, call, *arguments):
    try:
        said = call(*arguments)
    except kind as error:
        assert text in str(error), error
        return
    raise AssertionError(f"expected {kind.__name__}, but it said {said!r}")


def until(holds):
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not holds():
        assert time.monotonic() < deadline
        time.sleep(0.02)


def strings(one, other):
    binary = bytes(range(256))
    same(one.set(binary, binary, nx=True, ex=1000), True)
    same(other.set(binary, "no", nx=True), None)
    same(other.get(binary), binary)
    assert 0 < other.ttl(binary) <= 1000
    same([one.incrby("count", 5), other.decr("count"), one.incrbyfloat("count", 0.5)], [5, 4, 4.5])
    one.mset({"a": 1, "b": 2})
    same(other.mget("a", "missing", "b"), [b"1", None, b"2"])
    same(set(other.scan_iter(count=2)), {binary, b"count", b"a", b"b"})
    one.pexpire("a", 1)
    until(lambda: not other.exists("a"))
    refused(ResponseError, "WRONGTYPE", one.lpush, "b", 1)
    refused(ResponseError, "unknown command", one.execute_command, "NOSUCH")


def collections(one, other):
    same(one.hset("hash", mapping={"a": 1, "b": 2}), 2)
    same(other.hgetall("hash"), {b"a": b"1", b"b": b"2"})
    same(one.rpush("list", 1, 2, 3), 3)
    same([other.lpop("list"), other.lrange("list", 0, -1)], [b"1", [b"2", b"3"]])
    same(one.sadd("set", "a", "b", "a"), 2)
    same(other.smembers("set"), {b"a", b"b"})
    same(one.zadd("scores", {"a": 1.5, "b": float("-inf")}), 2)
    same([tuple(it) for it in other.zrange("scores", 0, -1, withscores=True)], [(b"b", float("-inf")), (b"a", 1.5)])
    same([other.zscore("scores", "a"), other.zscore("scores", "c")], [1.5, None])


def streams(one, other):
    item = one.xadd("stream", {"a": 1})
    same(other.xrange("stream"), [(item, {b"a": b"1"})])
    one.xgroup_create("stream", "group", 0)
    assert other.xreadgroup("group", "ann", {"stream": ">"})
    same(one.xpending("stream", "group")["consumers"], [{"name": b"ann", "pending": 1}])
    same([one.xack("stream", "group", item), other.xpending("stream", "group")["pending"]], [1, 0])


def pipelines(one, other):
    pipeline = one.pipeline(transaction=False)
    for _ in range(500):
        pipeline.incr("count").get("count")
    same(pipeline.execute(), [it for count in range(1, 501) for it in (count, b"%d" % count)])
    said = one.pipeline().set("a", 1).lpush("a", 1).incr("a").execute(raise_on_error=False)
    same([said[0], type(said[1]), said[2]], [True, ResponseError, 2])
    with one.pipeline() as watching:
        watching.watch("a")
        other.incr("a")
        watching.multi()
        refused(WatchError, "", watching.set("a", 0).execute)
    same(one.get("a"), b"3")


def locks(one, other):
    mine, theirs = one.lock("lock", timeout=1000), other.lock("lock", timeout=1000)
    same([mine.acquire(blocking=False), theirs.acquire(blocking=False)], [True, False])
    mine.extend(1000)
    assert other.ttl("lock") > 1000
    mine.release()
    same(theirs.acquire(blocking=False), True)
    theirs.extend(0.01, replace_ttl=True)
    same(mine.acquire(blocking_timeout=TIMEOUT_SECONDS), True)
    refused(LockNotOwnedError, "", theirs.release)


def blocking_pops(one, other):
    with ThreadPoolExecutor() as threads:
        popped = threads.submit(other.blpop, ["first", "second"], TIMEOUT_SECONDS)
        until(lambda: other.info("clients")["blocked_clients"] == 1)
        one.rpush("second", "item")
        same(tuple(popped.result()), (b"second", b"item"))
    same(one.blpop("first", 0.01), None)


def channels(one, other):
    def receive():
        message = subscriber.get_message(timeout=TIMEOUT_SECONDS)
        return message["type"], message["channel"], message["data"]

    with other.pubsub() as subscriber:
        subscriber.subscribe("news")
        subscriber.psubscribe("n*")
        same([receive(), receive()], [("subscribe", b"news", 1), ("psubscribe", b"n*", 2)])
        same(one.pubsub_numsub("news"), [(b"news", 1)])
        same(one.publish("news", "hello"), 2)
        same([receive(), receive()], [("message", b"news", b"hello"), ("pmessage", b"news", b"hello")])
    until(lambda: one.publish("news", "to nobody") == 0)


def large_value():
    one, other = redis.from_url(url, **STRICT), redis.from_url(other_url, **STRICT)
    value = random.Random(0).randbytes(int(large_mib) << 20)
    one.set("large", value)
    same(other.get("large") == value, True)


def passwords():
    place = urlsplit(url)
    at = {"host": place.hostname, "port": place.port, **STRICT}
    same(redis.Redis(password=place.password, **at).exists("large"), 1)
    refused(AuthenticationError, "", redis.Redis(username=place.username, password="wrong", **at).ping)
    # Without a password it is in the open store.
    same(redis.Redis(**at).exists("large"), 0)


def cluster():
    client = redis.RedisCluster.from_url(sharded_url, **STRICT)
    values = {b"key:%d" % it: b"%d" % it for it in range(100)}
    pipeline = client.pipeline()
    for key, value in values.items():
        pipeline.set(key, value)
    assert all(pipeline.execute())
    same(client.mget_nonatomic(list(values)), list(values.values()))
    same(sorted(client.scan_iter(match="key:*", count=1000)), sorted(values))
    primaries = [client.get_redis_connection(it) for it in client.get_primaries()]
    same([len(primaries), len(client.cluster_shards())], [3, 3])
    same(sorted(client.keys(target_nodes=client.PRIMARIES)), sorted(values))
    same(client.dbsize(target_nodes=client.PRIMARIES), len(values))
    same([client.dbsize(), len(client.keys())], [len(values)] * 2)
    same(sum(it.info().get("db0", {"keys": 0})["keys"] for it in primaries), len(values))
    library = "#!lua name=one\nredis.register_function('one', function() return 1 end)"
    client.function_load(library)
    same(client.fcall("one", 1, "key:1"), 1)
    refused(redis.ResponseError, "", client.function_load, library + " -- another")
    client.function_delete("one")
    same(client.pipeline(transaction=True).incr("{ann}:a").incr("{ann}:b").execute(), [1, 1])
    same(client.eval("return redis.call('MGET', unpack(KEYS))", 2, "{ann}:a", "{ann}:b"), [b"1", b"1"])
    with client.lock("lock", timeout=1000):
        same(client.exists("lock"), 1)
    plain = redis.from_url(sharded_url, **STRICT)
    same([plain.get(it) for it in list(values)[:20]], list(values.values())[:20])
    refused(ClusterCrossSlotError, "", plain.mget, "key:1", "key:2")
    # For a plain client every node counts the whole store.
    same(plain.dbsize(), len(values) + 2)
    # Jedis asks only the primary of a hash tag, and both kinds of clients may ask all.
    jedis = redis.RedisCluster.from_url(sharded_url, lib_name="jedis", **STRICT)
    for key in (b"{%d}:a" % it for it in range(20)):
        jedis.set(key, 1)
        pattern, owner = key[:-1] + b"*", jedis.get_node_from_key(key)
        same(list(jedis.get_redis_connection(owner).scan_iter(match=pattern, count=1000)), [key])
        for asker, nodes in ((jedis, owner), (jedis, jedis.PRIMARIES), (client, client.PRIMARIES)):
            same(asker.keys(pattern, target_nodes=nodes), [key])


def subscribers_of_replicas():
    # Jedis is told of replicas, as all clients are without cluster ports.
    client = redis.RedisCluster.from_url(sharded_url, lib_name="jedis", **STRICT)
    nodes = [client.get_redis_connection(it).client() for it in client.get_primaries() + client.get_replicas()]
    with redis.from_url(sharded_url, **STRICT).pubsub() as subscriber:
        for subscribe, count in (("SUBSCRIBE", "NUMSUB"), ("SSUBSCRIBE", "SHARDNUMSUB")):
            subscriber.execute_command(subscribe, "room")
            subscriber.parse_response()
            for mode, counts in (("PING", [1, 1, 1]), ("READONLY", [1, 0, 0]), ("READWRITE", [1, 1, 1])):
                assert all(it.execute_command(mode) for it in nodes)
                same([it.execute_command("PUBSUB", count, "room")[1] for it in nodes], counts)


for protocol in (2, 3):
    clients = [redis.from_url(it, protocol=protocol, **STRICT) for it in (url, other_url)]
    for case in (strings, collections, streams, pipelines, locks, blocking_pops, channels):
        print(f"RESP{protocol}: {case.__name__}", file=sys.stderr)
        clients[0].flushdb()
        case(*clients)
large_value()
passwords()
cluster()
subscribers_of_replicas()
