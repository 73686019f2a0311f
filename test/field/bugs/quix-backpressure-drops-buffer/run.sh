#!/bin/sh
# Exits with 1 if the bug shows, 0 if it does not, and 2 if anything else fails.
cd "$(dirname "$0")" || exit 2
export BOOTSTRAP_SERVERS="${BOOTSTRAP_SERVERS:-localhost:9092}"
[ -d .venv ] || "python$(cat .python-version)" -m venv .venv
.venv/bin/pip install -q --disable-pip-version-check -r requirements.txt || exit 2
.venv/bin/python -u repro.py
# The program reports the bug with 10, because an uncaught exception exits with 1.
case $? in 0) exit 0 ;; 10) exit 1 ;; *) exit 2 ;; esac
