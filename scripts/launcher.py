"""Starts and ends the processes of a demo, a benchmark or a test."""

import pathlib
import signal
import subprocess
from typing import Any, Generic, Optional, Sequence, TypeVar

import kvtools

Name = TypeVar("Name")
Self = TypeVar("Self")  # typing.Self needs Python 3.11, and the demo also runs with 3.10.
Process = subprocess.Popen[bytes]


class Launcher(Generic[Name]):
    """Processes by name, such as a port. They end with a `with` block, or with this program."""

    def __init__(self, directory: pathlib.Path) -> None:
        self.directory = directory
        self.running: dict[Name, Process] = {}

    def __enter__(self: Self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.kill(*self.running)

    def log(self, name: Name) -> pathlib.Path:
        return self.directory / f"{name}.log"

    def launch(self, name: Name, command: Sequence[object], namespace: Optional[str] = None,
               **options: Any) -> Process:
        """Runs the command in `directory`, and appends its output to the log of that name.

        `namespace` is a network namespace. `options` are those of Popen, and override the above.
        An earlier process of that name is killed first.
        """
        if name in self.running:
            self.kill(name)
        words = [*(["ip", "netns", "exec", namespace] if namespace else []), *map(str, command)]
        with open(self.log(name), "ab") as log:
            usual: dict[str, Any] = {
                "cwd": self.directory, "stdin": subprocess.DEVNULL, "stdout": log, "stderr": log}
            self.running[name] = kvtools.spawn(words, **(usual | options))
        return self.running[name]

    def kill(self, *names: Name, how: int = signal.SIGKILL) -> None:
        """Signals all of them before it waits for any, so that they end together."""
        ending = [self.running.pop(name) for name in names]
        for process in ending:
            process.send_signal(how)
        for process in ending:
            process.wait()

    def peak_mebibytes(self, *names: Name) -> int:
        """The greatest resident memory that any of these has had, by default of any process."""
        texts = (pathlib.Path(f"/proc/{self.running[name].pid}/status").read_text()
                 for name in names or self.running)
        return max(int(text.partition("VmHWM:")[2].split()[0]) for text in texts) >> 10
