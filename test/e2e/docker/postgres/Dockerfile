# Stands in for the public image postgres:18-trixie on a machine that reaches no image registry.
# It has that image's data directory and volume, but Debian's PostgreSQL 17.
FROM node:26-trixie-slim
RUN apt-get update -qq \
  && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends postgresql-17 >/dev/null \
  && rm -rf /var/lib/postgresql/17
ENV PATH=/usr/lib/postgresql/17/bin:$PATH PGDATA=/var/lib/postgresql/18/docker
COPY entrypoint.sh /
VOLUME /var/lib/postgresql
USER postgres
EXPOSE 5432
STOPSIGNAL SIGINT
ENTRYPOINT ["sh", "/entrypoint.sh"]
