"""How a call fails."""

import enum


class Code(enum.IntEnum):
    """The canonical status codes. client.h tells what each means for a call."""
    CANCELLED = 1
    UNKNOWN = 2
    INVALID_ARGUMENT = 3
    DEADLINE_EXCEEDED = 4
    NOT_FOUND = 5
    ALREADY_EXISTS = 6
    PERMISSION_DENIED = 7
    RESOURCE_EXHAUSTED = 8
    FAILED_PRECONDITION = 9
    ABORTED = 10
    OUT_OF_RANGE = 11
    UNIMPLEMENTED = 12
    INTERNAL = 13
    UNAVAILABLE = 14
    DATA_LOSS = 15
    UNAUTHENTICATED = 16


class Error(Exception):
    """A call has failed. Unless the error is an Unknown, the call has changed nothing."""

    def __init__(self, code: Code, text: str) -> None:
        super().__init__(code, text)
        self.code, self.text = code, text

    def __str__(self) -> str:
        return f"{self.code.name}: {self.text}"


class Unknown(Error):
    """A write may have been executed, or may still be, but not twice."""


class DeadlineExceeded(Error):
    """The timeout has passed, and nothing was changed."""


class Unchanged(DeadlineExceeded):
    """A read has waited until its timeout, and the slot's primary saw no other answer.

    A waiting read that no primary watched at the end raises a plain DeadlineExceeded instead.
    """


class Cancelled(Error):
    """The call was stopped, or its client was closed, and nothing was changed."""


def error_of(code: Code, text: str) -> Error:
    """An error of the class that belongs to its code."""
    classes = {Code.UNKNOWN: Unknown, Code.DEADLINE_EXCEEDED: DeadlineExceeded,
               Code.CANCELLED: Cancelled}
    return classes.get(code, Error)(code, text)


def in_doubt(why: str, is_message: bool) -> Unknown:
    doubt = "message may have been handled" if is_message else "write may have been executed"
    return Unknown(Code.UNKNOWN, f"the {doubt}: {why}")
