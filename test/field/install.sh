#!/bin/bash
# Usage: install.sh APPLICATION
# Installs the software of one application, at pinned versions, in the cache folder. Idempotent.
set -euo pipefail
application=$1
sources=$(cd "$(dirname "$0")" && pwd)
. "$sources/../bench/kafka/env.sh"
target=$CACHE/field/$application
cd "$sources/$application"

# Unpacks the packages, because installing them would make rsyslog the system's logger.
install_rsyslog() {
  local release version
  release=$(. /etc/os-release && echo "$ID $VERSION_ID")
  case $release in
    "debian 12") version=8.2302.0 ;;
    "ubuntu 24.04") version=8.2312.0 ;;
    *) echo "No version of rsyslog is pinned for $release. Add one to $0." >&2 && exit 1 ;;
  esac
  local packages=("rsyslog=$version-*" "rsyslog-kafka=$version-*" libestr0 libfastjson4 liblognorm5 librdkafka1)
  cd "$target"
  apt-get -qq download "${packages[@]}" || { apt-get update -qq && apt-get -qq download "${packages[@]}"; }
  for package in *.deb; do dpkg -x "$package" .; done
  mkdir libs
  find . -path '*-linux-gnu/*' -name '*.so*' -not -path './libs/*' -exec cp -P {} libs \;
}

install_spring() {
  mvn -B -q -f "$sources/spring.pom.xml" dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory="$target/libs"
  compile_java
}

install_faststream() {
  compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null || { apt-get update -qq && apt-get install -y -qq postgresql; }
  python3 -m venv "$target"
  "$target/bin/pip" install -q --disable-pip-version-check -r requirements.txt
}

compile_java() {
  javac -J-XX:TieredStopAtLevel=1 -proc:none -cp "$target/libs/*" -d "$target/classes" ./*.java
}

wanted=$({ echo "$KV"; find . .. -maxdepth 1 -regextype egrep -regex '.*\.(sh|xml|java|go|mod|txt)' | sort | xargs cat; } | sha256sum)
[ "$(cat "$target/.done" 2>/dev/null)" != "$wanted" ] || exit 0
rm -rf "$target"
mkdir -p "$target"
case $application in
  rsyslog) install_rsyslog ;;
  spring-*) install_spring ;;
  faststream) install_faststream ;;
  watermill) bash "$sources/../support/build-go.sh" . "$target/router" ;;
  # Kafka Streams and Kafka Connect are among the jars of test/bench/kafka/setup.sh.
  streams) ln -s "$LIBS" "$target/libs" && compile_java ;;
  connect-*) ln -s "$LIBS" "$target/libs" ;;
esac
echo "$wanted" >"$target/.done"
