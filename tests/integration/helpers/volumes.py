"""Chooses how much load a test applies. `./dev soak full` sets LEVERET_FULL_SIZE."""

import os


def sized(usual, full):
    """`usual` must suffice to find the bug that the test was written for."""
    return full if os.environ.get("LEVERET_FULL_SIZE") else usual
