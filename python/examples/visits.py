"""A web application that counts the visits of each path in examples/sharded_counter.

    SEEDS=127.0.0.1:7001,127.0.0.1:7002 gunicorn --workers=4 --preload visits:application
"""

import os
import urllib.parse
from wsgiref.types import StartResponse, WSGIEnvironment

import clusterkit

client = clusterkit.Client(os.environ["SEEDS"].split(","))


def application(request: WSGIEnvironment, start: StartResponse) -> list[bytes]:
    path = urllib.parse.quote(request["PATH_INFO"], safe="/=")
    count = client.write(path, path)
    start("200 OK", [("Content-Type", "text/plain")])
    return [b"visit %s at worker %d\n" % (count, os.getpid())]
