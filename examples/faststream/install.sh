#!/bin/bash
# Usage: install.sh [FOLDER]
# Creates a virtual environment with FastStream in FOLDER (default: software).
set -euo pipefail
target=${1:-software}
python3 -m venv "$target"
"$target/bin/pip" install -q --disable-pip-version-check -r requirements.txt
