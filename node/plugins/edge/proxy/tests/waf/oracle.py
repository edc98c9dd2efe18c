"""The oracle: libmodsecurity's verdicts on requests, by its C API.

Arguments: the rule files. Input: a JSON array of requests. Output: a JSON array of verdicts.
"""

import json
import re
import sys
import time
from ctypes import CDLL, CFUNCTYPE, Structure, byref, c_char_p, c_int, c_size_t, c_void_p
from typing import TypedDict

# The parsers, as modsecurity.conf-recommended selects them.
PARSERS = b"""
SecRule REQUEST_HEADERS:Content-Type "^(?:application|text)/xml" "id:200000,phase:1,pass,nolog,ctl:requestBodyProcessor=XML"
SecRule REQUEST_HEADERS:Content-Type "^application/json" "id:200001,phase:1,pass,nolog,ctl:requestBodyProcessor=JSON"
"""


class Request(TypedDict):
    method: str
    target: str
    headers: list[tuple[str, str]]
    body: str


class Intervention(Structure):
    _fields_ = [("status", c_int), ("pause", c_int), ("url", c_char_p), ("log", c_char_p), ("disruptive", c_int)]


library = CDLL("libmodsecurity.so.3")
for constructor in (library.msc_init, library.msc_create_rules_set, library.msc_new_transaction):
    constructor.restype = c_void_p
engine = c_void_p(library.msc_init())
rules = c_void_p(library.msc_create_rules_set())
matched: set[int] = set()


@CFUNCTYPE(None, c_void_p, c_char_p)
def log(_: int, line: bytes) -> None:
    matched.update(int(it) for it in re.findall(rb'\[id "(\d+)"\]', line))


def load(files: list[str]) -> None:
    error = c_char_p()
    library.msc_set_log_cb(engine, log)
    library.msc_rules_add(rules, PARSERS, byref(error))
    for file in files:
        if library.msc_rules_add_file(rules, file.encode(), byref(error)) < 0:
            sys.exit(f"{file}: {error.value!r}")


def inspect(request: Request) -> tuple[bool, list[int], float]:
    """Returns whether the request is blocked, the logged rules, and the CPU seconds."""
    matched.clear()
    start = time.thread_time()
    transaction = c_void_p(library.msc_new_transaction(engine, rules, None))
    library.msc_process_connection(transaction, b"192.0.2.1", 50000, b"192.0.2.2", 80)
    library.msc_process_uri(transaction, request["target"].encode(), request["method"].encode(), b"1.1")
    for name, value in request["headers"]:
        library.msc_add_request_header(transaction, name.encode(), value.encode())
    library.msc_process_request_headers(transaction)
    body = request["body"].encode()
    library.msc_append_request_body(transaction, body, c_size_t(len(body)))
    library.msc_process_request_body(transaction)
    is_attack = bool(library.msc_intervention(transaction, byref(Intervention())))
    library.msc_transaction_cleanup(transaction)
    return is_attack, sorted(matched), time.thread_time() - start


load(sys.argv[1:])
json.dump([inspect(it) for it in json.load(sys.stdin.buffer)], sys.stdout)
