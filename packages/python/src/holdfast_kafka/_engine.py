import os
import sys
from pathlib import Path

from ._errors import HoldfastError

LAUNCHER = Path(__file__).parent / "engine" / "bin" / "holdfast"


def engine_command(*arguments: str) -> list[str]:
    """Returns the command line that runs the wheel's own `holdfast`, whatever is on the PATH."""
    if sys.platform not in ("linux", "darwin"):
        raise HoldfastError(
            "START_FAILED",
            f"Holdfast does not run on {sys.platform}: use Linux, macOS or, on Windows, WSL.",
        )
    if not os.access(LAUNCHER, os.X_OK):
        raise HoldfastError(
            "START_FAILED",
            f"{LAUNCHER} is missing or not executable: install the holdfast-kafka wheel again, "
            "on a file system that allows programs to run.",
        )
    return [str(LAUNCHER), *arguments]
