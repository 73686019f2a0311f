"""Tests the installed wheel against real clusters."""

import json
import os
import subprocess
import sys
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from confluent_kafka import Producer

from holdfast_kafka import Cluster, HoldfastError, start_cluster
from holdfast_kafka.__main__ import main

pytestmark = pytest.mark.holdfast(nodes=1, topics={"orders": 1})


def produce(count: int = 1, acks: str = "all") -> None:
    producer = Producer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "acks": acks})
    for number in range(count):
        producer.produce("orders", f"order-{number}")
        producer.flush()


@pytest.mark.holdfast(
    topics={"invoices": 2}, profile="durable", config={"auto.create.topics.enable": False}
)
def test_a_marker_adds_to_that_of_the_module(holdfast: Cluster) -> None:
    status = holdfast.status()
    assert len(status["nodes"]) == 1
    topics = sorted(partition["topic"] for partition in status["partitions"])
    assert topics.count("invoices") == 2
    assert "orders" not in topics
    assert holdfast.call("info")["profile"] == "durable"


@pytest.mark.holdfast(groups={"workers": {"share.auto.offset.reset": "earliest"}})
def test_a_group_gets_its_configs(holdfast: Cluster) -> None:
    holdfast.configure_group("workers", {"share.renew.acknowledge.enable": False})
    expected = {"share.auto.offset.reset": "earliest", "share.renew.acknowledge.enable": "false"}
    result = holdfast.call("configure-group", group="workers", config=dict.fromkeys(expected))
    assert result["previous"] == expected


def test_a_marker_alone_starts_a_cluster() -> None:
    cluster = Cluster(os.environ["KAFKA_BOOTSTRAP_SERVERS"], os.environ["HOLDFAST_CONTROL_URL"])
    assert cluster.find_node(1)["advertisedAddress"] == cluster.bootstrap_servers
    assert cluster.schema_registry_url == os.environ["SCHEMA_REGISTRY_URL"]
    assert cluster.call("info")["profile"] == "kafka"


@pytest.mark.holdfast(nodes=3)
def test_the_waits_follow_a_failover(holdfast: Cluster) -> None:
    holdfast.create_topic("pair", replicas=[3, 1])
    assert holdfast.wait_for_isr("pair", 0, size=2)["leader"] == 3
    holdfast.kill(3)
    assert holdfast.wait_for_leader_change("pair", 0, from_=3)["leader"] == 1
    assert holdfast.wait_for_isr("pair", 0, size=1)["isr"] == [1]


def test_read_topic_returns_the_records(holdfast: Cluster) -> None:
    produce()
    assert holdfast.read_topic("orders") == [
        {"partition": 0, "offset": 0, "key": None, "value": "order-0", "headers": []}
    ]
    assert holdfast.read_topic("orders", encoding="base64")[0]["value"] == "b3JkZXItMA=="


def test_an_audit_needs_a_record_of_each_named_topic(holdfast: Cluster) -> None:
    produce()
    assert holdfast.audit(topics=["orders"])["verdict"] == "passed"
    with pytest.raises(AssertionError, match="No record of invoices"):
        holdfast.assert_no_data_loss(topics=["invoices", "orders"])


def test_a_scenario_without_traffic_fails(holdfast: Cluster) -> None:
    scenario = holdfast.scenario("lost-ack", timeout_ms=1)
    with pytest.raises(AssertionError, match="lost-ack met no request"), scenario:
        pass


def test_a_scenario_that_does_not_apply_fails(holdfast: Cluster) -> None:
    scenario = holdfast.scenario("leader-move")
    with pytest.raises(AssertionError, match="has no other replica"), scenario:
        produce()


def test_an_exception_cancels_the_scenario(holdfast: Cluster) -> None:
    scenario = holdfast.scenario("short-outage", timeout_ms=3_600_000)
    with pytest.raises(pytest.fail.Exception, match="my own"), scenario:
        pytest.fail("my own")
    # Scenarios run one at a time, so this one starts only if the first has ended.
    with holdfast.scenario("lost-ack") as steps:
        produce()
    assert steps


def test_a_block_can_neither_assert_nor_nest_before_its_faults(holdfast: Cluster) -> None:
    produce()
    with holdfast.scenario("lost-ack"):
        with pytest.raises(HoldfastError, match=r"Cannot audit .* lost-ack"):
            holdfast.assert_no_data_loss()
        with pytest.raises(HoldfastError, match="another scenario"), holdfast.scenario("lost-ack"):
            pass
        produce()
    holdfast.assert_no_data_loss()


@pytest.mark.holdfast(profile="durable")
def test_a_pass_prints_its_assumptions(
    holdfast: Cluster, capsys: pytest.CaptureFixture[str]
) -> None:
    produce()
    holdfast.assert_no_data_loss()
    assert capsys.readouterr().out == (
        "holdfast: Assumed for orders: fsync of every write. "
        """Kafka's default is none: try profile="kafka".\n"""
    )


def test_weak_acks_pass_only_if_they_are_allowed(
    holdfast: Cluster, capsys: pytest.CaptureFixture[str]
) -> None:
    produce(acks="1")
    with pytest.raises(AssertionError, match="with acks=1"):
        holdfast.assert_no_data_loss()
    holdfast.assert_no_data_loss(allow=["acks-below-all"])
    assert capsys.readouterr().out == "holdfast: Allowed, and not tested: acks-below-all:orders.\n"
    assert holdfast.audit(allow=["acks-below-all:orders"])["verdict"] == "passed"


def test_a_crash_that_would_kill_nothing_is_rejected(holdfast: Cluster) -> None:
    scenario = holdfast.scenario("application-crash")  # type: ignore[arg-type]
    with pytest.raises(HoldfastError, match="holdfast run"), scenario:
        pass


def test_the_audit_takes_options_and_shows_its_summary(holdfast: Cluster, tmp_path: Path) -> None:
    fault = holdfast.inject_request_fault("drop-response", api="Produce", times=1)
    produce()
    assert holdfast.wait_for_hit(fault["id"])["hits"] == 1
    holdfast.assert_no_data_loss()
    with pytest.raises(AssertionError, match=r"(?s)enable\.idempotence.*FAILED"):
        holdfast.assert_no_data_loss(guarantee=["exactly-once"], report=tmp_path)
    assert json.loads((tmp_path / "report.json").read_text())["verdict"] == "failed"
    with pytest.raises(AssertionError, match="FAILED"):
        holdfast.assert_no_data_loss(fail_on=["duplicated"])
    assert holdfast.audit(fail_on=["duplicated"])["findings"][0]["severity"] == "error"
    with pytest.raises(HoldfastError, match="Cannot write the report"):
        holdfast.assert_no_data_loss(report=tmp_path / "report.json" / "below-a-file")


@pytest.mark.parametrize("count", [1, 2], ids=["only write", "first write"])
def test_a_failed_write_passes_only_if_expected(holdfast: Cluster, count: int) -> None:
    # The audit cannot know whether the producer has reported the failed write to its caller.
    holdfast.inject_request_fault("error", api="Produce", error="INVALID_RECORD", times=1)
    produce(count)
    assert holdfast.audit()["verdict"] == "inconclusive"
    with pytest.raises(AssertionError, match="INCONCLUSIVE"):
        holdfast.assert_no_data_loss()
    holdfast.assert_no_data_loss(failed_writes=1)
    holdfast.assert_no_data_loss(max_failed_writes=2)
    assert holdfast.audit(max_failed_writes=2)["verdict"] == "passed"
    assert holdfast.audit(max_failed_writes=0)["verdict"] == "failed"
    assert holdfast.audit(failed_writes=0)["verdict"] == "failed"
    with pytest.raises(AssertionError, match="FAILED"):
        holdfast.assert_no_data_loss(failed_writes=0)


def test_errors_have_the_code_of_the_api(holdfast: Cluster) -> None:
    with pytest.raises(HoldfastError) as unknown_node:
        holdfast.kill(7)
    assert unknown_node.value.code == "NOT_FOUND"
    with pytest.raises(HoldfastError, match=r"^INVALID_ARGUMENT: .*nodes"), start_cluster(nodes=0):
        pass
    with pytest.raises(TypeError, match="must be a list"), start_cluster(arguments="--nodes 1"):
        pass
    misconfigured = start_cluster(nodes=1, config={"min.insync.replicas": "many"})
    with pytest.raises(HoldfastError, match=r"^INVALID_CONFIG: .*min\.insync"), misconfigured:
        pass


def test_a_token_and_a_proxy_in_the_environment(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOLDFAST_CONTROL_TOKEN", "a-token-of-the-test")
    monkeypatch.setenv("http_proxy", "http://127.0.0.1:1")
    monkeypatch.setenv("no_proxy", "")
    with start_cluster(nodes=1, topics={"orders": 1}) as cluster:
        monkeypatch.setenv("KAFKA_BOOTSTRAP_SERVERS", cluster.bootstrap_servers)
        origin = cluster.control_url.removesuffix("/a-token-of-the-test")
        assert Cluster(cluster.bootstrap_servers, origin).status()["nodes"]
        monkeypatch.delenv("HOLDFAST_CONTROL_TOKEN")
        produce()
        cluster.assert_no_data_loss()
        directory = Path(cluster.call("info")["dataDir"])
        with pytest.raises(HoldfastError, match=r"^FORBIDDEN"):
            Cluster(cluster.bootstrap_servers, origin).status()
    assert not directory.exists()
    with pytest.raises(HoldfastError, match=r"^CLOSED") as closed:
        cluster.status()
    assert "a-token-of-the-test" not in f"{closed.value} {cluster!r}"


@pytest.mark.holdfast(config={"ssl.truststore.password": "a-password-of-the-test"})
def test_no_process_has_a_secret_in_its_arguments(holdfast: Cluster) -> None:
    arguments = subprocess.check_output(["ps", "axww", "-o", "command="], errors="replace")
    assert "cluster up --temporary" in arguments
    assert "a-password-of-the-test" not in arguments
    assert urlsplit(holdfast.control_url).path not in arguments


def test_an_unsupported_platform_gets_one_sentence(monkeypatch: pytest.MonkeyPatch) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(sys, "platform", "win32")
        with pytest.raises(SystemExit, match=r"^holdfast: .* on win32: .* WSL\.$"):
            main()
