// A source that reads each partition in bundles. A bundle starts at the partition's checkpoint, and ends at an empty poll.
const { setTimeout: sleep } = require("node:timers/promises");
const { Client } = require("./client.cjs");

const FIXED = process.env.VARIANT === "fixed";
const RESUME_DELAY_MS = 200;
const RETRY_DELAY_MS = 500;
const DISCOVERY_INTERVAL_MS = 2_000;
const REQUEST_TIMEOUT_MS = 30_000;
/** The process exits, and is restarted with new connections, if a partition has had only Kafka errors for this long. */
const GIVE_UP_MS = 30_000;

const client = new Client("in", "pipeline");

function idOf({ value }) {
  try {
    const { id } = JSON.parse(value);
    if (/^\d+$/.test(id)) return Number(id);
  } catch {
    // An invalid record is skipped below.
  }
  console.log("skipping an invalid record");
  return undefined;
}

async function output(record) {
  const id = idOf(record);
  if (id === undefined) return;
  for (;;) {
    try {
      const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
      const body = JSON.stringify({ id });
      const response = await fetch(process.env.SERVICE_URL, { method: "POST", body, signal });
      await response.arrayBuffer();
      if (response.ok) return;
      console.log("the request failed:", response.status);
    } catch (error) {
      console.log("the request failed:", error.message);
    }
    await sleep(RETRY_DELAY_MS);
  }
}

async function retry(call) {
  const deadline = Date.now() + GIVE_UP_MS;
  for (;;) {
    try {
      return await call();
    } catch (error) {
      if (Date.now() > deadline) throw error;
      console.log("retrying:", error.message);
      await sleep(RETRY_DELAY_MS);
      await client.partitions().catch(() => {});
    }
  }
}

/** Outputs the records from `checkpoint` on, and returns the next checkpoint. */
async function readBundle(partition, checkpoint) {
  let position = checkpoint;
  for (;;) {
    const from = position;
    const polled = await retry(() => client.poll(partition, from));
    position = polled.position;
    const isEmpty = polled.records.length === 0;
    if (isEmpty && (!FIXED || position === from)) return checkpoint;
    for (const record of polled.records) await output(record);
    const next = isEmpty ? position : Number(polled.records.at(-1).offset) + 1;
    await retry(() => client.commit(partition, next));
    checkpoint = next;
  }
}

async function readPartition(partition) {
  let checkpoint = await retry(() => client.committed(partition));
  for (;;) {
    checkpoint = await readBundle(partition, checkpoint);
    await sleep(RESUME_DELAY_MS);
  }
}

async function main() {
  const started = new Set();
  for (;;) {
    for (const partition of await retry(() => client.partitions())) {
      if (!started.has(partition)) void readPartition(partition);
      started.add(partition);
    }
    await sleep(DISCOVERY_INTERVAL_MS);
  }
}

void main();
