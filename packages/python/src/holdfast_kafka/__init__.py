"""A Kafka test cluster with faults and an audit. Start one with `start_cluster`."""

from ._cluster import Cluster
from ._errors import HoldfastError
from ._start import start_cluster

__all__ = ["Cluster", "HoldfastError", "start_cluster"]
