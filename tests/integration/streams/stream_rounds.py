"""Fills a long stream in little memory, restarts, seeks, replays it and lets retention free it.

As root, a cgroup enforces the memory limit. Otherwise the broker is only told the limit, and its
peak is checked.
"""

import argparse
import datetime
import faulthandler
import json
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import pika

from leveret_broker import LEVERET, ROOT, Broker, spawn
from stream_clients import Reader

sys.path.insert(0, str(ROOT / "bench"))
from memory_cgroup import Cgroup  # noqa: E402
from polling import await_true  # noqa: E402

MB = 1 << 20
NAME = "leveret-bench-0"
PARTS = 10
# A scan of 20 million messages would take many times as long.
SLOW_S = 1


def bench(broker, *options):
    return spawn([LEVERET, "bench", "--url", broker.url, "--pid", str(broker.process.pid), "--json",
                  "--stream", "--size", "100", "--keep", "--drain", *map(str, options)],
                 stdout=subprocess.PIPE, text=True)


def report_of(process):
    report = json.loads(process.communicate()[0])
    assert report["exit_code"] == 0, report
    return report


def connect(broker):
    return pika.BlockingConnection(pika.URLParameters(broker.url + "?heartbeat=0"))


def disk_mb(broker):
    """Measures the store alone, because the journal and the ballast keep their size."""
    done = subprocess.run(["du", "-sm", Path(broker.data_dir, "store")],
                          capture_output=True, text=True, check=False)
    return int(done.stdout.split()[0])


def check_memory(broker, limit_mb):
    status = Path(f"/proc/{broker.process.pid}/status").read_text()
    peak = int(status.split("VmHWM:")[1].split()[0]) // 1024
    print(f"peak memory {peak} MiB")
    assert peak <= limit_mb


def fill(broker, each):
    """Publishes in parts. Returns for each part a whole second just before it."""
    seconds, cpu_s = [], 0
    for part in range(PARTS):
        seconds.append(int(time.time()) + 1)
        time.sleep(seconds[-1] + 0.05 - time.time())
        report = report_of(bench(broker, "--consumers", 0, "--confirm", 2000, "--messages", each,
                                 "--declare", "none" if part else "durable"))
        assert report["confirmed"] == each, report
        cpu_s += report["server_cost"]["cpu_seconds"]
    print(f"appended {each * PARTS:,} messages with {cpu_s / each / PARTS * 1e6:.2f} µs of CPU "
          f"each; {disk_mb(broker)} MiB in the store")
    return seconds


def seek(broker, each, seconds):
    moments = [datetime.datetime.fromtimestamp(one, datetime.timezone.utc) for one in seconds]
    starts = {"offset": {part * each + each // 2: part * each + each // 2 for part in range(PARTS)},
              "time": {moment: part * each for part, moment in enumerate(moments)}}
    with connect(broker) as connection:
        for kind, wanted in starts.items():
            took = []
            for start, offset in wanted.items():
                began = time.monotonic()
                reader = Reader(connection, start, name=NAME, prefetch=1)
                found = reader.next(ack=False).offset
                took.append(time.monotonic() - began)
                reader.channel.close()
                assert found == offset, (start, found, offset)
            print(f"seek by {kind}: median {statistics.median(took) * 1000:.1f} ms, "
                  f"at most {max(took) * 1000:.1f} ms")
            assert max(took) < SLOW_S


def replay(broker, count):
    """Reads the whole stream, while another client sends messages through a queue."""
    took = []
    with connect(broker) as connection:
        channel = connection.channel()
        queue = channel.queue_declare("", exclusive=True).method.queue
        process = bench(broker, "--producers", 0, "--declare", "none", "--messages", count)
        while process.poll() is None or len(took) < 2:
            began = time.monotonic()
            channel.basic_publish("", queue, b"x")
            assert channel.basic_get(queue, auto_ack=True)[2] == b"x"
            took.append(time.monotonic() - began)
            time.sleep(0.01)
    report = report_of(process)
    assert report["consumed"] == count, report
    p99 = statistics.quantiles(took, n=100, method="inclusive")[-1]
    print(f"replayed {report['consume_rate']:,.0f} messages per second with "
          f"{report['server_cost']['cpu_us_per_message']:.2f} µs of CPU each")
    print(f"another client's round trip: median {statistics.median(took) * 1000:.1f} ms, "
          f"p99 {p99 * 1000:.1f} ms, at most {max(took) * 1000:.1f} ms")
    assert max(took) < SLOW_S


def trim(broker, count):
    full = disk_mb(broker)
    began = time.monotonic()
    subprocess.run([LEVERET, "ctl", "--data-dir", broker.data_dir, "-q", "set_policy", "short",
                    NAME, json.dumps({"max-length-bytes": count})], check=True)
    await_true(lambda: disk_mb(broker) <= 1 + full // 5,
               lambda: f"{disk_mb(broker)} of {full} MiB stay on disk", 1)
    print(f"retention reduced {full} MiB to {disk_mb(broker)} MiB "
          f"in {time.monotonic() - began:.0f} s")
    with connect(broker) as connection:
        assert Reader(connection, "first", name=NAME).next().offset > count // 2
        assert Reader(connection, "last", name=NAME).next().offset == count - 1


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--messages", type=int, default=20_000_000)
    parser.add_argument("--memory-mb", type=int, default=512)
    parser.add_argument("--journal-mb", type=int, default=64)
    arguments = parser.parse_args()
    faulthandler.cancel_dump_traceback_later()
    sys.stdout.reconfigure(line_buffering=True)
    each = arguments.messages // PARTS
    limit = Cgroup(arguments.memory_mb * MB)
    with tempfile.TemporaryDirectory(prefix="leveret-stream-") as directory:
        broker = Broker(Path(directory), prefix=limit.prefix(), settings=(
            f"total_memory_available_override_value={arguments.memory_mb * MB}",
            f"journal.size={arguments.journal_mb * MB}"))
        try:
            seconds = fill(broker.start(), each)
            check_memory(broker, arguments.memory_mb)
            broker.kill()
            began = time.monotonic()
            broker.start()
            print(f"restart after kill -9: {time.monotonic() - began:.2f} s")
            seek(broker, each, seconds)
            replay(broker, each * PARTS)
            trim(broker, each * PARTS)
            check_memory(broker, arguments.memory_mb)
            assert broker.stop() == 0, broker.log_text()
        finally:
            if broker.is_running():
                broker.kill()
            limit.remove()


if __name__ == "__main__":
    main()
