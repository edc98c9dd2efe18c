"""A gRPC server, and a client that calls it through a proxy.

It prints the port of the server, reads the address of the proxy, and prints what the client has seen.
"""

import json
import queue
from concurrent.futures import ThreadPoolExecutor

import grpc


def shout(requests, context):
    for request in requests:
        yield request.upper()
    context.set_trailing_metadata([("closed-by", "client")])


def refuse(request, context):
    context.abort(grpc.StatusCode.NOT_FOUND, request.decode())


methods = {"Shout": grpc.stream_stream_rpc_method_handler(shout), "Refuse": grpc.unary_unary_rpc_method_handler(refuse)}
server = grpc.server(ThreadPoolExecutor(2), handlers=[grpc.method_handlers_generic_handler("Echo", methods)])
print(server.add_insecure_port("127.0.0.1:0"), flush=True)
server.start()

options = [("grpc.default_authority", "shop.example"), ("grpc.enable_http_proxy", 0)]
seen = []
with grpc.insecure_channel(input(), options) as channel:
    # Each message waits for the answer to the one before: nothing may be buffered on the way.
    outbox = queue.Queue()
    call = channel.stream_stream("/Echo/Shout")(iter(outbox.get, None), timeout=30)
    for word in [b"one", b"two"]:
        outbox.put(word)
        seen.append(next(call).decode())
    outbox.put(None)
    seen += [list(call), call.code().name, dict(call.trailing_metadata())]
    refused = channel.unary_unary("/Echo/Refuse").future(b"no such thing", timeout=30)
    seen += [refused.code().name, refused.details()]
print(json.dumps(seen), flush=True)
server.stop(0).wait()
