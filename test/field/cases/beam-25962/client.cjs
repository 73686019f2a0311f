// A read_committed consumer whose poll is one Fetch request. Like the Java consumer since 3.2, it returns no records
// if all that it has fetched are aborted records and transaction markers, although its position has advanced.
const { Kafka, logLevel } = require("kafkajs");

const MAX_PARTITION_FETCH_BYTES = 10_240;
const FETCH_MAX_WAIT_MS = 100;
const READ_COMMITTED = 1;

/** Removes the transaction markers, and the records of aborted transactions. */
function committedRecords({ messages, abortedTransactions }) {
  const upcoming = (abortedTransactions ?? []).toSorted((a, b) => a.firstOffset - b.firstOffset);
  const aborting = new Set();
  return messages.filter(({ offset, isControlRecord, batchContext }) => {
    while (upcoming.length > 0 && Number(upcoming[0].firstOffset) <= Number(offset))
      aborting.add(upcoming.shift().producerId);
    if (isControlRecord) aborting.delete(batchContext.producerId);
    return (
      !isControlRecord && !(batchContext?.inTransaction && aborting.has(batchContext.producerId))
    );
  });
}

class Client {
  constructor(topic, groupId) {
    const kafka = new Kafka({
      brokers: process.env.KAFKA_BROKERS.split(","),
      logLevel: logLevel.NOTHING,
      requestTimeout: 10_000,
      retry: { retries: 2 },
    });
    // kafkajs has no public API for single requests.
    const createCluster = Object.getOwnPropertySymbols(kafka).find(
      ({ description }) => description === "private:Kafka:createCluster",
    );
    this.cluster = kafka[createCluster]({
      metadataMaxAge: 5_000,
      allowAutoTopicCreation: false,
      isolationLevel: READ_COMMITTED,
    });
    this.topic = topic;
    this.groupId = groupId;
  }

  /** Refreshes the metadata, and returns the topic's partitions. */
  async partitions() {
    await this.cluster.connect();
    await this.cluster.addTargetTopic(this.topic);
    await this.cluster.refreshMetadata();
    return this.cluster
      .findTopicPartitionMetadata(this.topic)
      .map(({ partitionId }) => partitionId);
  }

  /** Returns the records of one fetch, and the position after it. An offset that is out of range becomes the earliest. */
  async poll(partition, offset) {
    const { leader } = this.cluster
      .findTopicPartitionMetadata(this.topic)
      .find(({ partitionId }) => partitionId === partition);
    const broker = await this.cluster.findBroker({ nodeId: leader });
    const request = { partition, fetchOffset: String(offset), maxBytes: MAX_PARTITION_FETCH_BYTES };
    try {
      const { responses } = await broker.fetch({
        isolationLevel: READ_COMMITTED,
        maxWaitTime: FETCH_MAX_WAIT_MS,
        topics: this.#topics(request),
      });
      const [fetched] = responses[0].partitions;
      return {
        records: committedRecords(fetched).filter((record) => Number(record.offset) >= offset),
        position: Math.max(offset, Number(fetched.messages.at(-1)?.offset ?? -1) + 1),
      };
    } catch (error) {
      if (error.name !== "KafkaJSOffsetOutOfRange") throw error;
      const { responses } = await broker.listOffsets({
        topics: this.#topics({ partition, timestamp: -2 }),
      });
      const earliest = Number(responses[0].partitions[0].offset);
      if (earliest === offset) throw error;
      return this.poll(partition, earliest);
    }
  }

  async committed(partition) {
    const { groupId } = this;
    const coordinator = await this.cluster.findGroupCoordinator({ groupId });
    const { responses } = await coordinator.offsetFetch({
      groupId,
      topics: this.#topics({ partition }),
    });
    return Math.max(0, Number(responses[0].partitions[0].offset));
  }

  async commit(partition, offset) {
    const { groupId } = this;
    const coordinator = await this.cluster.findGroupCoordinator({ groupId });
    await coordinator.offsetCommit({
      groupId,
      groupGenerationId: -1,
      memberId: "",
      topics: this.#topics({ partition, offset: String(offset) }),
    });
  }

  #topics(partition) {
    return [{ topic: this.topic, partitions: [partition] }];
  }
}

module.exports = { Client };
