#!/bin/bash
# Usage: install.sh FOLDER [SERVER...]
# Installs the application in FOLDER in the cache folder, unless that has been done, and links FOLDER/software to it.
# The application has a script of its own, or the file of a package manager with exact versions.
set -euo pipefail
shopt -s nullglob
script=$(realpath "$0")
tests=$(dirname "$script")/..
. "$tests/support/kafka/env.sh"
cd "$1"
mkdir -p "$CACHE/field"

apt_install() { bash "$tests/support/apt.sh" install "$@"; }

install_software() {
  if [ -f install.sh ]; then bash install.sh "$target"; return; fi
  if [ -f requirements.txt ]; then
    "$python" -m venv "$target"
    "$target/bin/pip" install -q --disable-pip-version-check -r requirements.txt
  fi
  if [ -f package.json ]; then
    cp package.json "$target"
    npm install --prefix "$target" --silent --no-audit --no-fund --ignore-scripts
  fi
  if [ -f go.mod ]; then GOFLAGS=-mod=mod bash "$tests/support/build-go.sh" . "$target/program"; fi
  if [ -f pom.xml ]; then
    mvn -B -q dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory="$target/libs"
  else
    # Kafka Streams and Kafka Connect are among the jars of test/support/kafka/setup.sh.
    ln -s "$LIBS" "$target/libs"
  fi
  if compgen -G '*.java' >/dev/null; then
    # The pinned releases of some frameworks cannot read newer class files, and Micronaut needs its annotation processor.
    javac -J-XX:TieredStopAtLevel=1 --release 17 -proc:full -parameters -cp "$target/libs/*" -d "$target/classes" ./*.java
  fi
}

command -v kcat >/dev/null || apt_install kcat
for server in "${@:2}"; do
  case $server in
    postgres) compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null || apt_install postgresql ;;
    redis) command -v redis-server >/dev/null || apt_install redis-server ;;
  esac
done

python=
[ ! -f requirements.txt ] || python=$(bash "$tests/field/python.sh")

# Applications with the same interpreter, packages and compiled sources share an installation.
inputs='.*(\.(java|go)|/(install\.sh|requirements\.txt|package\.json|go\.mod|pom\.xml)|/src/.*)'
hash=$({ echo "$KV $python"; find . -type f -regextype egrep -regex "$inputs" | sort | xargs cat "$script"; } | sha256sum)
target=$CACHE/field/${hash:0:16}
exec 9>"$target.lock"
flock 9
if [ ! -f "$target/.done" ]; then
  rm -rf "$target"
  mkdir "$target"
  install_software 9>&-
  touch "$target/.done"
fi
ln -sfn "$target" software
