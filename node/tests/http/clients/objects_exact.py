"""What boto3 asks for is done or refused: conditions, links, forms, versions, rules, public buckets."""

import json
import pathlib
import shutil
import sys
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timezone
from typing import Any

import boto3
from botocore import UNSIGNED
from botocore.auth import S3SigV4Auth, S3SigV4QueryAuth
from botocore.awsrequest import AWSRequest
from botocore.client import Config
from botocore.credentials import Credentials
from botocore.exceptions import ClientError

URL, TOKEN, OWNER, STORE = sys.argv[1:]
LONG_AGO = datetime(2000, 1, 1, tzinfo=timezone.utc)
FAR_AHEAD = datetime(2099, 1, 1, tzinfo=timezone.utc)
NEW_KEY = urllib.request.Request(
    f"{URL}/v2/me/access-keys", b"{}", {"Authorization": f"Bearer {TOKEN}", "Content-Type": "application/json"}
)
with urllib.request.urlopen(NEW_KEY) as created:
    CREATED = json.load(created)
KEY = (CREATED["access_key_id"], CREATED["secret_access_key"])


def client(signature: Any = "s3v4", url: str = URL, key: tuple[str, str] = KEY) -> Any:
    """A client that signs so."""
    config = Config(signature_version=signature, s3={"addressing_style": "path"}, retries={"total_max_attempts": 1})
    return boto3.client(
        "s3", endpoint_url=url, region_name="us-east-1", aws_access_key_id=key[0], aws_secret_access_key=key[1], config=config
    )


def refusal(call: Any, **arguments: Any) -> Any:
    """The response with which a call is refused."""
    try:
        call(**arguments)
    except ClientError as error:
        return error.response
    raise AssertionError(f"{call} should be refused: {arguments}")


def refused(call: Any, **arguments: Any) -> str:
    """Its code."""
    return str(refusal(call, **arguments)["Error"]["Code"])


def send(method: str, url: str, body: bytes | None = None, headers: dict[str, str] | None = None) -> tuple[int, bytes, Any]:
    """A request without a client: status, body, headers."""
    try:
        with urllib.request.urlopen(urllib.request.Request(url, body, headers or {}, method=method)) as answer:
            return answer.status, answer.read(), answer.headers
    except urllib.error.HTTPError as error:
        return error.code, error.read(), error.headers


def link(method: str, target: str) -> str:
    """A presigned URL with any query."""
    request = AWSRequest(method, URL + target)
    S3SigV4QueryAuth(Credentials(*KEY), "s3", "us-east-1").add_auth(request)
    return str(request.url)


def promises(s3: Any, box: dict[str, str]) -> None:
    """What would not be kept is refused, and nothing is stored."""
    name = {**box, "Key": "a"}
    for asked, code in [
        ({"ObjectLockMode": "COMPLIANCE", "ObjectLockRetainUntilDate": FAR_AHEAD}, "NotImplemented"),
        ({"SSECustomerAlgorithm": "AES256", "SSECustomerKey": "k" * 32}, "NotImplemented"),
        ({"ServerSideEncryption": "AES256"}, "NotImplemented"),
        ({"StorageClass": "GLACIER"}, "NotImplemented"),
        ({"ACL": "public-read"}, "AccessControlListNotSupported"),
        ({"ExpectedBucketOwner": "123456789012"}, "AccessDenied"),
        ({"Tagging": "a=1&a=2"}, "InvalidTag"),
        ({"Metadata": {"snowball-auto-extract": "true"}}, "NotImplemented"),
    ]:
        assert refused(s3.put_object, **name, **asked) == code == refused(s3.create_multipart_upload, **name, **asked), asked
    assert refused(s3.create_bucket, Bucket="locked", ObjectLockEnabledForBucket=True) == "NotImplemented"
    tagged = b"<CreateBucketConfiguration><Tags><Tag><Key>a</Key><Value>b</Value></Tag></Tags></CreateBucketConfiguration>"
    assert send("PUT", link("PUT", "/tagged"), tagged)[0] == 501 == send("GET", link("GET", f"/{box['Bucket']}?events=a"))[0]
    assert refused(s3.get_object, **name) == "NoSuchKey"
    s3.put_object(**name, Body=b"kept", ACL="private", StorageClass="STANDARD", ExpectedBucketOwner=OWNER)
    for method, query in [("DELETE", "acl"), ("PUT", "renameObject")]:
        assert send(method, link(method, f"/{box['Bucket']}/a?{query}="))[0] == 501
    assert s3.get_object(**name)["Body"].read() == b"kept"
    _, body, headers = send("GET", link("GET", f"/{box['Bucket']}/none"))
    assert f"<RequestId>{headers['x-amz-request-id']}</RequestId>" in body.decode(), body
    s3.put_object(**box, Key="b\x01")
    assert b"<Key>b&#x1;</Key>" in send("GET", link("GET", f"/{box['Bucket']}"))[1]
    assert b"<Key>b&#x1;</Key>" in send("POST", link("POST", f"/{box['Bucket']}/b%01?uploads="), b"")[1]
    assert refused(s3.get_object, **box, Key="c\x01") == "NoSuchKey"


def conditions(s3: Any, box: dict[str, str]) -> None:
    """Conditions spare an object that has changed."""
    name, other = {**box, "Key": "a"}, {**box, "Key": "b"}
    old = s3.put_object(**name, Body=b"old")["ETag"]
    new = s3.put_object(**name, Body=b"newer", CacheControl="max-age=9", ContentEncoding="gzip, aws-chunked")["ETag"]
    known = refusal(s3.get_object, **name, IfNoneMatch=f"{old}, {new}")["ResponseMetadata"]
    assert (known["HTTPStatusCode"], known["HTTPHeaders"]["etag"], known["HTTPHeaders"]["cache-control"]) == (304, new, "max-age=9")
    assert s3.head_object(**name)["ContentEncoding"] == "gzip"
    url = s3.generate_presigned_url("get_object", Params=name)
    assert [send("GET", url, headers={"Range": "bytes=3-", "If-Range": it})[1] for it in (old, new)] == [b"newer", b"er"]

    upload = {**other, "UploadId": s3.create_multipart_upload(**other)["UploadId"], "PartNumber": 1}
    for asked in [{"CopySourceIfMatch": old}, {"CopySourceIfUnmodifiedSince": LONG_AGO}, {"CopySourceIfModifiedSince": FAR_AHEAD}]:
        assert refused(s3.copy_object, **other, CopySource=name, **asked) == "PreconditionFailed"
        assert refused(s3.upload_part_copy, **upload, CopySource=name, **asked) == "PreconditionFailed"
    copy = link("PUT", f"/{box['Bucket']}/b?x-amz-copy-source={box['Bucket']}%2Fa")
    assert [send("PUT", copy, headers={"If-None-Match": "*"})[0] for _ in range(2)] == [200, 412]

    for asked in [{"IfMatch": old}, {"IfMatchSize": 3}, {"IfMatchLastModifiedTime": LONG_AGO}]:
        assert refused(s3.delete_object, **name, **asked) == "PreconditionFailed"
    done = s3.delete_objects(**box, Delete={"Objects": [{"Key": "a", "ETag": old}, {"Key": "b", "ETag": new}]})
    assert [(it["Key"], it["Code"]) for it in done["Errors"]] == [("a", "PreconditionFailed")] and done["Deleted"] == [{"Key": "b"}]
    for _ in range(2):
        s3.delete_object(**name, IfMatch=new)
    assert refused(s3.put_object, **name, IfMatch=new) == "NoSuchKey"


def links(s3: Any, box: dict[str, str]) -> None:
    """Links of both versions store what they were signed with, and nothing else."""
    name, bucket = {**box, "Key": "a"}, box["Bucket"]
    url = link("PUT", f"/{bucket}/a?x-amz-meta-by=ann&x-amz-tagging=state%3Dnew&x-amz-checksum-crc32=AAAAAA%3D%3D")
    assert send("PUT", url, b"secret")[0] == 200
    assert s3.head_object(**name)["Metadata"] == {"by": "ann"}
    assert s3.get_object_tagging(**name)["TagSet"] == [{"Key": "state", "Value": "new"}]
    assert send("PUT", link("PUT", f"/{bucket}/b?x-amz-checksum-crc32=AAAAAQ%3D%3D"), b"x")[0] == 400
    assert send("PUT", link("PUT", f"/{bucket}/b"), headers={"x-amz-copy-source": f"{bucket}/a"})[0] == 403

    old = client("s3")
    url = old.generate_presigned_url("put_object", Params={**name, "Metadata": {"by": "ben"}, "ContentType": "text/plain"})
    assert send("PUT", url.replace("ben", "eve"), b"two", {"Content-Type": "text/plain"})[0] == 403
    assert send("PUT", url, b"two", {"Content-Type": "text/plain"})[0] == 200
    _, body, headers = send("GET", old.generate_presigned_url("get_object", Params=name) + "&x-id=GetObjectTagging")
    assert (body, headers["x-amz-meta-by"]) == (b"two", "ben")
    assert send("GET", old.generate_presigned_url("get_object", Params=name, ExpiresIn=8 * 86400))[0] == 400
    assert send("GET", link("GET", f"/{bucket}/a").replace("Expires=", "Expires=-"))[0] == 403
    assert refused(old.list_buckets) == "InvalidRequest"


def undated(s3: Any, box: dict[str, str]) -> None:
    """An `Expires` that is no date is stored. The request is verified like any other."""
    url = f"{URL}/{box['Bucket']}/a"

    def signed(method: str, target: str, body: bytes, headers: dict[str, str]) -> dict[str, str]:
        request = AWSRequest(method, target, headers, body)
        if "x-amz-trailer" in headers:
            request.context["checksum"] = {"request_algorithm": {"in": "trailer"}}
        S3SigV4Auth(Credentials(*KEY), "s3", "us-east-1").add_auth(request)
        return dict(request.headers)

    def stored() -> tuple[bytes, str]:
        _, body, headers = send("GET", link("GET", f"/{box['Bucket']}/a"))
        return body, headers["Expires"]

    headers = signed("PUT", url, b"one", {"Expires": "0"})
    assert send("PUT", url, b"one", headers)[0] == 200 and stored() == (b"one", "0")
    assert send("PUT", url, b"one", {**headers, "Expires": "-1"})[0] == 403 and send("PUT", url, b"two", headers)[0] >= 400
    assert send("PUT", f"{URL}/public/{OWNER}/{box['Bucket']}/a", b"two", {"Expires": "0"})[0] == 403 and stored() == (b"one", "0")
    for expires in ["never", "Thu, 01 Jan 2099 00:00:00 GMT"]:
        assert send("PUT", link("PUT", f"/{box['Bucket']}/a"), b"two", {"Expires": expires})[0] == 200 and stored() == (b"two", expires)

    framed = {"Expires": "-1", "Content-Encoding": "aws-chunked", "x-amz-decoded-content-length": "1"}
    for crc32, status in [("AAAAAQ==", 400), ("jNwWgw==", 200)]:
        body = f"1\r\nx\r\n0\r\nx-amz-checksum-crc32:{crc32}\r\n\r\n".encode()
        assert send("PUT", url, body, signed("PUT", url, body, {**framed, "x-amz-trailer": "x-amz-checksum-crc32"}))[0] == status
    assert stored() == (b"x", "-1")

    assert send("POST", f"{url}?uploads", b"", signed("POST", f"{url}?uploads", b"", {"Expires": "soon"}))[0] == 200
    upload = {**box, "Key": "a", "UploadId": s3.list_multipart_uploads(**box)["Uploads"][0]["UploadId"]}
    part = {"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"part")["ETag"]}
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
    assert stored() == (b"part", "soon")


def accents(s3: Any, box: dict[str, str]) -> None:
    """Headers beyond ASCII come back byte for byte. Python's HTTP client takes bytes for Latin-1."""
    name, target, text = {**box, "Key": "a"}, f"/{box['Bucket']}/a", 'attachment; filename="résumé 한.pdf"'

    def stored(header: str = "Content-Disposition", query: str = "") -> bytes:
        return str(send("GET", link("GET", target + query))[2][header]).encode("latin-1")

    s3.put_object(**name, Body=b"1" * (2 << 20), ContentDisposition=text, ContentType='text/plain; name="é"')
    assert stored() == text.encode() and stored("Content-Type") == 'text/plain; name="é"'.encode()
    assert stored(query="?response-content-disposition=%C3%A9") == "é".encode()
    s3.copy_object(**name, CopySource=name, MetadataDirective="REPLACE", ContentDisposition="ü")
    assert stored() == "ü".encode()
    upload = {**name, "UploadId": s3.create_multipart_upload(**name, ContentDisposition=text)["UploadId"]}
    part = {"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"part")["ETag"]}
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
    assert stored() == text.encode()
    assert send("PUT", link("PUT", target), b"two", {"Content-Disposition": "résumé"})[0] == 200 and stored() == b"r\xe9sum\xe9"
    fixed = s3.generate_presigned_url("put_object", Params={**name, "ContentDisposition": "inline"})
    assert send("PUT", fixed, b"three", {"Content-Disposition": "é"})[0] == 403


def forms(s3: Any, box: dict[str, str]) -> None:
    """Forms store a file under its name, with their tags and checksums."""

    def post(fields: dict[str, str], *rules: list[str], file: str = "sent", end: str = "--line--\r\n") -> tuple[int, bytes, Any]:
        conditions = list(rules) or [["eq", f"${name}", value] for name, value in fields.items()]
        form = s3.generate_presigned_post(**box, Key="in/${filename}", Fields=dict(fields), Conditions=conditions)
        parts = [f'name="{name}"\r\n\r\n{value}' for name, value in form["fields"].items()]
        parts += [f'name="file"; filename="é.txt"\r\n\r\n{file}']
        body = "".join(f"--line\r\nContent-Disposition: form-data; {it}\r\n" for it in parts) + end
        return send("POST", form["url"], body.encode(), {"Content-Type": "multipart/form-data; boundary=line"})

    assert post({"acl": "public-read"})[0] == 400 == post({"x-amz-checksum-crc32": "AAAAAQ=="})[0]
    assert post({"x-amz-checksum-sha512": "AAAA"})[0] == 501 and post({"Expires": "0"})[0] == 204
    for kind, status in [("audio/webm;codecs=vp8,opus", 204), ("text/html", 403), ("audio/ogg,text/html", 403)]:
        assert post({"Content-Type": kind}, ["starts-with", "$Content-Type", "audio/"])[0] == status, kind
    button = '--line\r\nContent-Disposition: form-data; name="submit"\r\n\r\nUpload\r\n--line--\r\n'
    for size, end in [(0, button), (300_000, button), (4, "--line--"), (130 << 20, "--line--\r\n")]:
        assert post({}, file="x" * size, end=end)[0] == 204, size
        assert s3.head_object(**box, Key="in/é.txt")["ContentLength"] == size
    tags = "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"
    status, body, _ = post({"tagging": tags, "success_action_status": "201"})
    assert status == 201 and "<Key>in/é.txt</Key>" in body.decode(), body
    assert s3.get_object_tagging(**box, Key="in/é.txt")["TagSet"] == [{"Key": "a", "Value": "b"}]


def uploads(s3: Any, box: dict[str, str]) -> None:
    """An upload belongs to its key, is listed in pages, and can be completed twice."""
    begun = [
        (it, s3.create_multipart_upload(**box, Key=it, ChecksumAlgorithm="CRC32", ChecksumType="FULL_OBJECT")["UploadId"])
        for it in ["a", "a", "b/1", "b/2", "c"]
    ]
    pages = list(s3.get_paginator("list_multipart_uploads").paginate(**box, Delimiter="/", PaginationConfig={"PageSize": 1}))
    assert sorted((it["Key"], it["UploadId"]) for page in pages for it in page.get("Uploads", [])) == sorted(
        it for it in begun if "/" not in it[0]
    )
    assert len(pages) == 4 and pages[2]["CommonPrefixes"] == [{"Prefix": "b/"}], pages

    upload = {**box, "Key": "a", "UploadId": begun[0][1]}
    part = s3.upload_part(**upload, PartNumber=1, Body=b"part")
    parts = {"MultipartUpload": {"Parts": [{"PartNumber": 1, "ETag": part["ETag"]}]}}
    for call, more in [
        (s3.upload_part, {"PartNumber": 2}),
        (s3.list_parts, {}),
        (s3.abort_multipart_upload, {}),
        (s3.complete_multipart_upload, parts),
    ]:
        assert refused(call, **{**upload, "Key": "c"}, **more) == "NoSuchUpload"
    assert send("DELETE", f"{URL}/files/tus/{upload['UploadId']}", headers={"Authorization": f"Bearer {TOKEN}"})[0] == 404
    assert refused(s3.complete_multipart_upload, **upload, **parts, MpuObjectSize=5) == "InvalidRequest"
    with ThreadPoolExecutor(4) as pool:
        (etag,) = set(pool.map(lambda _: s3.complete_multipart_upload(**upload, **parts)["ETag"], range(8)))
    found = s3.get_object_attributes(**box, Key="a", ObjectAttributes=["ETag", "Checksum", "ObjectParts", "ObjectSize"])
    assert (found["ETag"], found["ObjectSize"], found["ObjectParts"]["TotalPartsCount"]) == (etag.strip('"'), 4, 1), found
    assert found["Checksum"] == {"ChecksumCRC32": part["ChecksumCRC32"], "ChecksumType": "FULL_OBJECT"}
    assert s3.head_object(**box, Key="a")["Metadata"] == {}


def versions(s3: Any, box: dict[str, str]) -> None:
    """Pages end within a key, and delete markers are named."""
    name = {**box, "Key": "a"}
    s3.put_object(**name)
    s3.put_bucket_versioning(**box, VersioningConfiguration={"Status": "Enabled"})
    written = ["null"] + [s3.put_object(**name)["VersionId"] for _ in range(20)]
    marker = s3.delete_object(**name)["VersionId"]
    for size in [1, 3]:
        pages = list(s3.get_paginator("list_object_versions").paginate(**box, PaginationConfig={"PageSize": size}))
        entries = [page.get("DeleteMarkers", []) + page.get("Versions", []) for page in pages]
        assert [(it["VersionId"], it["IsLatest"]) for page in entries for it in page] == [(marker, True)] + [
            (it, False) for it in written[::-1]
        ]
        assert max(map(len, entries)) == size
    for asked, status in [({}, 404), ({"VersionId": marker}, 405)]:
        told = refusal(s3.head_object, **name, **asked)["ResponseMetadata"]
        assert (told["HTTPStatusCode"], told["HTTPHeaders"]["x-amz-delete-marker"], told["HTTPHeaders"]["x-amz-version-id"]) == (
            status,
            "true",
            marker,
        )
    assert refused(s3.delete_object, **name, IfMatch='"other"') == "PreconditionFailed"
    s3.put_bucket_versioning(**box, VersioningConfiguration={"Status": "Suspended"})
    assert [s3.delete_object(**name)["VersionId"] for _ in range(2)] == ["null", "null"]
    listed = s3.list_object_versions(**box)
    assert [it["VersionId"] for it in listed["DeleteMarkers"]] == ["null", marker] and len(listed["Versions"]) == 20


def options(s3: Any, box: dict[str, str]) -> None:
    """Options come back as they were set, also when they are set at once."""
    tags = [{"Key": "team", "Value": "web"}]
    cors = [{"ID": "app", "AllowedMethods": ["GET"], "AllowedOrigins": ["*"]}]
    actions: list[dict[str, Any]] = [
        {"Filter": {"Prefix": ""}, "NoncurrentVersionExpiration": {"NoncurrentDays": 30, "NewerNoncurrentVersions": 2}},
        {
            "Filter": {"Prefix": "a"},
            "Expiration": {"ExpiredObjectDeleteMarker": True},
            "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 1},
        },
        {"Filter": {"And": {"Prefix": "b", "Tags": tags, "ObjectSizeLessThan": 9}}, "Expiration": {"Date": FAR_AHEAD}},
    ]
    rules = [{"ID": str(number), "Status": "Enabled", **it} for number, it in enumerate(actions)]
    with ThreadPoolExecutor(4) as pool:
        for call in [
            pool.submit(s3.put_bucket_tagging, **box, Tagging={"TagSet": tags}),
            pool.submit(s3.put_bucket_cors, **box, CORSConfiguration={"CORSRules": cors}),
            pool.submit(s3.put_bucket_lifecycle_configuration, **box, LifecycleConfiguration={"Rules": rules}),
            pool.submit(s3.put_bucket_versioning, **box, VersioningConfiguration={"Status": "Enabled"}),
        ]:
            call.result()
    assert (s3.get_bucket_tagging(**box)["TagSet"], s3.get_bucket_cors(**box)["CORSRules"]) == (tags, cors)
    assert (s3.get_bucket_lifecycle_configuration(**box)["Rules"], s3.get_bucket_versioning(**box)["Status"]) == (rules, "Enabled")
    assert refused(s3.put_bucket_lifecycle_configuration, **box, LifecycleConfiguration={"Rules": rules + rules}) == "InvalidArgument"
    never = {**rules[2], "Filter": {"And": {"ObjectSizeGreaterThan": 9, "ObjectSizeLessThan": 3}}}
    assert refused(s3.put_bucket_lifecycle_configuration, **box, LifecycleConfiguration={"Rules": [never]}) == "InvalidRequest"
    s3.delete_bucket(**box)
    s3.create_bucket(**box)
    assert refused(s3.get_bucket_tagging, **box) == "NoSuchTagSet"


def public(s3: Any, box: dict[str, str]) -> None:
    """Everybody reads what the policy names, and nothing else."""
    statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{box['Bucket']}/open/*"}
    s3.put_bucket_policy(**box, Policy=json.dumps({"Statement": [statement]}))
    s3.put_bucket_cors(**box, CORSConfiguration={"CORSRules": [{"AllowedMethods": ["GET"], "AllowedOrigins": ["*"]}]})
    for key in ["open/a b", "closed"]:
        s3.put_object(**box, Key=key, Body=b"<p>", ContentType="text/html")
    url = f"{URL}/public/{OWNER}/{box['Bucket']}"
    status, body, headers = send("GET", f"{url}/open/a%20b", headers={"Origin": "https://example.com"})
    assert (status, body, headers["Access-Control-Allow-Origin"]) == (200, b"<p>", "*") and "sandbox" in headers["Content-Security-Policy"]
    for rest in [
        "/closed",
        "",
        "?policy",
        "?versions",
        "2/open/a",
        "/open/a%20b?versionId=null",
        "/open/a%20b?tagging",
        "/open/a%20b?response-content-type=a",
    ]:
        assert send("GET", url + rest)[0] == 403, rest
    assert send("DELETE", f"{url}/open/a%20b")[0] == 403 and s3.get_bucket_policy_status(**box)["PolicyStatus"]["IsPublic"]

    listed = {"Bucket": "listed"}
    s3.create_bucket(**listed)
    s3.put_bucket_policy(
        **listed, Policy=json.dumps({"Statement": {**statement, "Action": "s3:ListBucket", "Resource": "arn:aws:s3:::listed"}})
    )
    assert client(UNSIGNED, f"{URL}/public/{OWNER}").list_objects_v2(**listed)["KeyCount"] == 0
    s3.delete_bucket_policy(**listed)
    assert refused(s3.get_bucket_policy, **listed) == "NoSuchBucketPolicy"


def sessions(s3: Any, box: dict[str, str]) -> None:
    """No URL or form that holds a session works."""
    name = {**box, "Key": "a"}
    client(key=(TOKEN, TOKEN)).put_object(**name, Body=b"own")
    for signature in ["s3v4", "s3"]:
        signer = client(signature, key=(TOKEN, TOKEN))
        form = signer.generate_presigned_post(**name)
        parts = [f'--b\r\nContent-Disposition: form-data; name="{it}"\r\n\r\n{value}\r\n' for it, value in form["fields"].items()]
        parts.append('--b\r\nContent-Disposition: form-data; name="file"; filename="a"\r\n\r\nother\r\n--b--\r\n')
        for code, body, _ in [
            send("GET", signer.generate_presigned_url("get_object", Params=name)),
            send("POST", form["url"], "".join(parts).encode(), {"Content-Type": "multipart/form-data; boundary=b"}),
        ]:
            assert code == 403 and b"session token" in body, (signature, body)
    assert s3.get_object(**name)["Body"].read() == b"own"


def lost(s3: Any, box: dict[str, str]) -> None:
    """Content that the blob store has lost is an error of the server."""
    s3.put_object(**box, Key="a", Body=b"x" * 20_000)
    shutil.rmtree(pathlib.Path(STORE, "blobs"))
    assert refused(s3.get_object, **box, Key="a") == "InternalError"


def main() -> None:
    """Tries each in a bucket of its own."""
    s3 = client()
    for use in [promises, conditions, links, undated, accents, forms, uploads, versions, options, public, sessions, lost]:
        s3.create_bucket(Bucket=use.__name__)
        use(s3, {"Bucket": use.__name__})


main()
