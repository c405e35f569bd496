"""Operations with `leveret ctl`, from the usage lines of `leveret tables`."""

import re

import http_client
import http_operations
import tables
from amqp_codec import raw
from finding import Finding, short
from operation import field_for, subject_of

# These verbs are meant to end a node or its membership, or they wait for something else.
EXCLUDED = ("stop", "shutdown", "reset", "force_reset", "join_cluster", "leave_cluster",
            "forget_cluster", "forget_cluster_node", "recover_cluster", "wait", "log_tail_stream")
# These verbs take a node out of service, so the second command follows at once.
UNDONE_BY = {
    "stop_app": ["start_app"],
    "enter_maintenance": ["revive"],
    "suspend_listeners": ["resume_listeners"],
    "set_vm_memory_high_watermark": ["set_vm_memory_high_watermark", "0.4"],
    "set_disk_free_limit": ["set_disk_free_limit", "50MB"],
}
# These options only make the command itself take long.
SLOW_OPTIONS = ("--timeout", "--iterations", "--per-connection-delay")
# Linux limits one argument of a command to 128 KiB.
ARGUMENT_MAX = 100_000


def rows():
    verbs = tables.checked("verbs", tables.verbs(), *EXCLUDED, *UNDONE_BY)
    return [verb for verb in verbs if verb not in EXCLUDED]


def _argument(values, option, placeholder, columns):
    name = placeholder.strip("<> ")
    if "|" in name and "path" not in name and not values.wants_edge(name):
        return values.rng.choice(name.split("|")).strip()
    if name == "column":
        return values.text(name, columns)
    # An option says more than its placeholder, except that only the latter may say "URL".
    field = re.sub(r"\W+", "-", option[2:] + "-url" * ("url" in name) if option else name)
    kind = "integer" if re.search("count|number|limit$|period|fraction|timeout", name) else "text"
    value = values.of(field_for(values.subject, field), kind)
    return (value if isinstance(value, str) else http_client.to_json(value)).replace("\0", "")


def generate(values, verb):
    """Returns the arguments of a command."""
    parts, columns = tables.usage(verb)
    out = []
    for part in parts:
        words = values.rng.choice(part.alternatives)
        if not words or words[0] in SLOW_OPTIONS or (part.optional and values.chance(0.6)):
            continue
        for before, word in zip(["", *words], words):
            option = before if before.startswith("--") else ""
            out.append(_argument(values, option, word, columns) if word[0] == "<" else word)
    # A word is replaced rather than cut, because a cut URI would name another host.
    return [word if len(raw(word)) < ARGUMENT_MAX else "" for word in out]


def perform(run, verb):
    """Returns whether the operation has created an object."""
    values, node = run.values, run.node()
    values.subject = subject_of(verb)
    arguments = generate(values, verb)
    is_waiting = verb.startswith("await_") or verb == "drain"
    if is_waiting:
        arguments += ["--timeout", "1"]
    if verb == "import_definitions":
        with open(arguments[0], "wb") as file:
            file.write(raw(http_client.to_json(http_operations.definitions(values))))
    run.record(node.name, "ctl", verb, arguments)
    done = node.ctl(verb, *arguments)
    run.outcome("ctl " + verb, done.returncode == 0, f"{done.returncode} {done.stderr[:200]}")
    if done.returncode == 75 and not is_waiting:
        raise Finding(f"ctl {verb} gets no reply: {short(done.stderr)}")
    if verb in UNDONE_BY:
        run.record(node.name, "ctl", *UNDONE_BY[verb])
        node.require_ctl(*UNDONE_BY[verb])
    return done.returncode == 0 and verb.startswith(("add_", "set_"))
