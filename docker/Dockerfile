# Build from the repository root: docker build -f docker/Dockerfile -t holdfast .
# See docs/broker/docker.md for how to configure the image.

# Install the dependencies before copying the sources, so that a source change reuses this layer.
FROM node:26-trixie-slim AS build
WORKDIR /opt/holdfast
COPY package.json package-lock.json ./
RUN npm ci --ignore-scripts
COPY tsconfig.json ./
COPY bin bin
COPY scripts scripts
COPY src src
RUN npm run bundle && node scripts/copy-external-packages.mjs /opt/external \
  && npx esbuild scripts/download-kafka-tools.mjs --bundle --platform=node --log-level=warning --outfile=/opt/download.cjs \
  && npx esbuild scripts/salt-scram-password.mjs --bundle --platform=node --log-level=warning --outfile=/opt/salt-scram-password.cjs \
  && npx esbuild scripts/environment-configs.mjs --bundle --platform=node --log-level=warning --outfile=/opt/environment-configs.cjs

# The jars of Kafka's tools. This stage has only the bundled downloader, so other changes of the sources reuse it.
FROM node:26-trixie-slim AS jars
COPY --from=build /opt/download.cjs /opt/
ARG HOLDFAST_MAVEN_MIRROR
RUN node /opt/download.cjs /opt/kafka/libs

# A Java runtime with the modules that Kafka's tools use. The broker does not need it.
FROM node:26-trixie-slim AS java
# The JDK's installer needs a folder for manual pages, which the slim image lacks. jlink needs objcopy, from binutils.
RUN mkdir -p /usr/share/man/man1 \
  && apt-get update -qq \
  && apt-get install -y -qq --no-install-recommends openjdk-25-jdk-headless binutils
# Debian's modules contain 700 MB of debug symbols in separate files, which --strip-debug keeps.
RUN jlink --output /opt/java --strip-debug --exclude-files '**.debuginfo' \
  --no-man-pages --no-header-files --compress zip-6 --add-modules \
  java.base,java.logging,java.management,java.naming,java.security.jgss,java.security.sasl,java.xml,jdk.unsupported

# The runtime and the jars together, with an archive of classes and with their licenses.
FROM java AS tools
RUN apt-get update -qq && apt-get install -y -qq --no-install-recommends unzip
COPY --from=jars /opt/kafka/libs /opt/kafka/libs
COPY docker/archive-classes.sh docker/kafka/server.properties /opt/
RUN /opt/archive-classes.sh /opt/server.properties
COPY docker/licenses /opt/licenses
RUN /opt/licenses/collect.sh /opt/kafka/libs /usr/share/doc/holdfast

FROM build AS sbom
COPY docker/licenses/jars.json docker/licenses/
COPY --from=tools /usr/share/doc/holdfast/java/VERSION /opt/java-version
RUN node scripts/image-sbom.mjs "$(cat /opt/java-version)" > sbom.cdx.json

FROM node:26-trixie-slim
# The licenses are those in sbom.cdx.json. Debian's packages have theirs in /usr/share/doc.
LABEL org.opencontainers.image.title="Holdfast" \
      org.opencontainers.image.description="A replicated log broker that speaks the Kafka protocol, made for testing durability" \
      org.opencontainers.image.licenses="Apache-2.0 AND 0BSD AND BSD-2-Clause AND BSD-3-Clause AND (BSD-3-Clause OR GPL-2.0) AND BSL-1.0 AND GPL-2.0-only WITH Classpath-exception-2.0 AND ISC AND MIT AND Zlib"
# User 1000 gets the name that it has in Apache's and Confluent's images.
RUN usermod --login appuser --home /home/appuser --move-home node && groupmod --new-name appuser node
# Many Compose files check the broker's health with `nc -z`, and failover exercises use `ps` and `kill`, from procps.
RUN apt-get update -qq \
  && apt-get install -y -qq --no-install-recommends netcat-openbsd procps tini \
  && rm -rf /var/lib/apt/lists/* \
  && ln -s /opt/holdfast/bin/holdfast /usr/local/bin/holdfast
COPY --from=tools /opt/java /opt/java
COPY --from=tools --chown=appuser:appuser /opt/kafka/libs /opt/kafka/libs
COPY --from=tools /usr/share/doc/holdfast /usr/share/doc/holdfast
WORKDIR /opt/holdfast
COPY package.json LICENSE ./
COPY --from=build /opt/external/node_modules node_modules
COPY bin bin
COPY docker/*.sh docker/*.properties docker/
COPY docker/kafka docker/kafka
RUN docker/kafka/install.sh
COPY --from=build /opt/salt-scram-password.cjs docker/kafka/
COPY --from=build /opt/environment-configs.cjs docker/
COPY --from=build /opt/holdfast/dist/bin dist/bin
COPY --from=build /opt/holdfast/dist/console dist/console
COPY --from=sbom /opt/holdfast/sbom.cdx.json ./

# The working directory is writable, as in Confluent's image. In Apache's it is /, so health checks call ./opt/kafka/bin/kafka-topics.sh.
WORKDIR /home/appuser
USER appuser
RUN ln -s /opt opt
VOLUME /var/lib/kafka/data
EXPOSE 9092 9644
# The default profile is not here but in config.sh, because a variable would override the profile of a mounted file.
ENV NODE_ENV=production \
    JAVA_HOME=/opt/java \
    LANG=C.UTF-8 \
    KAFKA_HOLDFAST_ADMIN_ADDRESS=0.0.0.0:9644 \
    HOLDFAST_CONTROL_URL=http://127.0.0.1:9090
STOPSIGNAL SIGTERM
# A Compose file's own check inherits this timeout, and may start a JVM. 30 seconds is also Docker's default.
HEALTHCHECK --interval=5s --timeout=30s --start-period=60s --retries=3 CMD ["/opt/holdfast/docker/health.sh"]
ENTRYPOINT ["/opt/holdfast/docker/start.sh"]
