"""What the tests of kvserver's HTTP endpoint share: asking."""

import http.client
import json
from typing import NamedTuple

HOST = "127.0.0.1"


class Answer(NamedTuple):
    status: int
    content_type: str
    body: bytes


def get(port: int, path: str, method: str = "GET", timeout: float = 10.0) -> Answer:
    connection = http.client.HTTPConnection(HOST, port, timeout=timeout)
    try:
        connection.request(method, path)
        response = connection.getresponse()
        return Answer(response.status, response.getheader("Content-Type", ""), response.read())
    finally:
        connection.close()


def get_json(port: int, path: str) -> dict:
    answer = get(port, path)
    assert answer.status == 200, answer
    assert answer.content_type == "application/json", answer
    return json.loads(answer.body)
