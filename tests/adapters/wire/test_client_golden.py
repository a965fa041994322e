#!/usr/bin/env python3
"""Holds client.proto and the code that protoc makes of it to the files in client_golden."""

import importlib
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT / "scripts"))

import python_client  # noqa: E402

python_client.prepare()

from google.protobuf import descriptor_pb2, text_format  # noqa: E402

PROTO = "proto/clusterkit/v1/client.proto"


class Golden:
    def __init__(self, path):
        self.name, self.text = f"{path.parent.name}/{path.stem}", path.read_text()
        self.type = path.parent.name.capitalize()
        self.frame, self.unknown = (bytes.fromhex(self.note(key)) for key in ("hex", "unknown"))
        self.known = self.frame[4:len(self.frame) - len(self.unknown)]

    def note(self, key):
        return "".join(re.findall(f"^# {key}: (.*)$", self.text, re.M))


FRAMES = [Golden(path) for path in sorted(ROOT.glob("tests/adapters/wire/client_golden/*/*.txtpb"))]


def protoc(folder, *arguments, text=""):
    return subprocess.run([os.environ.get("PROTOC", "protoc"), f"-I{folder}", "client.proto",
                           *arguments], input=text.encode(), stdout=subprocess.PIPE,
                          check=True).stdout


def names_in(message):
    """Of the fields that are set, and of the values of enums."""
    for field, value in message.ListFields():
        yield field.full_name
        if field.enum_type:
            yield field.enum_type.values_by_number[value].name
        if field.message_type:
            for inner in [value] if hasattr(value, "ListFields") else value:
                yield from names_in(inner)


class ClientGolden(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.work = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        protoc((ROOT / PROTO).parent, f"--python_out={cls.work}", f"--java_out={cls.work}")
        sys.path.insert(0, str(cls.work))
        cls.code = importlib.import_module("client_pb2")

    def meaning(self, golden):
        return text_format.Parse(golden.text, getattr(self.code, golden.type)())

    def test_generated_code_reads_and_writes_each_frame(self):
        for golden in FRAMES:
            with self.subTest(golden.name):
                self.assertEqual(int.from_bytes(golden.frame[:4]), len(golden.frame) - 4)
                self.assertEqual(golden.frame[4:], golden.known + golden.unknown)
                self.assertEqual(self.meaning(golden).SerializeToString(), golden.known)
                decoded = getattr(self.code, golden.type).FromString(golden.frame[4:])
                decoded.DiscardUnknownFields()
                self.assertEqual(decoded, self.meaning(golden))

    def test_each_field_and_each_kind_of_answer_is_in_a_frame(self):
        messages = self.code.DESCRIPTOR.message_types_by_name.values()
        declared = {field.full_name for message in messages for field in message.fields}
        declared |= set(self.code.Answer.Kind.keys()) - {"DONE"}  # Zero takes no bytes.
        used = {name for golden in FRAMES for name in names_in(self.meaning(golden))}
        self.assertEqual(declared - used, set())

    def test_java_and_go_get_packages_of_their_own(self):
        self.assertTrue((self.work / "clusterkit/v1/client/Requests.java").is_file())
        file = descriptor_pb2.FileDescriptorProto.FromString(self.code.DESCRIPTOR.serialized_pb)
        # Go's generator refuses an import path without a slash or a dot.
        self.assertRegex(file.options.go_package, r"^\w[\w.]*(/\w+)+;[a-z]+$")


if __name__ == "__main__":
    unittest.main()
