"""Objects, versions, uploads in parts and presigned URLs with boto3."""

import base64
import hashlib
import json
import socket
import sys
import urllib.error
import urllib.parse
import urllib.request
from typing import Any

import boto3
from boto3.s3.transfer import TransferConfig
from botocore.client import Config
from botocore.exceptions import ClientError
from polling import until

URL, TOKEN, KEY, SECRET = sys.argv[1:]
MIB = 1 << 20


def client(key: str, secret: str) -> Any:
    """A client as programs make it, with path-style addresses."""
    config = Config(signature_version="s3v4", s3={"addressing_style": "path"}, retries={"max_attempts": 1})
    return boto3.client(
        "s3",
        endpoint_url=URL,
        region_name="eu-west-1",
        aws_access_key_id=key,
        aws_secret_access_key=secret,
        config=config,
    )


def refused(call: Any, **arguments: Any) -> str:
    """The code that a call is refused with."""
    try:
        call(**arguments)
    except ClientError as error:
        return str(error.response["Error"]["Code"])
    raise AssertionError(f"{call} should be refused")


def objects(s3: Any) -> None:
    """Puts, reads, copies and lists objects."""
    s3.create_bucket(Bucket="photos")
    assert refused(s3.create_bucket, Bucket="photos") == "BucketAlreadyOwnedByYou"
    assert [it["Name"] for it in s3.list_buckets()["Buckets"]] == ["photos"]
    names = ["a b+c.txt", "한글/é.txt", "한글/e\u0301.txt", "dots/../x", "dots//y", "50%/z", "ctrl\u0001"]
    for name in names:
        for algorithm in ["CRC32", "CRC32C", "SHA1", "SHA256", "CRC64NVME"][: 5 if name == names[0] else 1]:
            body = f"content of {name}".encode()
            put = s3.put_object(
                Bucket="photos", Key=name, Body=body, ContentType="text/plain", Metadata={"of": "me"}, ChecksumAlgorithm=algorithm
            )
            assert put["ETag"] == f'"{hashlib.md5(body).hexdigest()}"', put
        got = s3.get_object(Bucket="photos", Key=name, ChecksumMode="ENABLED")
        assert got["Body"].read() == body and got["ContentType"] == "text/plain" and got["Metadata"] == {"of": "me"}, got
    listed = [it["Key"] for it in s3.list_objects_v2(Bucket="photos")["Contents"]]
    assert listed == sorted(names), listed
    page = s3.list_objects_v2(Bucket="photos", Delimiter="/")
    assert [it["Prefix"] for it in page["CommonPrefixes"]] == ["50%/", "dots/", "한글/"], page
    pages = s3.get_paginator("list_objects_v2").paginate(Bucket="photos", PaginationConfig={"PageSize": 2})
    assert [it["Key"] for page in pages for it in page["Contents"]] == sorted(names)
    copied = s3.copy_object(Bucket="photos", Key="copy", CopySource={"Bucket": "photos", "Key": names[0]})
    assert copied["CopyObjectResult"]["ETag"] == s3.head_object(Bucket="photos", Key=names[0])["ETag"]
    assert refused(s3.put_object, Bucket="photos", Key="copy", Body=b"x", IfNoneMatch="*") == "PreconditionFailed"
    assert refused(s3.put_object, Bucket="photos", Key="bad", Body=b"x", ContentMD5="AAAAAAAAAAAAAAAAAAAAAA==") == "BadDigest"
    assert refused(s3.get_object, Bucket="photos", Key="bad") == "NoSuchKey"
    assert refused(s3.get_object, Bucket="others", Key="a") == "NoSuchBucket"
    s3.put_object_tagging(Bucket="photos", Key="copy", Tagging={"TagSet": [{"Key": "kind", "Value": "a b"}]})
    assert s3.get_object_tagging(Bucket="photos", Key="copy")["TagSet"] == [{"Key": "kind", "Value": "a b"}]


def uploads(s3: Any) -> None:
    """Uploads in parts, and reads ranges."""
    content = bytes(range(256)) * (12 * MIB // 256) + hashlib.sha512(b"end").digest()
    config = TransferConfig(multipart_threshold=5 * MIB, multipart_chunksize=5 * MIB, max_concurrency=3)
    with open(__file__, "rb") as own:
        s3.upload_fileobj(own, "photos", "own.py")
    import io

    s3.upload_fileobj(io.BytesIO(content), "photos", "large", Config=config)
    head = s3.head_object(Bucket="photos", Key="large")
    assert head["ContentLength"] == len(content) and head["ETag"].endswith('-3"'), head
    back = io.BytesIO()
    s3.download_fileobj("photos", "large", back, Config=config)
    assert back.getvalue() == content
    cut = s3.get_object(Bucket="photos", Key="large", Range=f"bytes={5 * MIB - 3}-{5 * MIB + 3}")
    assert cut["Body"].read() == content[5 * MIB - 3 : 5 * MIB + 4]
    assert refused(s3.get_object, Bucket="photos", Key="large", Range="bytes=99999999-") == "InvalidRange"
    begun = s3.create_multipart_upload(Bucket="photos", Key="parts")["UploadId"]
    name = {"Bucket": "photos", "Key": "parts", "UploadId": begun}
    source = {"Bucket": "photos", "Key": "large"}
    first = s3.upload_part_copy(**name, PartNumber=1, CopySource=source, CopySourceRange=f"bytes=0-{5 * MIB - 1}")
    second = s3.upload_part(**name, PartNumber=3, Body=b"end")
    assert [it["Key"] for it in s3.list_multipart_uploads(Bucket="photos")["Uploads"]] == ["parts"]
    assert [it["PartNumber"] for it in s3.list_parts(**name)["Parts"]] == [1, 3]
    parts = [{"PartNumber": 1, "ETag": first["CopyPartResult"]["ETag"]}, {"PartNumber": 3, "ETag": second["ETag"]}]
    assert refused(s3.complete_multipart_upload, **name, MultipartUpload={"Parts": parts[::-1]}) == "InvalidPartOrder"
    s3.complete_multipart_upload(**name, MultipartUpload={"Parts": parts})
    assert s3.get_object(Bucket="photos", Key="parts")["Body"].read() == content[: 5 * MIB] + b"end"
    aborted = s3.create_multipart_upload(Bucket="photos", Key="gone")["UploadId"]
    s3.abort_multipart_upload(Bucket="photos", Key="gone", UploadId=aborted)
    assert refused(s3.list_parts, Bucket="photos", Key="gone", UploadId=aborted) == "NoSuchUpload"


def checksums(s3: Any) -> None:
    """Objects of parts have checksums, and are read part by part."""
    pieces = [s3.get_object(Bucket="photos", Key="large", PartNumber=1)["Body"].read(), b"end"]
    name = {"Bucket": "photos", "Key": "summed"}
    for algorithm in ["CRC32", "CRC32C", "CRC64NVME", "SHA256"]:
        field, kind = f"Checksum{algorithm}", "COMPOSITE" if algorithm == "SHA256" else "FULL_OBJECT"
        upload = {**name, "UploadId": s3.create_multipart_upload(**name, ChecksumAlgorithm=algorithm, ChecksumType=kind)["UploadId"]}
        first = s3.upload_part_copy(**upload, PartNumber=1, CopySource="photos/large", CopySourceRange=f"bytes=0-{5 * MIB - 1}")
        second = s3.upload_part(**upload, PartNumber=2, Body=pieces[1], ChecksumAlgorithm=algorithm)
        parts = [{"PartNumber": n, "ETag": it["ETag"], field: it[field]} for n, it in [(1, first["CopyPartResult"]), (2, second)]]
        complete = {**upload, "MultipartUpload": {"Parts": parts}, "ChecksumType": kind}
        assert refused(s3.complete_multipart_upload, **complete, **{field: second[field]}) == "BadDigest"
        if kind == "COMPOSITE":
            digest = hashlib.sha256(b"".join(hashlib.sha256(it).digest() for it in pieces)).digest()
            complete[field] = f"{base64.b64encode(digest).decode()}-2"
        done = s3.complete_multipart_upload(**complete)
        # boto3 compares what it reads with the checksum of the full object, or of the part.
        got = s3.get_object(**name, ChecksumMode="ENABLED")
        assert (got[field], got["ChecksumType"]) == (done[field], kind) and got["Body"].read() == b"".join(pieces), got
        last = s3.get_object(**name, PartNumber=2, ChecksumMode="ENABLED")
        assert (last["PartsCount"], last[field], last["Body"].read()) == (2, second[field], b"end"), last
    assert s3.head_object(**name, PartNumber=1)["ContentLength"] == 5 * MIB
    assert s3.head_object(Bucket="photos", Key="large", ChecksumMode="ENABLED")["ChecksumCRC32"].endswith("-3")
    assert refused(s3.get_object, **name, PartNumber=3) == "InvalidPartNumber"
    assert refused(s3.get_object, **name, PartNumber=0) == "InvalidArgument"
    assert refused(s3.get_object, **name, PartNumber=1, Range="bytes=0-1") == "InvalidRequest"
    assert s3.get_object(Bucket="photos", Key="copy", PartNumber=1)["Body"].read().startswith(b"content")
    assert refused(s3.get_object, Bucket="photos", Key="copy", PartNumber=2) == "InvalidPartNumber"


def version_pages(s3: Any) -> None:
    """Pages of any size have each version and each folder once."""
    s3.create_bucket(Bucket="tree")
    s3.put_bucket_versioning(Bucket="tree", VersioningConfiguration={"Status": "Enabled"})
    names = ["a", "b/1", "b/1", "b/2", "b/x/3", "c", "c", "c", "c", "d/1", "e", "e"]
    for name in names:
        s3.put_object(Bucket="tree", Key=name, Body=b"x")
    s3.delete_object(Bucket="tree", Key="d/1")
    cases = [
        ({}, names, []),
        ({"Delimiter": "/"}, [it for it in names if "/" not in it], ["b/", "d/"]),
        ({"Delimiter": "/", "Prefix": "b/"}, ["b/1", "b/1", "b/2"], ["b/x/"]),
    ]
    for size in [1, 2, 3, 1000]:
        for asked, listed, folders in cases:
            pages = list(s3.get_paginator("list_object_versions").paginate(Bucket="tree", **asked, PaginationConfig={"PageSize": size}))
            assert [it["Key"] for page in pages for it in page.get("Versions", [])] == listed, (size, pages)
            assert [it["Prefix"] for page in pages for it in page.get("CommonPrefixes", [])] == folders, (size, pages)


def versions(s3: Any) -> None:
    """Keeps what is replaced and deleted."""
    s3.create_bucket(Bucket="history")
    s3.put_object(Bucket="history", Key="a", Body=b"before")
    s3.put_bucket_versioning(Bucket="history", VersioningConfiguration={"Status": "Enabled"})
    first = s3.put_object(Bucket="history", Key="a", Body=b"one")["VersionId"]
    s3.put_object(Bucket="history", Key="a", Body=b"two")
    s3.delete_object(Bucket="history", Key="a")
    assert refused(s3.get_object, Bucket="history", Key="a") == "NoSuchKey"
    assert s3.get_object(Bucket="history", Key="a", VersionId=first)["Body"].read() == b"one"
    assert s3.get_object(Bucket="history", Key="a", VersionId="null")["Body"].read() == b"before"
    listed = s3.list_object_versions(Bucket="history")
    assert len(listed["Versions"]) == 3 and len(listed["DeleteMarkers"]) == 1, listed
    marker = listed["DeleteMarkers"][0]
    assert marker["IsLatest"]
    s3.delete_object(Bucket="history", Key="a", VersionId=marker["VersionId"])
    assert s3.get_object(Bucket="history", Key="a")["Body"].read() == b"two"
    s3.create_multipart_upload(Bucket="history", Key="unfinished")
    assert refused(s3.delete_bucket, Bucket="history") == "BucketNotEmpty"
    assert len(s3.list_multipart_uploads(Bucket="history")["Uploads"]) == 1
    everything = s3.list_object_versions(Bucket="history")["Versions"]
    wanted = [{"Key": it["Key"], "VersionId": it["VersionId"]} for it in everything]
    assert len(s3.delete_objects(Bucket="history", Delete={"Objects": wanted})["Deleted"]) == 3
    s3.delete_bucket(Bucket="history")


def rules(s3: Any) -> None:
    """Notes rules of a bucket."""
    cors = [{"AllowedMethods": ["PUT"], "AllowedOrigins": ["https://example.com"], "AllowedHeaders": ["*"]}]
    s3.put_bucket_cors(Bucket="photos", CORSConfiguration={"CORSRules": cors})
    assert s3.get_bucket_cors(Bucket="photos")["CORSRules"][0]["AllowedOrigins"] == ["https://example.com"]
    expiry = {"ID": "logs", "Filter": {"Prefix": "logs/"}, "Status": "Enabled", "Expiration": {"Days": 7}}
    s3.put_bucket_lifecycle_configuration(Bucket="photos", LifecycleConfiguration={"Rules": [expiry]})
    assert s3.get_bucket_lifecycle_configuration(Bucket="photos")["Rules"] == [expiry]
    tiers = {**expiry, "Transitions": [{"Days": 1, "StorageClass": "GLACIER"}]}
    code = refused(s3.put_bucket_lifecycle_configuration, Bucket="photos", LifecycleConfiguration={"Rules": [tiers]})
    assert code == "NotImplemented", code


def preflight(url: str, origin: str) -> int:
    """What a browser is told that wants to store something at a URL."""
    headers = {"Origin": origin, "Access-Control-Request-Method": "PUT"}
    try:
        with urllib.request.urlopen(urllib.request.Request(url, method="OPTIONS", headers=headers)) as answer:
            assert answer.headers["Access-Control-Allow-Origin"] == origin
            return int(answer.status)
    except urllib.error.HTTPError as error:
        return int(error.code)


def status(method: str, url: str, body: bytes | None = None) -> int:
    """The status of a request without a client."""
    request = urllib.request.Request(url, data=body, method=method)
    try:
        with urllib.request.urlopen(request) as answer:
            return int(answer.status)
    except urllib.error.HTTPError as error:
        return int(error.code)


def new_key() -> tuple[str, str]:
    """The id and the secret of a new access key."""
    headers = {"Authorization": f"Bearer {TOKEN}", "Content-Type": "application/json"}
    with urllib.request.urlopen(urllib.request.Request(f"{URL}/v2/me/access-keys", b'{"label": "a"}', headers)) as answer:
        key = json.load(answer)
    return key["access_key_id"], key["secret_access_key"]


def presigned(_: Any) -> None:
    """Gives others a URL."""
    s3, name = client(*new_key()), {"Bucket": "photos", "Key": "shared"}
    put = s3.generate_presigned_url("put_object", Params=name, ExpiresIn=60)
    assert status("PUT", put, b"from a browser") == 200
    assert preflight(put, "https://example.com") == 200 and preflight(put, "https://example.org") == 403
    get = s3.generate_presigned_url("get_object", Params=name, ExpiresIn=60)
    with urllib.request.urlopen(get) as answer:
        assert answer.read() == b"from a browser"
    for kind in ["text/html", "image/svg+xml", "video/mp4, text/html", "application/pdf"]:
        shown = {**name, "ResponseContentType": kind, "ResponseContentDisposition": "inline"}
        with urllib.request.urlopen(s3.generate_presigned_url("get_object", Params=shown)) as answer:
            assert ("sandbox" in answer.headers.get("Content-Security-Policy", "")) == (kind != "application/pdf"), kind
    assert status("GET", get.replace("shared", "large")) == 403
    assert status("GET", s3.generate_presigned_url("get_object", Params=name, ExpiresIn=8 * 24 * 3600)) == 400
    assert status("GET", f"{URL}/photos/shared") == 404, "requests without a signature are none of S3"


def keys(s3: Any) -> None:
    """Access keys open what they are for."""
    reader = client(KEY, SECRET)
    assert reader.get_object(Bucket="photos", Key="shared")["Body"].read() == b"from a browser"
    assert refused(reader.put_object, Bucket="photos", Key="shared", Body=b"x") == "AccessDenied"
    assert refused(reader.list_buckets) == "AccessDenied"
    assert refused(client(KEY, "wrong").get_object, Bucket="photos", Key="shared") == "SignatureDoesNotMatch"
    assert refused(client("unknown", "unknown").list_buckets) == "InvalidAccessKeyId"


def deleted_key(s3: Any) -> None:
    """An upload ends with its access key."""
    headers, (key, secret) = {"Authorization": f"Bearer {TOKEN}"}, new_key()
    writer = client(key, secret)
    name = {"Bucket": "photos", "Key": "late"}
    url = urllib.parse.urlsplit(writer.generate_presigned_url("put_object", Params=name))
    with socket.create_connection((url.hostname, url.port)) as connection, connection.makefile("rb") as answers:
        head = f"PUT {url.path}?{url.query} HTTP/1.1\r\nHost: {url.netloc}\r\n"
        connection.sendall(f"{head}Expect: 100-continue\r\nContent-Length: 4\r\n\r\n".encode())
        assert answers.read(25) == b"HTTP/1.1 100 Continue\r\n\r\n"
        deletion = f"{URL}/v2/me/access-keys/{key}"
        urllib.request.urlopen(urllib.request.Request(deletion, headers=headers, method="DELETE")).close()
        until(lambda: refused(writer.get_object, **name) == "InvalidAccessKeyId")
        connection.sendall(b"late")
        assert answers.readline().split()[1] == b"403"
    assert refused(s3.get_object, **name) == "NoSuchKey"


def main() -> None:
    """Uses everything once."""
    s3 = client(TOKEN, TOKEN)
    for use in [objects, uploads, checksums, version_pages, versions, rules, presigned, keys, deleted_key]:
        use(s3)


main()
