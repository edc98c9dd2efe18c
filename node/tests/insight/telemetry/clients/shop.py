"""`front` calls `back` through roost's proxy. Prints the trace id. Usage: shop.py http|grpc URL OPERATOR INGEST_KEY"""

import importlib
import json
import sys
import threading
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, HTTPServer

from opentelemetry import propagate, trace
from opentelemetry._logs import SeverityNumber
from opentelemetry.sdk._logs import LoggerProvider
from opentelemetry.sdk._logs.export import SimpleLogRecordProcessor
from opentelemetry.sdk.resources import Resource
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from polling import until

transport, url, operator, token = sys.argv[1:]
package = f"opentelemetry.exporter.otlp.proto.{transport}"
gzip = importlib.import_module("grpc" if transport == "grpc" else package).Compression.Gzip


def options(path: str) -> dict[str, object]:
    endpoint = url if transport == "grpc" else url + path
    return {"endpoint": endpoint, "headers": {"authorization": f"Bearer {token}"}, "compression": gzip}


def tracer(service: str) -> trace.Tracer:
    provider = TracerProvider(resource=Resource.create({"service.name": service}))
    exporter = importlib.import_module(f"{package}.trace_exporter").OTLPSpanExporter(**options("/v1/traces"))
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    return provider.get_tracer("shop")


logs = LoggerProvider(resource=Resource.create({"service.name": "back"}))
log_exporter = importlib.import_module(f"{package}._log_exporter").OTLPLogExporter(**options("/v1/logs"))
logs.add_log_record_processor(SimpleLogRecordProcessor(log_exporter))


class Back(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        if self.path == "/tea":
            with tracer("back").start_as_current_span("brew", propagate.extract(self.headers)) as span:
                logs.get_logger("shop").emit(body="out of 차", severity_number=SeverityNumber.WARN)
                span.record_exception(ValueError("empty"))
                span.set_status(trace.StatusCode.ERROR)
        self.send_response(204)
        self.end_headers()


def send(method: str, path: str, headers: dict[str, str], body: str | None = None) -> int:
    connection = HTTPConnection(url.removeprefix("http://"))
    connection.request(method, path, body, headers)
    return connection.getresponse().status


server = HTTPServer(("127.0.0.1", 0), Back)
threading.Thread(target=server.serve_forever, daemon=True).start()
upstream = {"routes": [{"host": "back.example"}], "servers": [{"url": f"http://127.0.0.1:{server.server_port}"}]}
as_operator = {"authorization": f"Bearer {operator}", "content-type": "application/json"}
assert send("PUT", "/v2/operator/upstreams/back", as_operator, json.dumps(upstream)) == 200
until(lambda: send("GET", "/ready", {"host": "back.example"}) == 204)

attributes = {"sizes": [1, 2], "share": 0.5, "db.password": "hunter2"}
with tracer("front").start_as_current_span("order", attributes=attributes) as order:
    headers = {"host": "back.example"}
    propagate.inject(headers)
    assert send("GET", "/tea", headers) == 204
print(f"{order.get_span_context().trace_id:032x}")
