#!/bin/sh
# Like the public image, initializes an empty data directory and runs the scripts in /docker-entrypoint-initdb.d.
set -eu
if [ ! -f "$PGDATA/PG_VERSION" ]; then
  echo "$POSTGRES_PASSWORD" >/tmp/password
  initdb --no-sync --auth-local trust --pwfile /tmp/password
  echo "host all all all scram-sha-256" >>"$PGDATA/pg_hba.conf"
  pg_ctl --wait --options "-c listen_addresses=''" start
  for script in /docker-entrypoint-initdb.d/*.sql; do
    [ ! -f "$script" ] || psql -v ON_ERROR_STOP=1 -f "$script"
  done
  pg_ctl --wait stop
fi
exec postgres -c listen_addresses='*'
