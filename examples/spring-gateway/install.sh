#!/bin/bash
# Usage: install.sh [FOLDER]
# Puts Spring's jars, and the classes of the Java files in the working directory, in FOLDER (default: software).
set -euo pipefail
target=${1:-$PWD/software}
mvn -B -q -f "$(dirname "$0")/pom.xml" dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory="$target/libs"
javac -J-XX:TieredStopAtLevel=1 -cp "$target/libs/*" -d "$target/classes" ./*.java
