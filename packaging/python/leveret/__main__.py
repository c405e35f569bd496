"""`python -m leveret serve` and the command `leveret`: the binary itself."""

import os
import sys

from .broker import binary


def main() -> None:
    try:
        os.execv(binary(), ["leveret", *sys.argv[1:]])
    except RuntimeError as error:
        sys.exit(f"leveret: {error}")


if __name__ == "__main__":
    main()
