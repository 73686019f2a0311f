"""The control API's values. Results are dictionaries with the API's own keys.

A result has more keys than are declared here. `GET /openapi.json` describes them all.
"""

from typing import Literal, TypedDict

NodeSelector = int | str
"""A node id, "all", "controller", "leader:TOPIC/PARTITION", "coordinator:GROUP" or
"transaction-coordinator:TRANSACTIONAL_ID"."""

ConfigValue = str | int | float | bool

Profile = Literal["durable", "kafka"]

Encoding = Literal["utf8", "base64"]

Guarantee = Literal["at-least-once", "exactly-once", "ordered", "idempotent", "skips-invalid"]

ErrorCode = Literal[
    "INVALID_ARGUMENT",
    "FORBIDDEN",
    "NOT_FOUND",
    "INVALID_STATE",
    "INVALID_CONFIG",
    "START_FAILED",
    "INTERNAL",
    "CLOSED",
    "TIMEOUT",
]

FindingKind = Literal[
    "missing",
    "wrong-output",
    "stalled",
    "blocked",
    "lost",
    "read-then-lost",
    "skipped",
    "abandoned",
    "duplicated",
    "reordered",
    "aborted-read",
    "hanging-transaction",
    "overloaded",
]

RequestAction = Literal[
    "drop-response",
    "drop-request",
    "blackhole",
    "kill",
    "power-off",
    "stall",
    "delay-request",
    "delay-response",
    "throttle",
    "error",
    "error-after-effect",
]

ScenarioName = Literal[
    "lost-ack",
    "retriable-errors",
    "leader-move",
    "unreplicated-tail",
    "power-loss-all",
    "leader-crash",
    "leader-stays-down",
    "leader-stays-down-under-consumer",
    "below-min-isr",
    "leader-move-under-consumer",
    "leaders-move-together",
    "leaders-move-together-under-consumer",
    "stale-metadata",
    "stale-broker-list",
    "throttling",
    "isr-shrink-power-loss",
    "unclean-election",
    "zombie-leader",
    "full-disk",
    "slow-disk",
    "coordinator-failover",
    "coordinator-stays-down",
    "coordinator-loading",
    "transaction-coordinator-loading",
    "rebalance-storm",
    "rolling-restart",
    "short-outage",
    "failover-outage",
    "long-outage",
    "reassignment",
    "added-input-partition",
    "added-output-partition",
    "new-broker-address",
    "expired-producer-id",
    "expired-transactional-id",
    "transaction-timeout",
    "expired-sasl-sessions",
    "aborted-transaction",
]


class Node(TypedDict):
    id: int
    state: Literal["starting", "running", "paused", "stopped", "killed", "powered-off", "crashed"]
    pid: int | None
    advertisedAddress: str | None


class Replica(TypedDict):
    """The exclusive end offsets of one replica's log. Each is None if it is unknown."""

    node: int
    logEndOffset: int | None
    highWatermark: int | None
    fsyncedOffset: int | None


class Partition(TypedDict):
    topic: str
    partition: int
    leader: int | None
    replicas: list[int]
    isr: list[int]
    highWatermark: float | None
    logs: list[Replica]


class Status(TypedDict):
    nodes: list[Node]
    controller: int | None
    partitions: list[Partition]


class Header(TypedDict):
    key: str
    value: str | None


class TopicRecord(TypedDict):
    partition: int
    offset: int
    key: str | None
    value: str | None
    headers: list[Header]


class Fault(TypedDict):
    id: int
    hits: int


class Finding(TypedDict):
    kind: FindingKind
    severity: Literal["error", "known", "warning"]
    message: str
    topic: str | None
    partition: int | None
    count: int


class Doubt(TypedDict):
    """Why an audit is inconclusive."""

    reason: str
    remedy: str


class Assumption(TypedDict):
    code: Literal["min-isr", "fsync", "flush-interval", "failover", "concurrent-transactions"]
    topics: list[str]
    message: str


class AuditReport(TypedDict):
    verdict: Literal["passed", "failed", "inconclusive"]
    findings: list[Finding]
    doubts: list[Doubt]
    assumptions: list[Assumption]
