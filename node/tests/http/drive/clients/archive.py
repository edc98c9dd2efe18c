"""Downloads a ZIP archive, verifies it with zipfile, and prints its members as JSON. Usage: archive.py URL TOKEN"""

import json
import os
import stat
import struct
import sys
import tempfile
import urllib.request
import zipfile

URL, TOKEN = sys.argv[1:]
request = urllib.request.Request(URL, headers={"Authorization": f"Bearer {TOKEN}"} if TOKEN else {})
with urllib.request.urlopen(request) as answer, tempfile.TemporaryFile() as file:
    while piece := answer.read(1 << 20):
        # Gigabytes of zeros take no room on the disk.
        if piece == bytes(1 << 20):
            file.seek(len(piece), os.SEEK_CUR)
        else:
            file.write(piece)
    assert answer.headers["Content-Length"] in [None, str(file.tell())]
    archive = zipfile.ZipFile(file)
    assert archive.testzip() is None
    members = [
        {
            "name": it.filename,
            "size": it.file_size,
            "mode": stat.filemode(it.external_attr >> 16),
            "times": [it.date_time, *struct.unpack("<I", it.extra[-4:])],
            "text": archive.open(it).read(64).decode(),
        }
        for it in archive.infolist()
    ]
    print(json.dumps(members))
