# Build from the repository root: docker build -f docker/Dockerfile -t holdfast .
# See docs/broker/docker.md for how to configure the image.

# Install the dependencies before copying the sources, so that a source change reuses this layer.
FROM node:24-bookworm-slim AS build
WORKDIR /opt/holdfast
COPY package.json package-lock.json ./
RUN npm ci --ignore-scripts
COPY tsconfig.json ./
COPY bin bin
COPY scripts scripts
COPY src src
RUN npm run bundle && node scripts/copy-external-packages.mjs /opt/external

FROM node:24-bookworm-slim
LABEL org.opencontainers.image.title="Holdfast" \
      org.opencontainers.image.description="A replicated log broker that speaks the Kafka protocol, made for testing durability" \
      org.opencontainers.image.licenses="Apache-2.0"
# The data directory of Apache Kafka's image. It is world-writable because the platform may run the container as another
# user, and because a tmpfs mounted here is owned by root and inherits this mode.
RUN install -d -o node -g node -m 777 /var/lib/kafka/data
# Many Compose files check the broker's health with `nc -z`.
RUN apt-get update -qq \
  && apt-get install -y -qq --no-install-recommends netcat-openbsd tini \
  && rm -rf /var/lib/apt/lists/* \
  && ln -s /opt/holdfast/bin/holdfast /usr/local/bin/holdfast
WORKDIR /opt/holdfast
COPY package.json LICENSE ./
COPY --from=build /opt/external/node_modules node_modules
COPY bin bin
COPY docker/*.sh docker/*.properties docker/
RUN docker/link-kafka-paths.sh
COPY --from=build /opt/holdfast/dist/bin dist/bin
COPY --from=build /opt/holdfast/dist/console dist/console

# As in Apache Kafka's image, where health checks call ./opt/kafka/bin/kafka-topics.sh.
WORKDIR /
USER node
VOLUME /var/lib/kafka/data
EXPOSE 9092 9644
ENV NODE_ENV=production \
    KAFKA_HOLDFAST_ADMIN_ADDRESS=0.0.0.0:9644 \
    HOLDFAST_CONTROL_URL=http://127.0.0.1:9090
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=5s --timeout=10s --start-period=60s --retries=3 CMD ["/opt/holdfast/docker/health.sh"]
ENTRYPOINT ["/opt/holdfast/docker/start.sh"]
