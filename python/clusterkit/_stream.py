"""The bytes of one connection, without I/O: the preface, TLS and frames."""

import ssl
from typing import Any, Iterator, Optional

from ._errors import Code, Error
from ._wire import MAX_FRAME_BYTES, parse_answers, printable

_MAX_LINE_BYTES = 4096


class Stream:
    def __init__(self, tls: Optional[ssl.SSLContext], peer_name: str) -> None:
        self.outgoing = bytearray(b"\0clusterkit/1 client\n")  # The owner takes from its front.
        self._context, self._peer_name = tls, peer_name
        self._line: Optional[bytes] = b""  # The server's first line, until it is complete.
        self._plain = bytearray()
        self._tls: Optional[ssl.SSLObject] = None
        self._to_tls, self._from_tls = ssl.MemoryBIO(), ssl.MemoryBIO()

    def send(self, frame: bytes) -> None:
        """Only after a frame has been received. Raises Error."""
        data = len(frame).to_bytes(4) + frame
        if self._tls:
            try:
                self._tls.write(data)
            except ssl.SSLError as error:
                raise Error(Code.UNAVAILABLE, _tls_failure(error)) from None
            data = self._from_tls.read()
        self.outgoing += data

    def receive(self, data: bytes) -> Iterator[Any]:
        """Yields the Answers that are now complete, and raises Error if the link is of no use."""
        if self._line is not None:
            line, is_complete, data = (self._line + data).partition(b"\n")
            if not is_complete and len(line) <= _MAX_LINE_BYTES:
                self._line = line
                return
            self._line = None
            self._begin(line, data)
        failure = None
        if self._tls:
            failure = self._decrypt(self._tls, data)
        else:
            self._plain += data
        while len(self._plain) >= 4:
            size = int.from_bytes(self._plain[:4])
            if size > MAX_FRAME_BYTES:
                raise Error(Code.UNAVAILABLE, f"a frame of {size} bytes is too long")
            if len(self._plain) < 4 + size:
                break
            frame = bytes(self._plain[4:4 + size])
            del self._plain[:4 + size]
            yield parse_answers(frame)
        if failure:
            raise failure

    def _begin(self, line: bytes, rest: bytes) -> None:
        protocol, verdict, *_ = line.split(b" ") + [b""]
        if verdict == b"busy" or line.startswith(b"REFUSED too many"):
            raise Error(Code.UNAVAILABLE, printable(line))
        if protocol != b"clusterkit/1" or verdict not in (b"plain", b"tls"):
            code = Code.PERMISSION_DENIED if verdict == b"denied" else Code.FAILED_PRECONDITION
            raise Error(code, "the server does not take this client: " + printable(line))
        if (verdict == b"tls") != (self._context is not None):
            raise Error(Code.PERMISSION_DENIED, "only one of client and server has TLS")
        if self._context is None:
            return
        if rest:
            raise Error(Code.PERMISSION_DENIED, "bytes have come before TLS")
        try:
            self._tls = self._context.wrap_bio(self._to_tls, self._from_tls,
                                               server_hostname=self._peer_name)
        except (ssl.SSLError, ValueError, TypeError) as error:
            raise Error(Code.PERMISSION_DENIED, _tls_failure(error)) from None

    def _decrypt(self, tls: ssl.SSLObject, data: bytes) -> Optional[Error]:
        self._to_tls.write(data)
        try:
            if tls.version() is None:
                tls.do_handshake()
            while part := tls.read(1 << 16):
                self._plain += part
        except ssl.SSLWantReadError:
            return None
        except ssl.SSLZeroReturnError:
            pass
        except ssl.SSLError as error:
            return Error(Code.PERMISSION_DENIED, _tls_failure(error))
        finally:
            self.outgoing += self._from_tls.read()
        return Error(Code.UNAVAILABLE, "the connection has ended")


def _tls_failure(error: Exception) -> str:
    return "TLS has failed: " + printable(str(error).encode(errors="replace"))
