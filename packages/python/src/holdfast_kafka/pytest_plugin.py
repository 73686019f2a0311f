"""The `holdfast` fixture and marker. pytest loads this module through the wheel's entry point."""

from collections.abc import Iterator
from typing import Any

import pytest

from ._cluster import Cluster
from ._start import start_cluster


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line(
        "markers",
        "holdfast(nodes, profile, topics, groups, config, arguments): start a Holdfast cluster "
        "for the test, with these keyword arguments of holdfast_kafka.start_cluster.",
    )


def pytest_terminal_summary(terminalreporter: Any) -> None:
    """Shows what the audits have assumed or allowed. pytest hides a passing test's output."""
    reports = terminalreporter.getreports("passed")
    for line in dict.fromkeys(line for each in reports for line in each.capstdout.splitlines()):
        if line.startswith("holdfast: "):
            terminalreporter.write_line(line)


@pytest.fixture
def holdfast(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    """A Kafka cluster for this test alone, configured by `@pytest.mark.holdfast(...)`.

    KAFKA_BOOTSTRAP_SERVERS, SCHEMA_REGISTRY_URL and HOLDFAST_CONTROL_URL point to the cluster
    during the test.
    """
    options: dict[str, Any] = {}
    # The markers come closest first: a test's options override those of its class and module.
    for marker in request.node.iter_markers("holdfast"):
        if marker.args:
            raise TypeError('The holdfast marker takes keywords only, as in topics={"orders": 3}.')
        options = {**marker.kwargs, **options}
    with start_cluster(**options) as cluster, pytest.MonkeyPatch.context() as patch:
        patch.setenv("KAFKA_BOOTSTRAP_SERVERS", cluster.bootstrap_servers)
        patch.setenv("SCHEMA_REGISTRY_URL", cluster.schema_registry_url)
        patch.setenv("HOLDFAST_CONTROL_URL", cluster.control_url)
        yield cluster


@pytest.fixture(autouse=True)
def _holdfast_marker(request: pytest.FixtureRequest) -> None:
    """Starts the cluster of a marked test, even if the test does not name the fixture."""
    if request.node.get_closest_marker("holdfast") is not None:
        request.getfixturevalue("holdfast")
