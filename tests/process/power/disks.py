"""File systems on loop devices, whose power can be cut."""

import contextlib
import fcntl
import os
import pathlib
import shutil
import struct
import subprocess
import sys
import tempfile
import threading

# EXT4_IOC_SHUTDOWN with EXT4_GOING_FLAGS_NOLOGFLUSH: neither data nor journal is written any more.
SHUTDOWN, WITHOUT_FLUSH = 0x8004587D, struct.pack("I", 2)
TOOLS = {"unshare": "util-linux", "mount": "mount", "mkfs.ext4": "e2fsprogs", "ip": "iproute2"}


class Unavailable(Exception):
    """This machine or this user cannot cut the power of a disk."""


def command(*words):
    done = subprocess.run(list(map(str, words)), capture_output=True, text=True, timeout=120)
    if done.returncode != 0:
        raise OSError(f"`{' '.join(done.args)}` has failed: {done.stderr.strip()}")


def isolate():
    """Starts this program again with mounts and a network of its own, which end with it."""
    if os.geteuid() != 0:
        raise Unavailable("power cuts need root, to mount loop devices")
    for tool, package in TOOLS.items():
        if not shutil.which(tool):
            raise Unavailable(f"`{tool}` is missing: install the package {package}")
    unshare = ["unshare", "--mount", "--net"]
    try:
        if os.environ.get("POWER_ISOLATED") != str(os.getpid()):
            command(*unshare, "true")
            os.environ["POWER_ISOLATED"] = str(os.getpid())
            os.execvp(unshare[0], [*unshare, sys.executable, "-B", *sys.argv])
        command("ip", "link", "set", "lo", "up")
    except OSError as error:
        raise Unavailable(f"power cuts need namespaces for mounts and network: {error}") from error
    with tempfile.TemporaryDirectory() as directory:
        try:
            with Disk(pathlib.Path(directory) / "trial") as disk:
                disk.cut()
        except OSError as error:
            raise Unavailable(f"power cuts need loop devices and ext4: {error}") from error


class Disk:
    """An empty ext4 with the default options at `path`. Its image lies beside that, and stays."""

    def __init__(self, path):
        self.path = path.resolve()
        self.image = self.path.with_suffix(".image")

    def __enter__(self):
        self.path.mkdir(exist_ok=True)
        with open(self.image, "wb") as image:
            image.truncate(4 << 30)
        command("mkfs.ext4", "-qF", "-N", 4096, "-E", "lazy_journal_init=1", self.image)
        self._mount()
        return self

    def __exit__(self, *_):
        if self.path.is_mount():
            command("umount", "--lazy", self.path)

    def _mount(self):
        command("mount", "-o", "loop", self.image, self.path)

    @contextlib.contextmanager
    def _root(self):
        """A shutdown of any other file system would stop this machine, so the device is checked."""
        root = os.open(self.path, os.O_RDONLY | os.O_DIRECTORY)
        try:
            device = os.fstat(root).st_dev
            backing = pathlib.Path(
                f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/loop/backing_file")
            if not backing.exists() or backing.read_text().strip() != str(self.image):
                raise OSError(f"{self.path} is not the mount of {self.image}")
            yield root
        finally:
            os.close(root)

    def cut(self):
        with self._root() as root:
            fcntl.ioctl(root, SHUTDOWN, WITHOUT_FLUSH)

    def power_on(self):
        """After cut(), and when no process has a file of this disk open."""
        command("umount", self.path)
        self._mount()

    def flush(self):
        command("sync", "--file-system", self.path)

    @contextlib.contextmanager
    def shared(self):
        """Another writer syncs a file meanwhile. That commits the journal amid the writes of a
        node, so that a file can have its new length without its new data."""
        ended = threading.Event()

        def write():
            with contextlib.suppress(OSError), open(self.path / "other", "ab", 0) as file:
                while not ended.wait(0.002):
                    file.write(b"x" * 100)
                    os.fsync(file.fileno())
        writer = threading.Thread(target=write)
        writer.start()
        try:
            yield
        finally:
            ended.set()
            writer.join()
