# Kafka Connect with Debezium's connector for PostgreSQL, configured by the variables of quay.io/debezium/connect.
# ../connect-image.ts adds the dependencies of pom.xml to the context.
FROM node:26-trixie-slim
RUN apt-get update -qq \
  && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends openjdk-25-jre-headless >/dev/null
COPY *.jar /kafka/libs/
ADD debezium-connector-postgres-*.tar.gz /kafka/connect/
COPY entrypoint.sh /
USER node
EXPOSE 8083
ENTRYPOINT ["sh", "/entrypoint.sh"]
