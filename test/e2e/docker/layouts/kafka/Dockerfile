# Apache Kafka, configured by the variables of the image apache/kafka. ../record.ts adds Kafka's jars to the context.
FROM node:26-trixie-slim
RUN apt-get update -qq \
  && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends openjdk-25-jre-headless >/dev/null
RUN install -d -o node -g node /kafka /var/lib/kafka/data
COPY *.jar /kafka/libs/
COPY *.sh /
USER node
RUN bash /archive-classes.sh
ENTRYPOINT ["bash", "/entrypoint.sh"]
