#!/bin/sh
# The image's health check: /readyz of the control API if the container runs a cluster, and otherwise that of the node.
# `holdfast cluster up` writes the file control-url when the cluster has started.
url=$(cat /var/lib/kafka/data/control-url 2>/dev/null) || url=http://$KAFKA_HOLDFAST_ADMIN_ADDRESS
# Its URL has the token, so it stays out of the arguments, which every user of the host can read.
export HEALTH_URL="$url/readyz"
# fetch() would more than double the CPU time of each check.
exec node -e 'http.get(process.env.HEALTH_URL, ({ statusCode }) => process.exit(statusCode === 200 ? 0 : 1))
  .on("error", () => process.exit(1))'
