title: A batch import worker, after PostHog
reports: ["https://github.com/PostHog/posthog/pull/29324"]
blind: true
include: [../../shared/reenacted, ../../shared/plumbing, ../../shared/service]
needs: [postgres]
truth:
  inputs: file:events.jsonl
  outputs: [topic:events]
variants:
  buggy:
    verdict: failed
    harm: [missing, stalled]
    cause: The worker sleeps for its rate limit while its job is paused for a commit. If it ends there, no worker takes the job again.
    causeCodes: [silent-without-output]
    note: "Trigger: the process is stopped or killed while it imports."
  fixed:
    verdict: passed
    note: >-
      Re-enacted with confluent-kafka, without Kafka transactions. The sleep is one second instead of
      over a minute. SIGTERM ends it, because the original outlasted a pod's shutdown. The twin sleeps
      after the commit, like the real fix. That leaves a short window, so the twin also resumes a
      paused job from its last complete chunk.
