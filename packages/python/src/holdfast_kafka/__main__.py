"""The `holdfast` command."""

import os
import sys

from ._engine import engine_command
from ._errors import HoldfastError


def main() -> None:
    """Replaces this process with the engine, which thus gets the signals and sets the exit code."""
    try:
        command = engine_command(*sys.argv[1:])
    except HoldfastError as error:
        sys.exit(f"holdfast: {error.message}")
    os.execv(command[0], command)


if __name__ == "__main__":
    main()
