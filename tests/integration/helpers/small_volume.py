"""Volumes of a few megabytes, for tests that fill them. They are mounted for
the calling process and what it starts, and go with them.

As a program, it runs a command with TMPDIR on a volume of the kind FILE_SYSTEM:

    small_volume.py SIZE COMMAND...
"""

import ctypes
import errno
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

_CLONE_NEWNS = 0x00020000
_MKFS_OPTIONS = {"ext4": ["-m0", "-b4096", "-Enodiscard,lazy_itable_init=0,lazy_journal_init=0"],
                 "xfs": ["-K"], "btrfs": ["-K"]}
# XFS needs 300 MiB, and each file system takes some space for itself.
_IMAGE_BYTES_MIN = 300 << 20
_OVERHEAD_BYTES = 128 << 20
# The long runs use this one. It is empty unless the environment chooses ext4, xfs or btrfs.
FILE_SYSTEM = os.environ.get("LEVERET_FILE_SYSTEM", "")


def make_file_system(kind, device):
    subprocess.run([f"mkfs.{kind}", "-q", *_MKFS_OPTIONS[kind], device], check=True,
                   stdout=subprocess.DEVNULL)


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
    def __init__(self, directory, size, kind="tmpfs"):
        """`size` as mount wants it: 64k, 512m. Other kinds than tmpfs take megabytes only."""
        self.directory = Path(directory)
        self.directory.mkdir(parents=True, exist_ok=True)
        self.filler = self.directory / "filler"
        if kind == "tmpfs":
            subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}", "none",
                            self.directory], check=True)
        else:
            self._mount_image(kind, int(size.removesuffix("m")) << 20)

    def _mount_image(self, kind, size):
        """The volume shows one folder of a larger file system, whose other space a file takes."""
        self.image = self.directory.with_suffix(".img")
        with open(self.image, "wb") as file:
            file.truncate(max(size + _OVERHEAD_BYTES, _IMAGE_BYTES_MIN))
        make_file_system(kind, self.image)
        root = self.directory.with_suffix(".root")
        root.mkdir()
        subprocess.run(["mount", "-o", "loop", self.image, root], check=True)
        (root / "volume").mkdir()
        with open(root / "padding", "wb") as file:
            os.posix_fallocate(file.fileno(), 0, max(1, shutil.disk_usage(root).free - size))
        subprocess.run(["mount", "--bind", root / "volume", self.directory], check=True)
        subprocess.run(["umount", root], check=True)

    def fill(self, keep=0):
        """Takes all that is free but `keep` octets."""
        fill(self.filler, keep)

    def free(self):
        self.filler.unlink()

    def close(self):
        subprocess.run(["umount", "--lazy", self.directory], check=True)


def lacks(kind="tmpfs"):
    """Why there are none here, or nothing. Mounts are private from now on."""
    if os.geteuid() != 0:
        return "only root can mount volumes"
    if kind != "tmpfs" and not shutil.which(f"mkfs.{kind}"):
        return f"mkfs.{kind} is not installed"
    module = Path("/lib/modules", os.uname().release, "kernel/fs", kind)
    if kind not in Path("/proc/filesystems").read_text().split() and not module.exists():
        return f"the kernel lacks {kind}"
    if kind != "tmpfs" and not Path("/dev/loop-control").exists():
        return "there are no loop devices"
    libc = ctypes.CDLL("libc.so.6", use_errno=True)
    if libc.unshare(_CLONE_NEWNS) != 0:
        return f"no mounts here: {os.strerror(ctypes.get_errno())}"
    done = subprocess.run(["mount", "--make-rprivate", "/"], check=False,
                          capture_output=True, text=True)
    return done.stderr


def main():
    kind = FILE_SYSTEM or "ext4"
    if reason := lacks(kind):
        return reason
    with tempfile.TemporaryDirectory(prefix="leveret-volume-") as directory:
        volume = SmallVolume(Path(directory) / "tmp", sys.argv[1], kind)
        try:
            environment = {**os.environ, "TMPDIR": str(volume.directory)}
            return subprocess.run(sys.argv[2:], env=environment).returncode
        finally:
            volume.close()


if __name__ == "__main__":
    sys.exit(main())
