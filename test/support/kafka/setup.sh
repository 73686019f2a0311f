#!/bin/bash
# Installs Apache Kafka's jars, confluent-kafka and kcat for the tests. The first run takes a few minutes, and later runs
# do nothing. Missing system packages need HOLDFAST_INSTALL=1, and root on Debian.
set -e
here=$(dirname "$0")
. "$here/env.sh"

apt_install() { bash "$here/../apt.sh" install "$@"; }

# Suites that start together would replace each other's files.
exec 9>"$CACHE/setup.lock"
flock 9

# Optional: the tests that need kcat are skipped without it.
command -v kcat >/dev/null || apt_install kcat || true
if ! { javac --release 25 --version && command -v mvn; } &>/dev/null; then
  echo "The tests need JDK 25 and Maven 3.10 on the PATH. Install them yourself: Debian 12's are too old." >&2
  exit 1
fi

if [ ! -f "$LIBS/.done" ]; then
  mvn -B -q -f "$here/pom.xml" dependency:copy-dependencies \
    -Dkv="$KV" -DincludeScope=runtime -DoutputDirectory="$LIBS"
  touch "$LIBS/.done"
fi

if [ "$("$PY" --version 2>/dev/null)" != "$(python3 --version)" ]; then
  python3 -c 'import ensurepip' 2>/dev/null || apt_install python3-venv
  python3 -m venv --clear "$CACHE/venv"
fi
"$PY" -m pip install -q --disable-pip-version-check confluent-kafka==2.17.0

echo "Apache Kafka $KV and its clients are installed in $CACHE"
