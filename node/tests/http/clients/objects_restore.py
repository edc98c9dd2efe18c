"""A bucket comes back from a backup with all its versions, and frees all its space when it is emptied.

Arguments: the URL of a node, the token of the account ann, the operator token, and an empty folder.
"""
import json
import os
import sys
import time
import urllib.request

import boto3
from botocore.config import Config

url, token, operator, target = sys.argv[1:]
config = Config(proxies={}, s3={"addressing_style": "path"})
s3 = boto3.client("s3", endpoint_url=url, aws_access_key_id=token, aws_secret_access_key=token, region_name="us-east-1", config=config)
opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def api(path, body=None, bearer=operator):
    headers = {"Authorization": f"Bearer {bearer}", "Content-Type": "application/json"}
    return json.load(opener.open(urllib.request.Request(f"{url}/v2/{path}", body and json.dumps(body).encode(), headers)))


def until(read, holds):
    for _ in range(1200):
        if holds(found := read()):
            return found
        time.sleep(0.05)
    raise AssertionError(found)


def complete(path, **order):
    api(f"operator/{path}", {"target": target, **order})
    return until(lambda: api(f"operator/{path}"), lambda it: not it.get("running") and not it.get("progress"))


def restore(name, **more):
    return complete("restores", account="ann", bucket="photos", name=name, **more)


def contents(bucket):
    listed = s3.list_object_versions(Bucket=bucket)
    for version in listed["Versions"]:
        got = s3.get_object(Bucket=bucket, Key=version["Key"], VersionId=version["VersionId"])
        version["content"] = (hash(got["Body"].read()), got["Metadata"], got["ContentType"], got.get("TagCount"))
    return listed["Versions"] + listed["DeleteMarkers"]


def await_empty():
    until(lambda: api("me/storage", bearer=token), lambda it: it["used_bytes"] == it["objects"] == 0)


def empty(bucket):
    s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": it["Key"], "VersionId": it["VersionId"]} for it in before]})


s3.create_bucket(Bucket="photos")
s3.put_object(Bucket="photos", Key="새", Body=b"text " * 9000, ContentType="text/plain", Metadata={"by": "ann"}, Tagging="a=b")
s3.put_bucket_versioning(Bucket="photos", VersioningConfiguration={"Status": "Enabled"})
for number in range(20):
    s3.put_object(Bucket="photos", Key=f"inline/{number % 12}", Body=os.urandom(8000))
s3.delete_object(Bucket="photos", Key="새")
place = {"Bucket": "photos", "Key": "parts"}
place["UploadId"] = s3.create_multipart_upload(**place)["UploadId"]
parts = [{"PartNumber": n, "ETag": s3.upload_part(**place, PartNumber=n, Body=os.urandom(size))["ETag"]} for n, size in [(1, 5 << 20), (3, 9)]]
s3.complete_multipart_upload(**place, MultipartUpload={"Parts": parts})
s3.copy_object(Bucket="photos", Key="same parts", CopySource="photos/parts")
rule = {"ID": "old", "Status": "Enabled", "Filter": {"Prefix": ""}, "Expiration": {"Days": 1}}
s3.put_bucket_lifecycle_configuration(Bucket="photos", LifecycleConfiguration={"Rules": [rule]})
before = contents("photos")
assert complete("backups")["failure"] is None

# The account still has the blobs.
view = restore("shared")
assert view["failure"] is None and "lifecycle" in view["left_out"][0], view
empty("photos")
assert contents("shared") == before
assert s3.get_bucket_versioning(Bucket="shared")["Status"] == "Enabled"
empty("shared")
await_empty()

# The restore fails behind its first objects, and removes them.
os.rename(f"{target}/blobs", f"{target}/aside")
assert restore("copied")["failure"]["code"] == "backup_damaged"
await_empty()
assert len(restore("rest", skip_lost_blobs=True)["left_out"]) == 4
assert s3.list_objects_v2(Bucket="rest")["KeyCount"] == 12
empty("rest")
os.rename(f"{target}/aside", f"{target}/blobs")

assert restore("copied")["failure"] is None
assert contents("copied") == before
empty("copied")
await_empty()
