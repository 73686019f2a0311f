command: set -a && . ./bytewax.env && exec software/bin/python -m bytewax.run count
reset: rm -rf recovery && mkdir recovery && software/bin/python -m bytewax.recovery recovery 1
topic: [orders:2, counts:1]
feed: topic:orders
check: python3 check.py
