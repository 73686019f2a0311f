title: franz-go reuses a sequence number, so the broker acknowledges a record without storing it
component: franz-go 1.20.6
reports: ["https://github.com/twmb/franz-go/issues/1217"]
truth:
  inputs: stdout:accepted (\S+)
  outputs: [topic:payments]
variants:
  buggy:
    verdict: failed
    exploration: found
    harm: [missing]
    cause: >-
      A write takes effect but gets REQUEST_TIMED_OUT until the caller's deadline has passed. The
      next record reuses its sequence number, and the broker takes it for a retry.
    causeCodes: [reused-sequence]
  fixed:
    verdict: passed
    note: franz-go 1.22.4.
    edits:
      go.mod:
        "github.com/twmb/franz-go v1.20.6": "github.com/twmb/franz-go v1.22.4"
