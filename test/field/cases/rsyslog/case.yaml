title: rsyslog ships a log file
include: [../../../../examples/rsyslog]
truth:
  inputs: file:app.log
  outputs: [topic:logs]
variants:
  safe:
    verdict: passed
    files:
      rsyslog.conf: safe.conf
  lossy:
    verdict: failed
    harm: [missing]
    cause: During an outage, rsyslog discards the lines before librdkafka sees them.
    causeCodes: [dropped-without-output]
    files:
      rsyslog.conf: lossy.conf
