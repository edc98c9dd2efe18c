"""Runs a task that fails twice in a Celery worker, unchanged, whose broker is roost.

python retried.py URL TOKEN
"""

import os
import subprocess
import sys
import tempfile
from pathlib import Path
from urllib.parse import urlparse

from celery import Celery
from polling import until

app = Celery("retried", broker=os.environ.get("BROKER"))
app.conf.broker_transport_options = {"region": "eu-west-1", "is_secure": False, "wait_time_seconds": 1, "polling_interval": 0.05}


@app.task(bind=True, max_retries=2)
def fail_twice(self, log):
    with open(log, "a") as file:
        file.write(f"{self.request.retries} ")
    if self.request.retries < 2:
        raise self.retry(countdown=0.1)


def count(kind):
    with app.connection() as connection:
        sqs = connection.default_channel.sqs()
        queue = sqs.get_queue_url(QueueName="celery")["QueueUrl"]
        return int(sqs.get_queue_attributes(QueueUrl=queue, AttributeNames=[kind])["Attributes"][kind])


def main(url, token):
    address = urlparse(url)
    os.environ["BROKER"] = f"sqs://{token}:{token}@{address.hostname}:{address.port}"
    app.conf.broker_url = os.environ["BROKER"]
    log = Path(tempfile.mkdtemp()) / "log"
    fail_twice.delay(str(log))
    command = [sys.executable, "-m", "celery", "-A", "retried", "worker", "--concurrency", "1"]
    command += ["--without-gossip", "--without-heartbeat", "--without-mingle"]
    worker = subprocess.Popen(command, cwd=Path(__file__).parent)
    try:
        until(lambda: worker.poll() is not None or log.exists() and log.read_text().count(" ") >= 3)
        assert worker.poll() is None, "the worker ended"
        assert log.read_text() == "0 1 2 ", log.read_text()
    finally:
        worker.terminate()
        worker.wait()
    assert log.read_text() == "0 1 2 "
    left = count("ApproximateNumberOfMessages") + count("ApproximateNumberOfMessagesNotVisible")
    assert left == 0, f"{left} messages are left"


if __name__ == "__main__":
    main(*sys.argv[1:])
