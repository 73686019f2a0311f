#!/bin/bash
set -euo pipefail
mvn -B -q dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory="$1/libs"
mvn -B -q dependency:copy -Dartifact=io.debezium:debezium-connector-postgres:3.8.0.Final:tar.gz:plugin -DoutputDirectory="$1"
mkdir "$1/plugins"
tar -xzf "$1"/*.tar.gz -C "$1/plugins"
javac -d "$1/classes" Gateway.java
