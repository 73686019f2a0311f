#!/bin/bash
# Installs Apache Kafka's jars, confluent-kafka and kcat for the tests. The first run takes a few minutes, and later runs
# do nothing. Missing system packages need root on Debian.
set -e
here=$(dirname "$0")
. "$here/env.sh"

apt_install() {
  apt-get update -qq && apt-get install -y -qq "$@" >/dev/null
}

# Suites that start together would replace each other's files.
exec 9>"$CACHE/setup.lock"
flock 9

# Optional: the tests that need kcat are skipped without it.
command -v kcat >/dev/null || apt_install kcat ||
  echo "kcat is missing, and apt-get, which needs root, could not install it" >&2
command -v javac >/dev/null || apt_install default-jdk-headless
command -v mvn >/dev/null || apt_install maven

if [ ! -f "$LIBS/.done" ]; then
  mvn -B -q -f "$here/pom.xml" dependency:copy-dependencies \
    -Dkv="$KV" -DincludeScope=runtime -DoutputDirectory="$LIBS"
  touch "$LIBS/.done"
fi

if [ ! -x "$PY" ] && ! python3 -m venv "$CACHE/venv"; then
  apt_install python3-venv
  python3 -m venv "$CACHE/venv"
fi
"$PY" -c 'import confluent_kafka' 2>/dev/null || "$PY" -m pip install -q confluent-kafka==2.16.1

echo "Apache Kafka $KV and its clients are installed in $CACHE"
