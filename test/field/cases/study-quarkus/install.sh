#!/bin/bash
# Usage: install.sh TARGET
# Builds the application into TARGET/quarkus-app.
set -euo pipefail
build=$1/build
mkdir "$build"
cp -r pom.xml src "$build"
cd "$1"
export MAVEN_OPTS="${MAVEN_OPTS:-} -XX:TieredStopAtLevel=1 -XX:+UseSerialGC"
mvn -B -q -f "$build/pom.xml" package
mv "$build/target/quarkus-app" .
rm -r "$build"
