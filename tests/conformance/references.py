"""The versions of RabbitMQ that have been recorded, and how Leveret is set up to match each."""

import dataclasses
import os
import re
from pathlib import Path

RECORDED = Path(__file__).resolve().parent / "recorded"
_ACQUIRED = re.compile(r"x-acquired-count: l \d+, ")
_LAST_DEATH = re.compile(r", x-last-death-(?:exchange|queue|reason): S '[^']*'")


@dataclasses.dataclass(frozen=True)
class Reference:
    compatibility: str  # the value of rabbitmq_compatibility
    version: str  # the RabbitMQ that was recorded
    recordings: Path
    scripts: Path  # where rabbitmq-server and rabbitmqctl are
    settings: tuple  # Leveret's
    frame_max_min: int

    def recording_path(self, topic, broker="rabbitmq"):
        return self.recordings / ("" if broker == "rabbitmq" else broker) / f"{topic}.txt"

    def comparable(self, lines):
        """Leveret always adds x-last-death-*, as RabbitMQ does since 3.13, and x-acquired-count,
        as it does since 4.3."""
        lines = [_ACQUIRED.sub("", line) for line in lines]
        return lines if self is not OLD else [_LAST_DEATH.sub("", line) for line in lines]


OLD = Reference("3.13", "3.10.8", RECORDED, Path("/usr/lib/rabbitmq/bin"), (), 4096)
NEW = Reference("4.2", "4.2.5", RECORDED / "4.2",
                Path(os.environ.get("RABBITMQ4_BIN", "/opt/rabbitmq4/lib/rabbitmq/sbin")),
                ("rabbitmq_compatibility=4.2",), 8192)
BY_COMPATIBILITY = {reference.compatibility: reference for reference in (OLD, NEW)}
