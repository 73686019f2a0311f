#!/bin/sh
# Creates the paths that Compose files and Testcontainers call in the images apache/kafka and confluentinc/cp-kafka.
# It runs once, while the image is built.
set -eu

install -d /etc/kafka/docker /opt/kafka/bin
# Set-ups for Confluent's image write to the scripts `configure` and `ensure` in this folder before they call `run`.
install -d -o node -g node /etc/confluent/docker
ln -s /opt/holdfast/docker/start.sh /etc/kafka/docker/run
ln -s /opt/holdfast/docker/start.sh /etc/confluent/docker/run

implemented='broker-api-versions topics'
# These fail with an error that says where to run them, which "not found" would not.
unimplemented='acls cluster configs console-consumer console-producer consumer-groups consumer-perf-test delete-records
  dump-log features get-offsets groups leader-election log-dirs metadata-quorum metadata-shell producer-perf-test
  reassign-partitions run-class server-start server-stop storage transactions verifiable-consumer verifiable-producer'

for tool in $implemented $unimplemented; do
  ln -s /opt/holdfast/docker/kafka-tool.sh "/opt/kafka/bin/kafka-$tool.sh" # Apache's path
  ln -s /opt/holdfast/docker/kafka-tool.sh "/usr/bin/kafka-$tool"          # Confluent's path
done
ln -s /opt/holdfast/docker/kafka-tool.sh /usr/bin/cub # Init containers wait with Confluent's `cub kafka-ready`.
