#!/bin/sh
# Exits with 1 if the bug shows, 0 if it does not, and 2 if anything else fails.
cd "$(dirname "$0")" || exit 2
export BOOTSTRAP_SERVERS="${BOOTSTRAP_SERVERS:-localhost:9092}"
npm install --loglevel error --no-audit --no-fund --no-package-lock >/dev/null || exit 2
node repro.mjs
# The program reports the bug with 10, because an uncaught exception exits with 1.
case $? in 0) exit 0 ;; 10) exit 1 ;; *) exit 2 ;; esac
