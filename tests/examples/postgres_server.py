"""A PostgreSQL server in a temporary folder, which listens only on a socket in that folder."""

import contextlib
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import time
from typing import Iterator, Optional

from programs import kvtools


def find_programs() -> Optional[pathlib.Path]:
    """The folder of initdb. Debian keeps it out of the PATH."""
    found = shutil.which("initdb") or max(
        map(str, pathlib.Path("/usr/lib/postgresql").glob("*/bin/initdb")), default=None)
    return pathlib.Path(found).resolve().parent if found else None


def find_pooler() -> str:
    return shutil.which("pgbouncer") or "/usr/sbin/pgbouncer"


class PostgresServer:
    """A context manager. `url` names the database."""

    def __init__(self, programs: pathlib.Path,
                 standby_of: Optional["PostgresServer"] = None) -> None:
        self._programs, self._primary = programs, standby_of
        self._folder = tempfile.mkdtemp(prefix="clusterkit-postgres-")
        self._user = "nobody" if os.geteuid() == 0 else None  # The server refuses to run as root.
        self._process: Optional[subprocess.Popen[bytes]] = None
        self.url = f"host={self._folder} port=5432 user=postgres dbname=postgres"

    def __enter__(self) -> "PostgresServer":
        try:
            if self._user:
                shutil.chown(self._folder, self._user)
            make = [self._programs / "initdb", "--auth=trust", "--no-locale", "--encoding=UTF8",
                    "--username=postgres"]
            if self._primary:
                make = [self._programs / "pg_basebackup", "--write-recovery-conf",
                        "--checkpoint=fast", f"--dbname={self._primary.url}"]
            subprocess.run([*make, "--no-sync", "--pgdata=data"], cwd=self._folder, user=self._user,
                           stdout=subprocess.DEVNULL, check=True)
            self.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()
        shutil.rmtree(self._folder, ignore_errors=True)

    def start(self) -> None:
        log = pathlib.Path(self._folder, "log")
        with log.open("ab") as output:
            self._process = kvtools.spawn(
                [self._programs / "postgres", "-D", "data", "-k", self._folder, "-p", "5432",
                 "-c", "listen_addresses="], cwd=self._folder, user=self._user, stderr=output)
        deadline = time.monotonic() + 60
        while subprocess.run([self._programs / "pg_isready", "-q", "-d", self.url]).returncode:
            if self._process.poll() is not None or time.monotonic() > deadline:
                raise RuntimeError("PostgreSQL has not started:\n" + log.read_text())
            time.sleep(0.1)

    def stop(self) -> None:
        """Ends all sessions, and waits for the server to end."""
        if self._process is not None and self._process.poll() is None:
            self.send(signal.SIGCONT)
            self._process.send_signal(signal.SIGINT)
            self._process.wait()

    def send(self, number: signal.Signals) -> None:
        """To the server and all its children, each of which has a process group of its own."""
        assert self._process is not None
        self._process.send_signal(number)
        for stat in pathlib.Path("/proc").glob("[0-9]*/stat"):
            try:
                if int(stat.read_text().rpartition(")")[2].split()[1]) == self._process.pid:
                    os.kill(int(stat.parent.name), number)
            except (FileNotFoundError, ProcessLookupError):
                continue  # It has ended meanwhile.

    @contextlib.contextmanager
    def pooler(self) -> Iterator[str]:
        """Runs PgBouncer with one session, in transaction mode. Yields the URL."""
        pathlib.Path(self._folder, "users").write_text('"postgres" ""\n')
        pathlib.Path(self._folder, "pool.ini").write_text(
            f"[databases]\n* = host={self._folder} port=5432\n[pgbouncer]\nlisten_port = 6432\n"
            f"unix_socket_dir = {self._folder}\nauth_type = trust\nauth_file = users\n"
            "pool_mode = transaction\ndefault_pool_size = 1\n")
        with kvtools.spawn([find_pooler(), "--quiet", "pool.ini"], cwd=self._folder,
                           user=self._user) as process:
            try:
                kvtools.wait_until(pathlib.Path(self._folder, ".s.PGSQL.6432").exists, 60,
                                   "PgBouncer listens")
                yield self.url.replace("port=5432", "port=6432")
            finally:
                process.kill()

    def sql(self, statement: str, url: Optional[str] = None) -> str:
        return subprocess.run([self._programs / "psql", "-XAtq", "-d", url or self.url, "-c",
                               statement],
                              check=True, stdout=subprocess.PIPE, text=True).stdout.strip()
