"""Volumes of a few megabytes, for tests that fill them. They are mounted for
the calling process and what it starts, and go with them."""

import ctypes
import errno
import os
import subprocess
from pathlib import Path

_CLONE_NEWNS = 0x00020000


def fill(filler, keep=0):
    """Appends to the file until its volume has `keep` free bytes. Others may write meanwhile."""
    free = os.statvfs(filler.parent)
    count = free.f_bavail * free.f_frsize - keep
    with open(filler, "ab") as file:
        try:
            while count > 0:
                count -= os.write(file.fileno(), bytes(min(count, 65536)))
        except OSError as error:
            if error.errno != errno.ENOSPC:
                raise


class SmallVolume:
    def __init__(self, directory, size):
        """`size` as mount wants it: 64k, 512m."""
        self.directory = Path(directory)
        self.directory.mkdir(parents=True, exist_ok=True)
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}", "none",
                        self.directory], check=True)
        self.filler = self.directory / "filler"

    def fill(self, keep=0):
        """Takes all that is free but `keep` octets."""
        fill(self.filler, keep)

    def free(self):
        self.filler.unlink()

    def close(self):
        subprocess.run(["umount", "--lazy", self.directory], check=True)


def lacks():
    """Why there are none here, or nothing. Mounts are private from now on."""
    if os.geteuid() != 0:
        return "only root can mount volumes"
    libc = ctypes.CDLL("libc.so.6", use_errno=True)
    if libc.unshare(_CLONE_NEWNS) != 0:
        return f"no mounts here: {os.strerror(ctypes.get_errno())}"
    done = subprocess.run(["mount", "--make-rprivate", "/"], check=False,
                          capture_output=True, text=True)
    return done.stderr
