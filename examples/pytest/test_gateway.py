import subprocess
import sys
from pathlib import Path

import pytest
from holdfast_kafka import Cluster

pytestmark = pytest.mark.holdfast(topics={"orders": 1})


def place_orders(acks: str) -> None:
    command = [sys.executable, str(Path(__file__).with_name("gateway.py")), acks]
    subprocess.run(command, input=b"order-1\norder-2\norder-3\n", check=True)


def test_acks_1_loses_orders_when_the_leader_crashes(holdfast: Cluster) -> None:
    with holdfast.scenario("unreplicated-tail"):
        place_orders(acks="1")
    with pytest.raises(AssertionError, match="acks=all"):
        holdfast.assert_no_data_loss()


def test_acks_all_loses_nothing(holdfast: Cluster) -> None:
    with holdfast.scenario("unreplicated-tail"):
        place_orders(acks="all")
    holdfast.assert_no_data_loss()
    stored = {record["value"] for record in holdfast.read_topic("orders")}
    assert stored == {"order-1", "order-2", "order-3"}
