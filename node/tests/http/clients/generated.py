"""Generates a client with openapi-python-client, sends the document's examples with it, and calls every read.

usage: generated.py URL OPERATOR-TOKEN, in a folder with openapi.json. It leaves the reads in reads.json, for generated.mjs.
"""
import datetime, enum, importlib, io, json, pathlib, re, subprocess, sys, typing

url, operator = sys.argv[1:]
pathlib.Path("config.yml").write_text("post_hooks: []")
flags = "generate --path openapi.json --config config.yml --meta none --output-path roost --overwrite --fail-on-warning"
subprocess.run([sys.executable, "-m", "openapi_python_client", *flags.split()], check=True)
sys.path.insert(0, ".")
from roost import Client, models
from roost.types import File

# These must succeed, in this order: they make what the reads return.
FIRST = """RegisterAccount LogIn CreatePost UpdatePost PinPost ReactToPost CreateConversation SendMessage AddChatReaction PinMessage
    CreateList CreateLink OpenPoll VoteInPoll CreateDriveFolder UploadDriveFile CreateDriveLink UploadFile CreateStore PutKey
    SetFlag SetAlertRule MakeIds SetSystemSchedule EnqueueJob CreateKey SetLimit OrderPurge""".split()
# These would end the session, need a mail, reach other hosts, or belong to other protocols. Nor are the operator's other writes sent.
UNSENT = "DeleteAccount PutPassword RedeemResetLink FetchPreview AddNotificationTarget CaptureSegmentBatch".split()
# Optional parameters without which a call does nothing.
WANTED = "(DriveFile path|DownloadFile path|UploadFile name|ListPosts author| q)$"

document = json.load(open("openapi.json"))
operations = {it["operationId"]: (method, path, it) for path, methods in document["paths"].items() for method, it in methods.items()}
modules = {it.stem.replace("_", ""): ".".join(it.with_suffix("").parts) for it in pathlib.Path("roost/api").glob("*/*.py")}
known = {"path": "/Photos/cat.jpg", "node": "n1", "shard": "0", "name": "example", "key": "example", "q": "hello", "url": url}
known |= {"start": "2100-01-01T09:00:00"}


def classes(hint):
    return typing.get_args(hint) or [hint]


def argument(parameter, hint):
    """A parameter's value as JSON, and as the client takes it."""
    schema, kind = parameter["schema"], classes(hint)[0]
    schema = document["components"]["schemas"][schema["$ref"].split("/")[-1]] if "$ref" in schema else schema
    if issubclass(kind, enum.Enum):
        return schema["enum"][0], kind(schema["enum"][0])
    value = known.get(parameter["name"], schema.get("examples", [1])[0])
    return (value, kind.fromisoformat(value)) if kind is datetime.datetime else (kind(value), kind(value))


def prepare(name):
    """The generated function of an operation, its arguments, and the same request as JSON."""
    _, path, operation = operations[name]
    function = importlib.import_module(modules[name.lower().replace("_", "")]).sync_detailed
    hints, arguments, params = typing.get_type_hints(function), {}, {}
    for it in operation["parameters"]:
        if it.get("required") or re.search(WANTED, f"{name} {it['name']}"):
            word = next(word for word in hints if re.sub("_(query|path)?$", "", word) == it["name"].lower().replace("-", "_"))
            params.setdefault(it["in"], {})[it["name"]], arguments[word] = argument(it, hints[word])
    content = operation.get("requestBody", {}).get("content", {})
    if "application/json" in content:
        example = content["application/json"]["example"]
        arguments["body"] = next(it for it in classes(hints["body"]) if hasattr(it, "from_dict")).from_dict(example)
    elif content:
        arguments["body"] = File(io.BytesIO(b"Hello"))
    token = operator if {"operator": []} in operation["security"] or path.startswith("/v2/stores") else known.get("session")
    return function, arguments, {"path": path, "params": params, "headers": {"Authorization": f"Bearer {token}"} if token else {}}


def call(name):
    function, arguments, request = prepare(name)
    with Client(url, headers=request["headers"], verify_ssl=False, timeout=60) as client:
        response = function(client=client, **arguments)
    if response.status_code >= 400 and "problem" in response.headers["content-type"]:
        assert isinstance(response.parsed, models.Problem), name
    return response, request


wrong, reads = [], []
for name in FIRST:
    response, _ = call(name)
    if response.status_code >= 300:
        wrong.append((name, response.content))
    elif response.content:
        made = json.loads(response.content)
        known = {field: it for field, it in made.items() if type(it) in (str, int) and field != "token"} | known
        known = {"session": made.get("token"), "ids": made.get("user"), "author": made.get("user")} | known
        if name == "MakeIds":
            known["id"] = made["ids"][0]

for name, (method, path, operation) in operations.items():
    # A stream has no end to wait for.
    if method == "get" and not path.startswith("/connection/"):
        response, request = call(name)
        is_json = response.status_code == 200 and hasattr(response.parsed, "to_dict")
        reads.append(request | {"status": response.status_code, "reply": json.loads(response.content) if is_json else None})
        if response.status_code == 500 or (response.status_code == 200 and response.parsed is None):
            wrong.append((name, response.content))
        print(int(response.status_code), name)
assert call("DownloadDriveFile")[0].parsed.payload.read() == b"Hello"

for name, (method, path, operation) in operations.items():
    if "application/json" in operation.get("requestBody", {}).get("content", {}) and name not in FIRST:
        prepare(name)
        if re.match("/v2/(?!operator)", path) and name not in UNSENT:
            response, _ = call(name)
            if getattr(response.parsed, "code", None) in ("invalid_input", "unknown_field", "internal"):
                wrong.append((name, response.content))
# An example has moved the file that generated.mjs reads.
call("CreateDriveFolder")
call("UploadDriveFile")

# Only a volatile store has a budget.
known["store"] = "cache"
operations["CreateStore"][2]["requestBody"]["content"]["application/json"]["example"] = {"store": "cache", "durability": "volatile"}
assert [call(it)[0].status_code < 300 for it in ("CreateStore", "SetBudget")] == [True, True]

push = {"address": {"web_push": {"endpoint": "https://example.org", "p256dh": "a", "auth": "b"}}}
body = models.AddNotificationTargetBody.from_dict(push)
assert isinstance(body.address, models.AddressWebPush) and body.to_dict().items() >= push.items()
assert models.ChatChannelItem and models.FeedChannelItemPost
json.dump(reads, open("reads.json", "w"))
assert not wrong, "\n".join(map(str, wrong))
assert sum(it["status"] == 200 for it in reads) >= 150, "most reads find something"
