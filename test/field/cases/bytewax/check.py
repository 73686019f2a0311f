"""The --check of a running count: exits with 0 if the last record of `counts` fits the inputs on stdin."""
import json
import os
import subprocess
import sys
from collections import Counter

inputs = Counter(each["status"] for each in map(json.loads, sys.stdin) if each["value"] is not None)
kcat = ["kcat", "-b", os.environ["KAFKA_BOOTSTRAP_SERVERS"], "-C", "-t", "counts", "-e", "-q"]
counts = subprocess.check_output([*kcat, "-X", "isolation.level=read_committed"]).split()
count = int(counts[-1]) if counts else 0

if count < inputs["accepted"]:
    sys.exit(f"The count is {count}, but {inputs['accepted']} orders were accepted.")
sent = inputs["accepted"] + inputs["uncertain"]
if count > sent and "exactly-once" in os.environ["HOLDFAST_GUARANTEE"]:
    sys.exit(f"The count is {count}, but at most {sent} orders were sent.")
