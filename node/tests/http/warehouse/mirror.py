"""Copies the bucket through S3 into a new folder: PySpark comes without Hadoop's client of S3."""

import pathlib
import shutil
import sys

import pyarrow.fs

url, _, token, _, folder = sys.argv[1:]
s3 = pyarrow.fs.S3FileSystem(access_key=token, secret_key=token, endpoint_override=url, region="us-east-1")
shutil.rmtree(folder, ignore_errors=True)
files = [it.path for it in s3.get_file_info(pyarrow.fs.FileSelector("lake", recursive=True)) if it.is_file]
for file in files:
    path = pathlib.Path(folder, file.removeprefix("lake/"))
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(s3.open_input_stream(file).read())
print(len(files))
