/** Produce and fetch counters for one partition. They are summed when metrics are collected. */
export interface TrafficCounters {
  messagesIn: number;
  /** Bytes of record batches appended. */
  bytesIn: number;
  bytesOut: number;
  /** Number of Produce requests that included the partition, failed ones included. */
  produceRequests: number;
  failedProduceRequests: number;
  /** Number of Fetch requests in which the partition was not idle, failed ones included. */
  fetchRequests: number;
  failedFetchRequests: number;
}

/** Returns a new set of counters, all zero. */
export function noTraffic(): TrafficCounters {
  return {
    messagesIn: 0,
    bytesIn: 0,
    bytesOut: 0,
    produceRequests: 0,
    failedProduceRequests: 0,
    fetchRequests: 0,
    failedFetchRequests: 0,
  };
}

/** Adds the counters in `traffic` to `sum`. */
export function addTraffic(sum: TrafficCounters, traffic: Readonly<TrafficCounters>): void {
  sum.messagesIn += traffic.messagesIn;
  sum.bytesIn += traffic.bytesIn;
  sum.bytesOut += traffic.bytesOut;
  sum.produceRequests += traffic.produceRequests;
  sum.failedProduceRequests += traffic.failedProduceRequests;
  sum.fetchRequests += traffic.fetchRequests;
  sum.failedFetchRequests += traffic.failedFetchRequests;
}
