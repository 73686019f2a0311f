#!/bin/bash
# Usage: install.sh [FOLDER]
# Unpacks rsyslog in FOLDER (default: software). Installing the packages would make it the system's logger.
set -euo pipefail
target=${1:-software}
release=$(. /etc/os-release && echo "$ID $VERSION_ID")
case $release in
  "debian 12") version=8.2302.0 ;;
  "ubuntu 24.04") version=8.2312.0 ;;
  "ubuntu 26.04") version=8.2512.0 ;;
  *) echo "No version of rsyslog is pinned for $release. Add one to $0." >&2 && exit 1 ;;
esac
packages=("rsyslog=$version-*" "rsyslog-kafka=$version-*" libestr0 libfastjson4 liblognorm5 librdkafka1)
mkdir -p "$target/libs"
cd "$target"
apt-get -qq download "${packages[@]}" || { apt-get update -qq && apt-get -qq download "${packages[@]}"; }
for package in *.deb; do dpkg -x "$package" .; done
find . -path '*-linux-gnu/*' -name '*.so*' -not -path './libs/*' -exec cp -P {} libs \;
