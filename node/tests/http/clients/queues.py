"""Uses queues with boto3, unchanged, and fails where an answer is not that of SQS.

python queues.py URL TOKEN
"""

import json
import sys
import threading
import time
from hashlib import md5

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError

url, token = sys.argv[1:]


def client(key=token, secret=token):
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


def wait_for_visible(queue, count):
    deadline = time.monotonic() + 60
    while attributes(queue)["ApproximateNumberOfMessages"] != str(count):
        assert time.monotonic() < deadline, attributes(queue)
        time.sleep(0.02)


def credentials():
    refused("InvalidClientTokenId", client("roost_none", "roost_none").list_queues)
    refused("SignatureDoesNotMatch", client(token, "other").list_queues)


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
    refused("InvalidParameterValue", sqs.send_message, QueueUrl=queue, MessageBody="a" * 50_001)
    sqs.send_message(QueueUrl=queue, MessageBody="a" * 50_000)
    assert [len(it) for it in bodies(queue)] == [50_000]


def long_poll(queue):
    sender = threading.Timer(0.5, lambda: client().send_message(QueueUrl=queue, MessageBody="late"))
    begun = time.monotonic()
    sender.start()
    assert bodies(queue, WaitTimeSeconds=20) == ["late"]
    took = time.monotonic() - begun
    assert 0.4 < took < 20, took
    sender.join()
    begun = time.monotonic()
    assert bodies(queue, WaitTimeSeconds=1) == []
    assert time.monotonic() - begun >= 1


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
    assert bodies(queue) == ["5", "6"], "a group may come as a whole"


def dead_letters():
    dead = sqs.create_queue(QueueName="dead")["QueueUrl"]
    arn = attributes(dead)["QueueArn"]
    policy = json.dumps({"deadLetterTargetArn": arn, "maxReceiveCount": 2})
    queue = sqs.create_queue(QueueName="risky", Attributes={"RedrivePolicy": policy})["QueueUrl"]
    assert json.loads(attributes(queue)["RedrivePolicy"]) == json.loads(policy)
    assert sqs.list_dead_letter_source_queues(QueueUrl=dead)["queueUrls"] == [queue]
    sqs.send_message(QueueUrl=queue, MessageBody="poison")
    for _ in range(2):
        assert bodies(queue, VisibilityTimeout=0, WaitTimeSeconds=20) == ["poison"]
    assert bodies(dead, WaitTimeSeconds=20, VisibilityTimeout=1) == ["poison"]

    assert bodies(dead, WaitTimeSeconds=20, VisibilityTimeout=0) == ["poison"]
    wait_for_visible(dead, 1)
    task = sqs.start_message_move_task(SourceArn=arn)
    assert task["TaskHandle"] and "Results" in sqs.list_message_move_tasks(SourceArn=arn)
    assert bodies(queue, WaitTimeSeconds=20) == ["poison"], "it is where it came from"


def end(queue):
    sqs.send_message(QueueUrl=queue, MessageBody="unwanted")
    sqs.purge_queue(QueueUrl=queue)
    wait_for_visible(queue, 0)
    sqs.delete_queue(QueueUrl=queue)
    refused("AWS.SimpleQueueService.NonExistentQueue", sqs.send_message, QueueUrl=queue, MessageBody="a")


credentials()
queue = queues()
messages(queue)
long_poll(queue)
batches(queue)
fifo()
dead_letters()
end(queue)
