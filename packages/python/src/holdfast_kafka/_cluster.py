import json
import os
import subprocess
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from http.client import HTTPConnection, HTTPException
from typing import Any, cast
from urllib.parse import quote, urlsplit

from ._engine import engine_command
from ._errors import HoldfastError
from .types import (
    AuditReport,
    ConfigValue,
    Encoding,
    Fault,
    FindingKind,
    Guarantee,
    Node,
    NodeSelector,
    Partition,
    RequestAction,
    ScenarioName,
    Status,
    TopicRecord,
)

# The exit codes of `holdfast audit`.
_USAGE_ERROR, _FAILED, _INCONCLUSIVE = 2, 3, 4


class Cluster:
    """A running cluster. An operation returns when its effect is in force, or raises HoldfastError.

    A `timeout_ms` defaults to 30 seconds. A start gets 60, or 300 for Apache Kafka.
    Only a `control_url` without a path needs a `token`, which defaults to HOLDFAST_CONTROL_TOKEN.

    Attributes:
        bootstrap_servers: The value for a client's `bootstrap.servers`.
        control_url: The address of the control API and, in a browser, of the console. Its path is
            the cluster's token: append to it, and keep it secret.
    """

    def __init__(self, bootstrap_servers: str, control_url: str, token: str | None = None) -> None:
        self.bootstrap_servers = bootstrap_servers
        self.control_url = control_url
        self._token = os.environ.get("HOLDFAST_CONTROL_TOKEN") if token is None else token
        self._open_scenario: ScenarioName | None = None

    def __repr__(self) -> str:
        # pytest puts this into its reports, so it leaves out the token.
        return f"Cluster({self.bootstrap_servers!r}, {urlsplit(self.control_url).netloc!r})"

    @property
    def schema_registry_url(self) -> str:
        """The `url` of the cluster's schema registry, which does not check compatibility."""
        return str(self.call("info")["schemaRegistryUrl"])

    def call(self, operation: str, /, **input: object) -> Any:
        """Calls any operation of the control API, and returns its result.

        Names are spelled as in the API: `call("skew-clock", nodes=[1], ms=60_000)`.
        An input that is None is left out.
        """
        body = json.dumps({key: value for key, value in input.items() if value is not None})
        headers = {"Content-Type": "application/json"}
        if self._token:
            headers["Authorization"] = f"Bearer {self._token}"
        url = urlsplit(self.control_url)
        path = f"{url.path.rstrip('/')}/v1/{quote(operation)}"
        # Unlike urllib, http.client ignores HTTP_PROXY. The engine limits how long a call takes.
        try:
            with closing(HTTPConnection(url.netloc, timeout=None)) as http:
                http.request("POST", path, body.encode(), headers)
                response = http.getresponse()
                result = json.load(response)
        except (OSError, HTTPException) as error:
            message = f"{operation}: the cluster at {url.netloc} has stopped ({error})."
            raise HoldfastError("CLOSED", message) from error
        if response.status != 200:
            raise HoldfastError(result["code"], result["message"])
        return result

    @contextmanager
    def scenario(
        self,
        name: ScenarioName,
        *,
        topic: str | None = None,
        group: str | None = None,
        seed: int | None = None,
        timeout_ms: int | None = None,
        outage_ms: int | None = None,
    ) -> Iterator[list[str]]:
        """Aims a sequence of faults at the requests that clients send while the block runs.

        The end of the block waits until the scenario has restored the cluster. The list that
        `as` binds then holds the scenario's steps, as sentences.

        Raises:
            AssertionError: No request to aim at arrived within `timeout_ms`, or the scenario does
                not apply to this cluster.
            HoldfastError: The scenario must control the application, as only `holdfast run` does,
                or the block of another scenario has not ended.
        """
        __tracebackhide__ = True
        self._reject_in_scenario("start another scenario")
        started = self.call(
            "start-scenario",
            name=name,
            topic=topic,
            group=group,
            seed=seed,
            timeoutMs=timeout_ms,
            outageMs=outage_ms,
        )
        steps: list[str] = []
        self._open_scenario = name
        try:
            yield steps
        except BaseException:
            # A failure to cancel must not hide the block's own exception.
            with suppress(HoldfastError):
                self.call("cancel-scenarios")
            raise
        finally:
            self._open_scenario = None
        try:
            result = self.call("wait-for-scenario", id=started["id"])
        except HoldfastError as error:
            if error.code == "INVALID_STATE":
                raise AssertionError(error.message) from None
            raise
        steps += result["steps"]
        if not result["metTraffic"]:
            raise AssertionError(f"The scenario {name} was cancelled, so its test is incomplete.")

    def assert_no_data_loss(
        self,
        *,
        topics: Sequence[str] = (),
        guarantee: Sequence[Guarantee] = (),
        fail_on: Sequence[FindingKind] = (),
        allow: Sequence[str] = (),
        failed_writes: int | None = None,
        max_failed_writes: int | None = None,
        report: str | os.PathLike[str] | None = None,
    ) -> None:
        """Asserts that an audit passes. An inconclusive audit does not.

        A pass prints which defaults of Holdfast it has assumed, and which risks were allowed.

        Args:
            topics: Audit only these topics, each of which must have a record. The default is all.
            guarantee: What the application promises. The default is at-least-once.
            fail_on: The kinds of finding to treat as errors.
            allow: The untested risks to accept, which would otherwise make the audit inconclusive.
                Each is a code, or a code and a topic, such as "acks-below-all:metrics".
            failed_writes: The number of records whose write the test has seen fail. The audit
                fails if it finds more, and is inconclusive if it finds fewer.
            max_failed_writes: Like `failed_writes`, but fewer pass too. Use it under traffic, where
                a failed write may have been stored.
            report: A directory for report.html, report.json and junit.xml.

        Raises:
            AssertionError: Its message is the audit's summary.
        """
        __tracebackhide__ = True
        self._reject_in_scenario("audit")
        command = engine_command("audit", "--json")
        command += [f"--topic={each}" for each in _list_of(topics)]
        command += [f"--guarantee={each}" for each in _list_of(guarantee)]
        command += [f"--fail-on={each}" for each in _list_of(fail_on)]
        command += [f"--allow={each}" for each in _list_of(allow)]
        if failed_writes is not None:
            command.append(f"--failed-writes={failed_writes}")
        if max_failed_writes is not None:
            command.append(f"--max-failed-writes={max_failed_writes}")
        if report is not None:
            command.append(f"--report={os.fspath(report)}")
        audit = subprocess.run(
            command,
            # Every user of the machine can read a process's arguments, but not its environment.
            env={
                **os.environ,
                "HOLDFAST_CONTROL_URL": self.control_url,
                "HOLDFAST_CONTROL_TOKEN": self._token or "",
            },
            stdin=subprocess.DEVNULL,
            capture_output=True,
            encoding="utf-8",
        )
        if audit.returncode == _USAGE_ERROR:
            raise HoldfastError("INVALID_ARGUMENT", json.loads(audit.stdout)["error"]["message"])
        if audit.returncode not in (0, _FAILED, _INCONCLUSIVE):
            output = (audit.stdout + audit.stderr).strip()
            raise HoldfastError("INTERNAL", f"The audit exited with {audit.returncode}: {output}")
        result = json.loads(audit.stdout)
        if audit.returncode != 0:
            raise AssertionError(result["summary"])
        if allowed := result.get("allowed"):
            print(f"holdfast: Allowed, and not tested: {', '.join(allowed)}.")
        for each in result["assumptions"]:
            print(f'holdfast: {each["statement"]}: try profile="kafka".')

    def audit(
        self,
        *,
        topics: Sequence[str] = (),
        guarantee: Sequence[Guarantee] = (),
        fail_on: Sequence[FindingKind] = (),
        allow: Sequence[str] = (),
        failed_writes: int | None = None,
        max_failed_writes: int | None = None,
        timeout_ms: int | None = None,
    ) -> AuditReport:
        """Reports which records were lost, duplicated, abandoned or skipped."""
        if failed_writes is not None and max_failed_writes is not None:
            raise HoldfastError("INVALID_ARGUMENT", "Pass only one count of failed writes.")
        bound = None if max_failed_writes is None else {"atMost": max_failed_writes}
        report = self.call(
            "audit",
            topics=_list_of(topics) or None,
            guarantee=_list_of(guarantee) or None,
            failOn=_list_of(fail_on) or None,
            allow=_list_of(allow) or None,
            failedWrites=bound or failed_writes,
            timeoutMs=timeout_ms,
        )
        return cast(AuditReport, report)

    def status(self) -> Status:
        """Returns the nodes, each partition's leader and ISR, and each replica's offsets."""
        return cast(Status, self.call("status"))

    def wait_until_healthy(self, *, timeout_ms: int | None = None) -> Status:
        """Waits until all nodes run and every partition has a leader and a full ISR."""
        return cast(Status, self.call("wait-until-healthy", timeoutMs=timeout_ms))

    def wait_for_isr(
        self, topic: str, partition: int, *, size: int, timeout_ms: int | None = None
    ) -> Partition:
        """Waits until a partition's ISR has exactly `size` members."""
        state = self.call(
            "wait-for-isr", topic=topic, partition=partition, size=size, timeoutMs=timeout_ms
        )
        return cast(Partition, state)

    def wait_for_leader_change(
        self, topic: str, partition: int, *, from_: int, timeout_ms: int | None = None
    ) -> Partition:
        """Waits until the node with the id `from_` no longer leads a partition.

        The result's "leader" is another node, or None if the partition is offline.
        """
        input = {"topic": topic, "partition": partition, "from": from_, "timeoutMs": timeout_ms}
        return cast(Partition, self.call("wait-for-leader-change", **input))

    def find_node(self, node: NodeSelector, *, timeout_ms: int | None = None) -> Node:
        """Returns the node that a selector such as "leader:orders/0" names, once there is one."""
        return cast(Node, self.call("find-node", node=node, timeoutMs=timeout_ms))

    def create_topic(
        self,
        topic: str,
        *,
        partitions: int | None = None,
        replication_factor: int | None = None,
        replicas: Sequence[int] | None = None,
        config: Mapping[str, ConfigValue] | None = None,
    ) -> None:
        """Creates a topic, and waits until its partitions have leaders.

        `replicas` has the node ids of each partition's replicas. The first is the leader.
        """
        self.call(
            "create-topic",
            topic=topic,
            partitions=partitions,
            replicationFactor=replication_factor,
            replicas=None if replicas is None else list(replicas),
            config=None if config is None else dict(config),
        )

    def configure_group(self, group: str, config: Mapping[str, ConfigValue | None]) -> None:
        """Sets configs of a group, and waits until the brokers have them.

        The group need not exist yet. The value None removes a config.
        """
        self.call("configure-group", group=group, config=dict(config))

    def read_topic(
        self, topic: str, *, encoding: Encoding | None = None, timeout_ms: int | None = None
    ) -> list[TopicRecord]:
        """Returns a topic's committed records, ordered by partition and then by offset.

        It waits for each partition's leader and open transactions, so it can directly follow a
        kill or a commit. It uses no group, and neither the audit nor a request fault sees it.

        Raises:
            HoldfastError: The topic is unknown, a partition stays offline, a transaction stays
                open, the records exceed 64 MiB as JSON, or one is not UTF-8 and needs
                `encoding="base64"`.
        """
        result = self.call("read-topic", topic=topic, encoding=encoding, timeoutMs=timeout_ms)
        return cast(list[TopicRecord], result["records"])

    def kill(self, *nodes: NodeSelector) -> None:
        """Crashes nodes with SIGKILL. Written data survives, fsynced or not."""
        self.call("kill", nodes=nodes)

    def power_off(self, *nodes: NodeSelector) -> None:
        """Simulates a power loss. Data that was not fsynced is lost."""
        self.call("power-off", nodes=nodes)

    def pause(self, *nodes: NodeSelector) -> None:
        """Freezes nodes with SIGSTOP, like a long GC pause."""
        self.call("pause", nodes=nodes)

    def resume(self, *nodes: NodeSelector) -> None:
        """Resumes paused nodes."""
        self.call("resume", nodes=nodes)

    def stop(self, *nodes: NodeSelector) -> None:
        """Shuts nodes down cleanly."""
        self.call("stop", nodes=nodes)

    def start(self, *nodes: NodeSelector, timeout_ms: int | None = None) -> None:
        """Starts nodes, and waits until they serve clients."""
        self.call("start", nodes=nodes, timeoutMs=timeout_ms)

    def restart(self, *nodes: NodeSelector, timeout_ms: int | None = None) -> None:
        """Shuts nodes down cleanly, then starts them."""
        self.call("restart", nodes=nodes, timeoutMs=timeout_ms)

    def isolate(self, node: NodeSelector) -> None:
        """Blocks the traffic between one node and all others. Clients still reach the node."""
        self.call("isolate", node=node)

    def heal(self) -> None:
        """Removes all network partitions and delays between nodes."""
        self.call("heal")

    def move_leader(self, topic: str, partition: int, *, to: NodeSelector | None = None) -> Node:
        """Moves a partition's leadership to another in-sync replica, and returns that node."""
        return cast(Node, self.call("move-leader", topic=topic, partition=partition, to=to))

    def rebalance(self, group: str) -> None:
        """Makes a consumer group rebalance."""
        self.call("rebalance", group=group)

    def inject_request_fault(
        self,
        action: RequestAction,
        *,
        api: str | None = None,
        topic: str | None = None,
        partition: int | None = None,
        group: str | None = None,
        client_id: str | None = None,
        skip: int | None = None,
        times: int | None = None,
        error: str | None = None,
        delay_ms: int | None = None,
    ) -> Fault:
        """Fails, drops or delays the client requests that match.

        `api` and `error` are Kafka's names, such as "Produce" and "NOT_ENOUGH_REPLICAS".
        """
        fault = self.call(
            "inject-request-fault",
            action=action,
            api=api,
            topic=topic,
            partition=partition,
            group=group,
            clientId=client_id,
            skip=skip,
            times=times,
            error=error,
            delayMs=delay_ms,
        )
        return cast(Fault, fault)

    def wait_for_hit(
        self, id: int, *, count: int | None = None, timeout_ms: int | None = None
    ) -> Fault:
        """Waits until the fault with this id has hit `count` times, by default once."""
        return cast(Fault, self.call("wait-for-hit", id=id, count=count, timeoutMs=timeout_ms))

    def remove_fault(self, id: int) -> Fault:
        """Removes the fault with this id, and returns it with its number of hits."""
        return cast(Fault, self.call("remove-fault", id=id))

    def _reject_in_scenario(self, action: str) -> None:
        """Inside a block, an audit could precede the faults, and a scenario would wait for them."""
        if self._open_scenario is not None:
            raise HoldfastError(
                "INVALID_STATE",
                f"Cannot {action} while the scenario {self._open_scenario} may still be playing. "
                "Do so after its block.",
            )


def _list_of(names: Sequence[str]) -> list[str]:
    """Returns the names as a list. A string counts as one name, not as its characters."""
    return [names] if isinstance(names, str) else list(names)
