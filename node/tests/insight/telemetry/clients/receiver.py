"""An OTLP receiver that refuses its first two requests of each signal, large ones, and those with the word
poison. Prints its URL, then each record as JSON, and "poisoned"."""

import gzip
import json
import time
from collections import Counter
from http.server import BaseHTTPRequestHandler, HTTPServer

from opentelemetry.proto.collector.logs.v1.logs_service_pb2 import ExportLogsServiceRequest
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest

attempts: Counter[str] = Counter()
retry_at: dict[str, float] = {}


def records(path: str, body: bytes) -> list[tuple[object, str]]:
    if path == "/v1/traces":
        groups = ExportTraceServiceRequest.FromString(body).resource_spans
        return [(g.resource, span.name) for g in groups for scope in g.scope_spans for span in scope.spans]
    groups = ExportLogsServiceRequest.FromString(body).resource_logs
    return [(g.resource, it.body.string_value) for g in groups for scope in g.scope_logs for it in scope.log_records]


class Receiver(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        body = gzip.decompress(self.rfile.read(int(self.headers["content-length"])))
        attempts[self.path] += 1
        if time.monotonic() < retry_at.get(self.path, 0):
            raise SystemExit("Retry-After was ignored")
        if attempts[self.path] <= 2 or self.headers["x-key"] != "open":
            retry_at[self.path] = time.monotonic() + 2
            self.send_response(503)
            self.send_header("retry-after", "2")
        elif len(body) > 4000:
            self.send_response(413)
        elif b"poison" in body:
            print('"poisoned"', flush=True)
            self.send_response(500)
        else:
            for resource, text in records(self.path, body):
                print(json.dumps(f"{resource.attributes[0].value.string_value} {text.strip()}"), flush=True)
            self.send_response(200)
        self.end_headers()


server = HTTPServer(("127.0.0.1", 0), Receiver)
print(f"http://127.0.0.1:{server.server_port}", flush=True)
server.serve_forever()
