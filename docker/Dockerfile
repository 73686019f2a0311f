# From the repository's root:  docker build -f docker/Dockerfile -t holdfast .
# docker/README.md says what the image takes.

# What it needs to run. Before the sources, so that a change of those installs nothing anew.
FROM node:20-bookworm-slim AS dependencies
WORKDIR /opt/holdfast
COPY package.json package-lock.json ./
RUN npm ci --omit=dev --ignore-scripts

FROM dependencies AS build
RUN npm ci --ignore-scripts
COPY tsconfig.json ./
COPY bin bin
COPY scripts scripts
COPY src src
RUN npm run bundle

FROM node:20-bookworm-slim
LABEL org.opencontainers.image.title="Holdfast" \
      org.opencontainers.image.description="A replicated log broker that speaks the Kafka protocol, made for testing durability" \
      org.opencontainers.image.licenses="Apache-2.0"
# Where Apache Kafka's image has its data. Writable to all: a platform may choose another user, and a tmpfs that is
# mounted here belongs to root and takes this mode.
RUN install -d -o node -g node -m 777 /var/lib/kafka/data
WORKDIR /opt/holdfast
COPY package.json LICENSE ./
COPY --from=dependencies /opt/holdfast/node_modules node_modules
COPY bin bin
COPY docker/start.sh docker/*.properties docker/
COPY --from=build /opt/holdfast/dist/bin dist/bin

USER node
VOLUME /var/lib/kafka/data
EXPOSE 9092 9644
ENV NODE_ENV=production \
    KAFKA_HOLDFAST_ADMIN_ADDRESS=0.0.0.0:9644
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=5s --timeout=10s --start-period=60s --retries=3 \
  CMD ["node", "-e", "fetch(`http://${process.env.KAFKA_HOLDFAST_ADMIN_ADDRESS}/readyz`).then(({ ok }) => process.exit(ok ? 0 : 1), () => process.exit(1))"]
ENTRYPOINT ["/opt/holdfast/docker/start.sh"]
