"""Records the same metrics over HTTP and gRPC, the latter as deltas. Usage: meters.py URL TOKEN"""

import os
import sys

from opentelemetry.exporter.otlp.proto.grpc.metric_exporter import OTLPMetricExporter as Grpc
from opentelemetry.exporter.otlp.proto.http.metric_exporter import OTLPMetricExporter as Http
from opentelemetry.sdk.metrics import MeterProvider
from opentelemetry.sdk.metrics.export import PeriodicExportingMetricReader

os.environ["OTEL_EXPORTER_OTLP_ENDPOINT"] = sys.argv[1]
os.environ["OTEL_EXPORTER_OTLP_HEADERS"] = f"authorization=Bearer%20{sys.argv[2]}"
for exporter, temporality in [(Http, "cumulative"), (Grpc, "delta")]:
    os.environ["OTEL_SERVICE_NAME"] = temporality
    os.environ["OTEL_EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE"] = temporality
    provider = MeterProvider(metric_readers=[PeriodicExportingMetricReader(exporter())])
    meter = provider.get_meter("shop")
    orders, wait, stock = meter.create_counter("orders"), meter.create_histogram("wait", "ms"), meter.create_gauge("stock")
    for value in [30, 90]:
        orders.add(value, {"shop.tea": "green"})
        wait.record(value)
        stock.set(7)
        provider.force_flush()
    provider.shutdown()
