"""Copies the files of the events through S3, and runs the SQL of all reports on them with Spark, for one day."""

import json
import os
import pathlib
import sys
import urllib.request

import pyarrow.fs
from pyspark.sql import SparkSession

url, _, token, operator, folder, day = sys.argv[1:]
s3 = pyarrow.fs.S3FileSystem(access_key=token, secret_key=token, endpoint_override=url, region="us-east-1")
for file in s3.get_file_info(pyarrow.fs.FileSelector("lake/events", recursive=True)):
    if file.is_file and file.path.split("day=")[1][:10] <= day:
        path = pathlib.Path(folder, file.path)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(s3.open_input_stream(file.path).read())
request = urllib.request.Request(f"{url}/v1/operator/reports", headers={"Authorization": f"Bearer {operator}"})
reports = [it["report"] for it in json.load(urllib.request.urlopen(request))["reports"]]
activity = (pathlib.Path(__file__).parents[2] / "src" / "activity.sql").read_text()

os.chdir(folder)
os.environ.update(SPARK_LOCAL_IP="127.0.0.1", SPARK_LOCAL_HOSTNAME="localhost")
spark = SparkSession.builder.master("local[1]").config(map={"spark.ui.enabled": "false", "spark.sql.shuffle.partitions": "1"}).getOrCreate()
spark.sql(f"SELECT DATE '{day}' AS day").createTempView("report")
rows = {}
for report in reports:
    events = spark.read.parquet("lake/events").where(f"day > DATE '{day}' - {report['days']}")
    events.createOrReplaceTempView("events")
    spark.sql(activity).createOrReplaceTempView("activity")
    rows[report["name"]] = [list(it) for it in spark.sql(report["sql"]).collect()]
spark.stop()
print(json.dumps(rows))
