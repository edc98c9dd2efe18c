#!/usr/bin/env bash
# spark.sh PYTHON ACCESS ARGS...: runs spark-sql with `s3a`. The file ACCESS has the address of a node and a token.
set -euo pipefail
read -r url token <"$2"
bin=$(dirname "$1")
jars=("$bin"/../lib/*/site-packages/sagemaker_pyspark/jars/{hadoop-aws,aws-java-sdk-bundle}-*.jar)
s3a=(
    "endpoint=$url" endpoint.region=us-east-1 path.style.access=true "access.key=$token" "secret.key=$token"
    aws.credentials.provider=org.apache.hadoop.fs.s3a.SimpleAWSCredentialsProvider
    # These jars are older than Spark's Hadoop, whose defaults have units that they cannot read.
    connection.establish.timeout=30000 connection.timeout=200000 multipart.purge.age=86400 threads.keepalivetime=60
)
export AWS_EC2_METADATA_DISABLED=true PYSPARK_PYTHON=$1 SPARK_LOCAL_HOSTNAME=localhost SPARK_LOCAL_IP=127.0.0.1
# The test starts Spark six times. With its default compiler and collector, Java needs nearly twice the CPU time for each.
java='-XX:TieredStopAtLevel=1 -XX:+UseSerialGC'
# One query has all reports. Spark would plan it again after each stage, and take a large page for each small join.
small=(sql.adaptive.enabled=false sql.shuffle.partitions=1 buffer.pageSize=1m)
exec "$bin/spark-sql" '--master=local[1]' "--driver-class-path=${jars[0]}:${jars[1]}" --conf=spark.ui.enabled=false \
    "--driver-java-options=$java" "${small[@]/#/--conf=spark.}" "${s3a[@]/#/--conf=spark.hadoop.fs.s3a.}" "${@:3}"
