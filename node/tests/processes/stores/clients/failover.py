"""Runs jobs with Celery or RQ, or commands with redis-py, all unchanged, while a node is killed.

python failover.py celery|rq|redis-py URL

Prints "ready", reads a line, prints "running", reads a line when the node is dead, and prints "done" when all that was
acknowledged is done.
"""

import itertools
import json
import os
import signal
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import redis
from redis.backoff import NoBackoff
from redis.exceptions import ResponseError, TryAgainError
from redis.retry import Retry

system, url = sys.argv[1:]

# Below the test's own limit, so that a traceback shows what was waited for.
PUSH_PAUSE_SECONDS = 0.02
TIMEOUT_SECONDS = 45
JOBS_PER_ROUND = 4
ROUNDS_AFTER_KILL = 3
# Every fifth job has an argument and a result that are too large for one row.
LARGE_CHARACTERS = 70_000


def say(stage):
    print(json.dumps(stage), flush=True)


def fork(work):
    """Starts a worker in a process group of its own, which ends with this process."""
    ended, alive = os.pipe()
    if os.fork():
        return
    os.setpgid(0, 0)
    os.close(alive)
    os.dup2(sys.stderr.fileno(), sys.stdout.fileno())
    threading.Thread(target=lambda: (os.read(ended, 1), os.killpg(0, signal.SIGKILL)), daemon=True).start()
    work()
    sys.exit("the worker has ended")


def text_of(number):
    return f"job {number}".ljust(LARGE_CHARACTERS if number % 5 == 0 else 0, "x")


def shout(text):
    return text.upper()


class Celery:
    def __init__(self):
        import celery

        os.environ.update(CELERY_BROKER_URL=url, CELERY_RESULT_BACKEND=url)
        self.app = celery.Celery("failover")
        self.app.conf.update(task_acks_late=True, result_backend_always_retry=True)
        self.shout = self.app.task(shout)
        fork(lambda: self.app.worker_main(["--quiet", "worker", "--concurrency=1", "--without-mingle"]))

    def enqueue(self, number):
        return self.shout.delay(text_of(number)).id

    def check(self, number, job):
        assert self.app.AsyncResult(job).get(TIMEOUT_SECONDS) == text_of(number).upper(), number


class Rq:
    def __init__(self):
        import rq

        # The worker's idle BLPOP is longer than the default timeout of redis-py.
        self.queue = rq.Queue(connection=redis.from_url(url, socket_timeout=None))
        fork(lambda: rq.Worker([self.queue], connection=self.queue.connection).work(logging_level="WARNING"))

    def enqueue(self, number):
        return self.queue.enqueue("builtins.ascii", text_of(number)).id

    def check(self, number, job):
        result = self.queue.fetch_job(job).latest_result(timeout=TIMEOUT_SECONDS)
        assert result and result.return_value == ascii(text_of(number)), (number, result)


class RedisPy:
    """Without retries, so a closed connection fails it. Its subscription and its BLPOP begin before the kill."""

    def __init__(self):
        self.client = redis.from_url(url, socket_timeout=None, retry=Retry(NoBackoff(), 0))
        self.subscriber = self.client.pubsub()
        self.subscriber.subscribe("end")
        assert self.subscriber.get_message(timeout=TIMEOUT_SECONDS)["type"] == "subscribe"
        self.popped = ThreadPoolExecutor().submit(self.client.blpop, "end", 0)

    def enqueue(self, number):
        time.sleep(PUSH_PAUSE_SECONDS)
        return self.client.rpush("numbers", number) - 1

    def check(self, number, index):
        assert self.client.lpos("numbers", number, count=0) == [index], number

    def finish(self):
        assert self.client.pipeline().publish("end", "said").rpush("end", "pushed").execute() == [1, 1]
        assert self.subscriber.get_message(timeout=TIMEOUT_SECONDS)["data"] == b"said"
        assert self.popped.result(TIMEOUT_SECONDS)[1] == b"pushed"


def attempt(call, *arguments):
    """Returns whether the call was acknowledged, and its result. It need not be while an election takes long."""
    try:
        return True, call(*arguments)
    except ResponseError as error:
        if not isinstance(error, TryAgainError) and "outcome unknown" not in str(error):
            raise
        print(f"{system}: {error}", file=sys.stderr)
        return False, None


def enqueue_round():
    tried = [(it, *attempt(jobs.enqueue, it)) for it in itertools.islice(numbers, JOBS_PER_ROUND)]
    return [(number, job) for number, is_acknowledged, job in tried if is_acknowledged]


def check_round(acknowledged):
    for number, job in acknowledged:
        while not attempt(jobs.check, number, job)[0]:
            pass


def advance():
    """Enqueues a round before it waits for the previous one, so that jobs are always under way."""
    rounds.append(enqueue_round())
    check_round(rounds[-2])


jobs = {"celery": Celery, "rq": Rq, "redis-py": RedisPy}[system]()
numbers = itertools.count()
rounds = [enqueue_round()]
check_round(rounds[0])
say("ready")

sys.stdin.readline()
killed = threading.Thread(target=sys.stdin.readline, daemon=True)
killed.start()
advance()
say("running")
while killed.is_alive():
    advance()
for _ in range(ROUNDS_AFTER_KILL):
    advance()

assert len(rounds[-1]) == JOBS_PER_ROUND
for it in rounds:
    check_round(it)
if system == "redis-py":
    jobs.finish()
say("done")
