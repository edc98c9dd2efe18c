"""Sends events with the clients of PostHog and Segment, then reads them with pyarrow: through S3, and as an export."""

import datetime
import json
import sys
import tempfile
import urllib.request

import posthog
import pyarrow.dataset
import pyarrow.fs
import pyarrow.parquet
from segment.analytics import Client
from polling import until

url, key, token, operator = sys.argv[1:]
errors = []
week_ago = datetime.datetime.now(datetime.timezone.utc) - datetime.timedelta(days=7)


def note(error, _events):
    errors.append(str(error))


def operate(path, body=None):
    headers = {"Authorization": f"Bearer {operator}", "Content-Type": "application/json"}
    request = urllib.request.Request(f"{url}/v2/operator/{path}", body and json.dumps(body).encode(), headers)
    return urllib.request.urlopen(request).read()


# Each client sends the same event again.
for compression in ["none", "gzip", "deflate"]:
    client = posthog.Posthog(key, host=url, on_error=note, capture_compression=compression)
    client.capture("paid", distinct_id="ann", properties={"sum": 3, "for": "차"}, uuid="0193f0a0-0000-7000-8000-000000000001")
    client.capture(compression, distinct_id="ben", timestamp=week_ago)
    client.shutdown()

client = Client(key, host=url, on_error=note, gzip=True)
client.track("cho", "ordered", {"sum": 5})
client.identify("cho", {"plan": "free"})
client.page(anonymous_id="device", name="Home")
client.shutdown()
assert not errors, errors

sent = datetime.datetime.now(datetime.timezone.utc).isoformat()
until(lambda: (json.loads(operate("warehouse"))["loaded_until"] or "") > sent)

s3 = pyarrow.fs.S3FileSystem(access_key=token, secret_key=token, endpoint_override=url, region="us-east-1")
events = pyarrow.dataset.dataset("lake/events", filesystem=s3, partitioning="hive").to_table().to_pylist()
found = [
    [it["source"], it["event"], it["user_id"], it["anonymous_id"], json.loads(it["properties"]).get("sum"), it["day"] == str(week_ago.date())]
    for it in events
    if it["source"] in ("posthog", "segment")
]
# pyarrow gets a path: its threads may release a Python file object while the interpreter exits, which aborts the process.
with tempfile.NamedTemporaryFile() as file:
    file.write(operate("sql?format=parquet", {"sql": "SELECT 1 AS a, 0.5 AS b, '차' AS c, NULL AS d"}))
    file.flush()
    export = pyarrow.parquet.read_table(file.name).to_pylist()
print(json.dumps({"events": sorted(found), "export": export}))
