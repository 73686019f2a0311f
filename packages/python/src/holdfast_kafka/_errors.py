from .types import ErrorCode


class HoldfastError(Exception):
    """An operation has failed. `code` and `message` are those of the control API."""

    def __init__(self, code: ErrorCode, message: str) -> None:
        super().__init__(code, message)
        self.code: ErrorCode = code
        self.message = message

    def __str__(self) -> str:
        return f"{self.code}: {self.message}"
