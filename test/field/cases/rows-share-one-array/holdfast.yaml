command: [software/program]
topic: [in:3]
feed: topic:in
expect: file:done.txt
