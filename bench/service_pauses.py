#!/usr/bin/env python3
"""The former name of `bench/client.py pause`, with the same --bin and --trials."""

import os
import pathlib
import sys

os.execv(sys.executable, [sys.executable, str(pathlib.Path(__file__).with_name("client.py")),
                          "pause", *sys.argv[1:]])
