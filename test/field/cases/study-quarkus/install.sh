#!/bin/bash
# Usage: install.sh TARGET
# Builds the application into TARGET/quarkus-app. Quarkus needs Maven 3.9.6, which is newer than Debian 12's.
set -euo pipefail
maven=3.9.11
build=$1/build
mkdir "$build"
cp -r pom.xml src "$build"
cd "$1"
export MAVEN_OPTS="${MAVEN_OPTS:-} -XX:TieredStopAtLevel=1 -XX:+UseSerialGC"
mvn -B -q dependency:copy -Dartifact="org.apache.maven:apache-maven:$maven:tar.gz:bin" -DoutputDirectory="$build"
tar -xzf "$build/apache-maven-$maven-bin.tar.gz" -C "$build"
"$build/apache-maven-$maven/bin/mvn" -B -q -f "$build/pom.xml" package
mv "$build/target/quarkus-app" .
rm -r "$build"
