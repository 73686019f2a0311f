command: [software/usr/sbin/rsyslogd, -n, -f, rsyslog.conf, -i, NONE, -M, software/libs]
env:
  LD_LIBRARY_PATH: software/libs
topic: [logs:3]
feed: file:app.log
expect: [topic:logs]
