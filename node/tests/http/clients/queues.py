"""Uses queues with boto3, unchanged, and fails where an answer is not that of SQS.

python queues.py URL TOKEN
"""

import json
import sys
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from hashlib import md5

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError
from polling import until

url, token = sys.argv[1:]

MIB = 1 << 20


def manage(method, path="", **fields):
    headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
    body = json.dumps(fields).encode() if fields else None
    with urllib.request.urlopen(urllib.request.Request(f"{url}/v2/me/access-keys{path}", body, headers, method=method)) as answer:
        return answer.read()


def new_key(**fields):
    key = json.loads(manage("POST", label="workers", **fields))
    return key["access_key_id"], key["secret_access_key"]


KEY, SECRET = new_key(bucket=".queues")


def client(key=KEY, secret=SECRET, url=url):
    settings = Config(retries={"total_max_attempts": 1})
    keys = {"aws_access_key_id": key, "aws_secret_access_key": secret}
    return boto3.client("sqs", region_name="eu-west-1", endpoint_url=url, config=settings, **keys)


def refused(code, call, **parameters):
    try:
        said = call(**parameters)
    except ClientError as error:
        assert error.response["Error"]["Code"] == code, error.response
        return error
    raise AssertionError(f"expected {code}, but it said {said}")


sqs = client()


def bodies(queue, **parameters):
    messages = sqs.receive_message(QueueUrl=queue, MaxNumberOfMessages=10, **parameters).get("Messages", [])
    return [it["Body"] for it in messages]


def attributes(queue):
    return sqs.get_queue_attributes(QueueUrl=queue, AttributeNames=["All"])["Attributes"]


def credentials():
    refused("InvalidClientTokenId", client("roost_none", "roost_none").list_queues)
    refused("SignatureDoesNotMatch", client(token, "other").list_queues)
    refused("SignatureDoesNotMatch", client(KEY, KEY).list_queues)
    refused("AccessDenied", client(*new_key()).list_queues)
    queue = client(token, token).create_queue(QueueName="guarded")["QueueUrl"]
    reader = client(*new_key(bucket=".queues", is_read_only=True))
    assert reader.list_queues()["QueueUrls"] == [queue]
    refused("AccessDenied", reader.receive_message, QueueUrl=queue)

    key = new_key(bucket=".queues")
    with ThreadPoolExecutor() as threads:
        poll = threads.submit(refused, "InvalidClientTokenId", client(*key).receive_message, QueueUrl=queue, WaitTimeSeconds=20)
        sqs.list_queues()
        manage("DELETE", f"/{key[0]}")
        until(lambda: is_unknown(client(*key)))
        sqs.send_message(QueueUrl=queue, MessageBody="late")
        poll.result()
    sqs.delete_queue(QueueUrl=queue)


def is_unknown(signer):
    try:
        signer.list_queues()
    except ClientError as error:
        return error.response["Error"]["Code"] == "InvalidClientTokenId"
    return False


def queues():
    queue = sqs.create_queue(QueueName="plain", Attributes={"VisibilityTimeout": "60"})["QueueUrl"]
    assert queue.startswith(url) and queue.endswith("/plain"), queue
    again = sqs.create_queue(QueueName="plain")
    assert again["QueueUrl"] == queue and again["ResponseMetadata"]["RequestId"], again
    refused("QueueAlreadyExists", sqs.create_queue, QueueName="plain", Attributes={"DelaySeconds": "1"})
    refused("InvalidAttributeValue", sqs.create_queue, QueueName="a", Attributes={"DelaySeconds": "901"})
    refused("InvalidAttributeName", sqs.create_queue, QueueName="a", Attributes={"Policy": "{}"})
    assert sqs.get_queue_url(QueueName="plain")["QueueUrl"] == queue
    assert sqs.list_queues(QueueNamePrefix="pl")["QueueUrls"] == [queue]
    assert sqs.list_queues(QueueNamePrefix="other").get("QueueUrls", []) == []
    error = refused("AWS.SimpleQueueService.NonExistentQueue", sqs.get_queue_url, QueueName="none")
    assert isinstance(error, sqs.exceptions.QueueDoesNotExist), type(error)
    sqs.set_queue_attributes(QueueUrl=queue, Attributes={"VisibilityTimeout": "30"})
    known = attributes(queue)
    assert known["VisibilityTimeout"] == "30" and known["ApproximateNumberOfMessages"] == "0", known
    assert "RedrivePolicy" not in known, known
    return queue


def messages(queue):
    given = {"k": {"DataType": "String", "StringValue": "x"}, "b": {"DataType": "Binary", "BinaryValue": b"\0\1"}}
    sent = sqs.send_message(QueueUrl=queue, MessageBody="hello", MessageAttributes=given)
    wanted = {"MessageAttributeNames": ["All"], "MessageSystemAttributeNames": ["All"]}
    message = sqs.receive_message(QueueUrl=queue, **wanted)["Messages"][0]
    assert message["MessageId"] == sent["MessageId"] and message["Body"] == "hello", message
    # The SDK for JavaScript refuses messages without it.
    assert message["MD5OfBody"] == sent["MD5OfMessageBody"] == md5(b"hello").hexdigest(), message
    assert message["MD5OfMessageAttributes"] == sent["MD5OfMessageAttributes"], message
    assert message["MessageAttributes"] == given, message
    assert message["Attributes"]["ApproximateReceiveCount"] == "1", message

    assert bodies(queue) == [], "it is hidden"
    handle = {"QueueUrl": queue, "ReceiptHandle": message["ReceiptHandle"]}
    sqs.change_message_visibility(**handle, VisibilityTimeout=0)
    again = sqs.receive_message(QueueUrl=queue, AttributeNames=["ApproximateReceiveCount"])["Messages"][0]
    assert again["Attributes"] == {"ApproximateReceiveCount": "2"}, again
    refused("AWS.SimpleQueueService.MessageNotInflight", sqs.change_message_visibility, **handle, VisibilityTimeout=9)
    sqs.delete_message(**handle)
    assert attributes(queue)["ApproximateNumberOfMessagesNotVisible"] == "1", "an old handle deletes nothing"
    sqs.delete_message(QueueUrl=queue, ReceiptHandle=again["ReceiptHandle"])
    assert attributes(queue)["ApproximateNumberOfMessagesNotVisible"] == "0"

    refused("ReceiptHandleIsInvalid", sqs.delete_message, QueueUrl=queue, ReceiptHandle="none")
    refused("InvalidMessageContents", sqs.send_message, QueueUrl=queue, MessageBody="\1")

    # The SDK for Ruby calls the URL of the queue, and some programs give its name alone.
    client(url=queue).send_message(QueueUrl="plain", MessageBody="star", MessageAttributes=given)
    message = sqs.receive_message(QueueUrl=queue, MessageAttributeNames=["*"], VisibilityTimeout=0)["Messages"][0]
    assert message["MessageAttributes"] == given, message
    until(lambda: attributes(queue)["ApproximateNumberOfMessages"] == "1")
    sqs.change_message_visibility(QueueUrl=queue, ReceiptHandle=message["ReceiptHandle"], VisibilityTimeout=600)
    assert bodies(queue) == [], "a late heartbeat hides it again"


def tags_and_defaults():
    defaults = {"FifoQueue": "true", "DeduplicationScope": "queue", "FifoThroughputLimit": "perQueue", "Policy": ""}
    queue = sqs.create_queue(QueueName="tagged.fifo", Attributes=defaults, tags={"a": "1", "b": "2"})["QueueUrl"]
    sqs.create_queue(QueueName="tagged.fifo", Attributes={"MaximumMessageSize": str(MIB), "SqsManagedSseEnabled": "false"})
    refused("QueueAlreadyExists", sqs.create_queue, QueueName="tagged.fifo", tags={"a": "other"})
    sqs.tag_queue(QueueUrl=queue, Tags={"c": "3"})
    sqs.untag_queue(QueueUrl=queue, TagKeys=["a"])
    assert sqs.list_queue_tags(QueueUrl=queue)["Tags"] == {"b": "2", "c": "3"}
    refused("InvalidParameterValue", sqs.tag_queue, QueueUrl=queue, Tags={str(it): "" for it in range(49)})
    for name, value in [("SqsManagedSseEnabled", "true"), ("DeduplicationScope", "messageGroup")]:
        refused("InvalidAttributeValue", sqs.set_queue_attributes, QueueUrl=queue, Attributes={name: value})
    refused("InvalidAttributeName", sqs.get_queue_attributes, QueueUrl=queue, AttributeNames=["Colour"])


def long_messages():
    queue = sqs.create_queue(QueueName="long")["QueueUrl"]
    # Name, type and value count: 8 bytes. JSON writes each of these letters of three bytes as six.
    given = {"k": {"DataType": "String", "StringValue": "x"}}
    body = "ab" + "語" * ((MIB - 10) // 3)
    refused("InvalidParameterValue", sqs.send_message, QueueUrl=queue, MessageBody=body + "c", MessageAttributes=given)
    sqs.send_message(QueueUrl=queue, MessageBody=body, MessageAttributes=given)
    message = sqs.receive_message(QueueUrl=queue, MessageAttributeNames=["All"])["Messages"][0]
    assert message["Body"] == body and message["MessageAttributes"] == given

    sent = [str(it) * size for it, size in enumerate([50_000, 50_001, MIB - 100_001])]
    entries = [{"Id": it[0], "MessageBody": it} for it in sent + ["x"]]
    refused("AWS.SimpleQueueService.BatchRequestTooLong", sqs.send_message_batch, QueueUrl=queue, Entries=entries)
    assert len(sqs.send_message_batch(QueueUrl=queue, Entries=entries[:3])["Successful"]) == 3
    assert bodies(queue) + bodies(queue) + bodies(queue) == sent


def long_poll(queue):
    with ThreadPoolExecutor() as pool:
        begun = time.monotonic()
        waiting = pool.submit(bodies, queue, WaitTimeSeconds=20)
        # A shorter wait ends empty, while the longer one goes on.
        assert bodies(queue, WaitTimeSeconds=1) == []
        assert time.monotonic() - begun >= 1
        sqs.send_message(QueueUrl=queue, MessageBody="late")
        assert waiting.result() == ["late"]
        assert time.monotonic() - begun < 20, "the message did not end the wait"


def batches(queue):
    entries = [{"Id": str(it), "MessageBody": str(it) * 7_000} for it in range(9)]
    entries.append({"Id": "bad", "MessageBody": "\1"})
    sent = sqs.send_message_batch(QueueUrl=queue, Entries=entries)
    assert [it["Id"] for it in sent["Successful"]] == [str(it) for it in range(9)], sent
    assert [(it["Id"], it["Code"]) for it in sent["Failed"]] == [("bad", "InvalidMessageContents")], sent
    received = []
    while len(received) < 9:
        messages = sqs.receive_message(QueueUrl=queue, MaxNumberOfMessages=10)["Messages"]
        received.extend(messages)
    assert [it["Body"][0] for it in received] == [str(it) for it in range(9)]
    handles = [{"Id": it["MessageId"], "ReceiptHandle": it["ReceiptHandle"]} for it in received]
    longer = [{**it, "VisibilityTimeout": 60} for it in handles]
    assert len(sqs.change_message_visibility_batch(QueueUrl=queue, Entries=longer)["Successful"]) == 9
    assert len(sqs.delete_message_batch(QueueUrl=queue, Entries=handles)["Successful"]) == 9
    twice = [{"Id": "a", "MessageBody": "a"}] * 2
    error = refused(
        "AWS.SimpleQueueService.BatchEntryIdsNotDistinct", sqs.send_message_batch, QueueUrl=queue, Entries=twice
    )
    assert isinstance(error, sqs.exceptions.BatchEntryIdsNotDistinct), type(error)


def fifo():
    settings = {"FifoQueue": "true", "ContentBasedDeduplication": "true"}
    queue = sqs.create_queue(QueueName="ordered.fifo", Attributes=settings)["QueueUrl"]

    def send(body, group, **more):
        return sqs.send_message(QueueUrl=queue, MessageBody=body, MessageGroupId=group, **more)

    first, second = send("1", "a"), send("2", "a")
    assert first["SequenceNumber"] < second["SequenceNumber"]
    assert send("1", "a")["MessageId"] == first["MessageId"], "a duplicate by content"
    send("3", "b", MessageDeduplicationId="x")
    send("4", "b", MessageDeduplicationId="x")
    refused("MissingParameter", sqs.send_message, QueueUrl=queue, MessageBody="a")

    message = sqs.receive_message(QueueUrl=queue, AttributeNames=["All"])["Messages"][0]
    assert (message["Body"], message["Attributes"]["MessageGroupId"]) == ("1", "a"), message
    assert bodies(queue) == ["3"], "the rest of a group waits"
    sqs.delete_message(QueueUrl=queue, ReceiptHandle=message["ReceiptHandle"])
    assert bodies(queue) == ["2"]
    send("5", "c"), send("6", "c")
    attempt = {"QueueUrl": queue, "MaxNumberOfMessages": 10, "AttributeNames": ["All"], "ReceiveRequestAttemptId": "x"}
    messages = sqs.receive_message(**attempt)["Messages"]
    assert [it["Body"] for it in messages] == ["5", "6"], "a group may come as a whole"
    for _ in range(2):
        assert sqs.receive_message(**attempt)["Messages"] == messages, "a repeat has the same handles and counts"
    assert bodies(queue, ReceiveRequestAttemptId="y") == []
    sqs.change_message_visibility(QueueUrl=queue, ReceiptHandle=messages[1]["ReceiptHandle"], VisibilityTimeout=600)
    assert bodies(queue, ReceiveRequestAttemptId="x") == [], "a change ends the repeats"
    refused("InvalidParameterValue", sqs.receive_message, QueueUrl=queue, ReceiveRequestAttemptId="x" * 129)

    for body in "abc":
        send(body, "d")
    for _ in range(2):
        assert bodies(queue, VisibilityTimeout=0, WaitTimeSeconds=20) == ["a", "b", "c"], "they come again in order"
    entries = [{"Id": "a", "MessageBody": "7", "MessageGroupId": "e"}, {"Id": "b", "MessageBody": "8"}]
    refused("InvalidParameterValue", sqs.send_message_batch, QueueUrl=queue, Entries=entries)
    sqs.purge_queue(QueueUrl=queue)
    again = send("1", "a")["MessageId"]
    assert first["MessageId"] != again == send("1", "a")["MessageId"], "a purge forgets deduplication ids"


def dead_letters():
    dead = sqs.create_queue(QueueName="dead")["QueueUrl"]
    arn = attributes(dead)["QueueArn"]
    policy = json.dumps({"deadLetterTargetArn": arn, "maxReceiveCount": 2})
    queue = sqs.create_queue(QueueName="risky", Attributes={"RedrivePolicy": policy})["QueueUrl"]
    assert json.loads(attributes(queue)["RedrivePolicy"]) == json.loads(policy)
    assert sqs.list_dead_letter_source_queues(QueueUrl=dead)["queueUrls"] == [queue]
    # It is too long for one row.
    poison = "poison" * 10_000
    sqs.send_message(QueueUrl=queue, MessageBody=poison)
    for _ in range(2):
        assert bodies(queue, VisibilityTimeout=0, WaitTimeSeconds=20) == [poison]
    message = sqs.receive_message(QueueUrl=dead, WaitTimeSeconds=20, VisibilityTimeout=0, AttributeNames=["All"])
    assert message["Messages"][0]["Attributes"]["ApproximateReceiveCount"] == "3", "the count goes on"

    assert bodies(dead, WaitTimeSeconds=20, VisibilityTimeout=0) == [poison]
    until(lambda: attributes(dead)["ApproximateNumberOfMessages"] == "1")
    task = sqs.start_message_move_task(SourceArn=arn)
    assert task["TaskHandle"] and "Results" in sqs.list_message_move_tasks(SourceArn=arn)
    assert bodies(queue, WaitTimeSeconds=20) == [poison], "it is where it came from"


def end(queue):
    sqs.send_message(QueueUrl=queue, MessageBody="unwanted")
    sqs.purge_queue(QueueUrl=queue)
    until(lambda: attributes(queue)["ApproximateNumberOfMessages"] == "0")
    sqs.delete_queue(QueueUrl=queue)
    refused("AWS.SimpleQueueService.NonExistentQueue", sqs.send_message, QueueUrl=queue, MessageBody="a")


credentials()
queue = queues()
messages(queue)
long_poll(queue)
batches(queue)
tags_and_defaults()
long_messages()
fifo()
dead_letters()
end(queue)
