"""Uses a drive with webdavclient3. Usage: webdav.py URL NAME PASSWORD"""

import sys

from webdav3.client import Client
from webdav3.exceptions import ResourceLocked, ResponseErrorCode

URL, NAME, PASSWORD = sys.argv[1:]
client = Client({"webdav_hostname": URL, "webdav_root": "/dav", "webdav_login": NAME, "webdav_password": PASSWORD})
client.mkdir("/a")
client.mkdir("/a/한 b")
client.upload_to(b"one", "/a/한 b/c.txt")
client.copy("/a", "/copy")
found = [it["path"] for it in client.list("/copy", get_info=True, recursive=True)]
assert found == ["/dav/copy/한 b/", "/dav/copy/한 b/c.txt"], found
assert client.free() > 0 and not client.check("/a/Icon\r")


def is_refused(writer: Client, error: type[Exception]) -> bool:
    """Whether an upload fails with this error."""
    try:
        writer.upload_to(b"refused", "/a/한 b/c.txt")
    except error:
        return True
    return False


with client.lock("/a/한 b/c.txt") as holder:
    holder.upload_to(b"two", "/a/한 b/c.txt")
    assert is_refused(client, ResourceLocked)
assert is_refused(holder, ResponseErrorCode)
texts = [b"".join(client.download_iter(f"/{it}/한 b/c.txt")) for it in ["a", "copy"]]
assert texts == [b"two", b"one"], texts
