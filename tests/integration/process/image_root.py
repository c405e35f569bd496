"""The image without Docker: its entrypoint, settings and names in a root of
their own, in namespaces that end with the command.

The system below /usr is this machine's. Needs root.
"""

import re
import shutil
import subprocess
import tempfile
from pathlib import Path

import leveret_broker
from leveret_broker import ROOT

# What is mounted is seen by the command alone. 10.1.1.1 is another machine's
# as far as the broker knows.
SETUP = """
set -e
root=$1; shift
mount --make-rprivate /
mount --bind /usr "$root/usr"
mount --bind "$root/local" "$root/usr/local"
mount --rbind /dev "$root/dev"
mount -t proc proc "$root/proc"
for volume in $VOLUMES; do
    mkdir -p "$root/volume$volume" "$root$volume"
    mount --bind "$root/volume$volume" "$root$volume"
done
ip link set lo up
ip address add 10.1.1.1/32 dev lo
exec env -i PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin \\
    HOSTNAME=mq HOME=/root "${@:1:$ENVIRONMENT}" \\
    chroot "$root" "${@:$((ENVIRONMENT + 1))}"
"""
PASSWD = """root:x:0:0:root:/root:/bin/sh
rabbitmq:x:999:999::/var/lib/rabbitmq:/usr/sbin/nologin
"""


class ImageRoot:
    """One container: what it wrote is there until the next one's."""

    def __init__(self):
        self.path = Path(tempfile.mkdtemp(prefix="leveret-image-"))
        self.path.chmod(0o755)
        docker = ROOT / "docker"
        for name in ("usr", "dev", "proc", "root", "tmp", "run",
                     "local/bin", "local/share/leveret", "etc/rabbitmq/conf.d",
                     "var/lib/rabbitmq/mnesia", "var/log/rabbitmq"):
            (self.path / name).mkdir(parents=True)
        for name in ("bin", "sbin", "lib", "lib64"):
            (self.path / name).symlink_to(f"usr/{name}")
        self.write("etc/passwd", PASSWD)
        self.write("etc/group", "root:x:0:\nrabbitmq:x:999:\n")
        self.write("etc/hosts", "127.0.0.1 localhost mq\n")
        shutil.copy("/etc/ld.so.cache", self.path / "etc")
        binaries = self.path / "local/bin"
        shutil.copy(leveret_broker.LEVERET, binaries / "leveret")
        shutil.copy(docker / "entrypoint", binaries / "docker-entrypoint.sh")
        shutil.copy(docker / "image.conf",
                    self.path / "local/share/leveret/image.conf")
        names = re.search(r"for name in ([\w -]+);",
                          (docker / "Dockerfile").read_text())
        for name in names[1].split():
            (binaries / name).symlink_to("leveret")

    def write(self, name, text):
        path = self.path / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    def run(self, script, volumes=(), **environment):
        """What the script says; it runs as an image's command does."""
        words = [f"{name}={value}" for name, value in environment.items()]
        done = subprocess.run(
            ["unshare", "--mount", "--net", "--pid", "--fork",
             "--kill-child", "bash", "-c", SETUP, "setup", str(self.path),
             *words, "docker-entrypoint.sh", "sh", "-euc", script],
            env={"PATH": "/usr/sbin:/usr/bin", "VOLUMES": " ".join(volumes),
                 "ENVIRONMENT": str(len(words))},
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
            check=False)
        assert done.returncode == 0, \
            f"exit {done.returncode}\n{done.stdout}\n{done.stderr}"
        self.errors = done.stderr
        return done.stdout

    def remove(self):
        shutil.rmtree(self.path)
