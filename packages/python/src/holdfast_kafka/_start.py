import json
import os
import subprocess
import threading
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import IO, Any

from ._cluster import Cluster
from ._engine import engine_command
from ._errors import HoldfastError
from .types import ConfigValue, Profile

# The pipes to the stdin of the running engines. An engine stops when its stdin ends, which happens
# even if this process is killed, provided that no other process has the pipe open.
_lifelines: set[IO[bytes]] = set()


def _close_lifelines() -> None:
    while _lifelines:
        _lifelines.pop().close()


# An exec closes the pipes, but a bare fork, as in multiprocessing, would keep them open.
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_close_lifelines)


@contextmanager
def start_cluster(
    *,
    nodes: int | None = None,
    profile: Profile | None = None,
    topics: Mapping[str, int] | None = None,
    groups: Mapping[str, Mapping[str, ConfigValue]] | None = None,
    config: Mapping[str, ConfigValue] | None = None,
    arguments: Sequence[str] = (),
) -> Iterator[Cluster]:
    """Starts a cluster on free ports, and stops it and removes its data when the block ends.

    The cluster also stops if this process is killed.

    Args:
        nodes: The number of nodes. The default is 3.
        profile: "kafka" (the default) for Apache Kafka's defaults, or "durable" for an fsync of
            every write and a quick failover.
        topics: The topics to create, each with its number of partitions.
        groups: The configs of each group, such as
            `{"workers": {"share.auto.offset.reset": "earliest"}}`.
        config: Broker configs, such as `{"min.insync.replicas": 1}`.
        arguments: Further arguments of `holdfast cluster up`, such as `["--target", "kafka"]`.

    Raises:
        HoldfastError: The cluster did not start.
    """
    if topics is not None and not isinstance(topics, Mapping):
        raise TypeError('topics must map names to partition counts, as in topics={"orders": 3}.')
    if groups is not None and not (
        isinstance(groups, Mapping) and all(isinstance(each, Mapping) for each in groups.values())
    ):
        raise TypeError(
            "groups must map ids to configs, as in "
            'groups={"workers": {"share.auto.offset.reset": "earliest"}}.'
        )
    if isinstance(arguments, str):
        raise TypeError('arguments must be a list, as in arguments=["--target", "kafka"].')
    command = engine_command("cluster", "up", "--temporary", "--json", *arguments)
    if nodes is not None:
        command.append(f"--nodes={nodes}")
    if profile is not None:
        command.append(f"--profile={profile}")
    command += [f"--topic={name}:{count}" for name, count in (topics or {}).items()]
    for group, configs in (groups or {}).items():
        command += [f"--group={group}:{key}={_config_text(each)}" for key, each in configs.items()]
    # A config may be a password, and every user of the machine can read a process's arguments.
    overrides = {key: _config_text(value) for key, value in (config or {}).items()}

    # The pipes are unbuffered, because a fork would copy a buffer's lock while a thread holds it.
    engine = subprocess.Popen(
        command,
        env={**os.environ, "HOLDFAST_OVERRIDES": json.dumps(overrides)},
        bufsize=0,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
    )
    lifeline, output = engine.stdin, engine.stdout
    assert lifeline is not None
    assert output is not None
    _lifelines.add(lifeline)
    try:
        try:
            ready = _read_ready_event(output)
        finally:
            _drain_in_background(output)
        yield Cluster(ready["bootstrapServers"], ready["controlUrl"])
    finally:
        _stop(engine, lifeline)


def _config_text(value: ConfigValue) -> str:
    return value if isinstance(value, str) else json.dumps(value)


def _read_ready_event(output: IO[bytes]) -> Any:
    """Returns the engine's first line of JSON, unless that is an error. Other lines are stderr."""
    diagnostics = b""
    for line in output:
        if line.startswith(b"{"):
            event = json.loads(line)
            if event.get("event") == "ready":
                return event
            raise HoldfastError(event["error"]["code"], event["error"]["message"])
        diagnostics += line
    reason = diagnostics.decode(errors="replace").strip() or "it exited without a message"
    raise HoldfastError("START_FAILED", f"The cluster did not start: {reason}")


def _drain_in_background(output: IO[bytes]) -> None:
    """Discards the engine's later events. The engine would block on a full pipe."""

    def drain() -> None:
        with output:
            while output.read(65536):
                pass

    threading.Thread(target=drain, name="holdfast-output", daemon=True).start()


def _stop(engine: subprocess.Popen[bytes], lifeline: IO[bytes]) -> None:
    # The cluster belongs to the parent of a forked process.
    if lifeline not in _lifelines:
        return
    _lifelines.remove(lifeline)
    lifeline.close()
    # The engine reads its stdin only once the cluster has started.
    engine.terminate()
    engine.wait()
