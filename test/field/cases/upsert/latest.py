"""The --check of upsert: each key's row has its last accepted input, or one that may or may not take effect."""
import json
import os
import subprocess
import sys

rows = subprocess.check_output(["psql", os.environ["DATABASE_URL"], "-Atc", "select encode(key, 'escape'), id from latest"], text=True)
stored = dict(row.rsplit("|", 1) for row in rows.splitlines() if "|" in row)
last, uncertain = {}, set()
for line in sys.stdin:
    sent = json.loads(line)
    # A transaction may write its input after later ones.
    if sent["status"] == "accepted" and "variant" not in sent:
        last[sent["key"]] = str(sent["id"])
    else:
        uncertain.add(str(sent["id"]))
wrong = [f"{key}: expected {id}, found {stored.get(key)}" for key, id in last.items() if stored.get(key) != id and stored.get(key) not in uncertain]
sys.exit("\n".join(wrong[:5]) or 0)
