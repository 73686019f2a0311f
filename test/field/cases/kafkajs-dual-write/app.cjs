// A user service: it commits each new user to its database, and announces the user on `entity-events`.
// The line "accepted ID" stands for the database commit.
const { createHash } = require("node:crypto");
const fs = require("node:fs");
const { tmpdir } = require("node:os");
const { join } = require("node:path");
const { setTimeout: sleep } = require("node:timers/promises");
const { Kafka, logLevel } = require("kafkajs");

const servers = process.env.KAFKA_BOOTSTRAP_SERVERS;
const hasOutbox = process.env.VARIANT === "fixed";
const producer = new Kafka({
  clientId: "users",
  brokers: servers.split(","),
  logLevel: logLevel.WARN,
}).producer();

// The outbox table, with a file for each event. Its name keeps the runs on different clusters apart.
const outbox = join(
  tmpdir(),
  `users-outbox-${createHash("sha256").update(servers).digest("hex").slice(0, 16)}`,
);
const state = { isConnected: false, isStopping: false };

const organizationOf = (id) => `org-${id.at(-1) % 5}`;

/** Publishes the events of users of one organization, and resolves to whether that succeeded. */
async function tryPublish(ids) {
  const messages = ids.map((id) => ({
    key: organizationOf(id),
    value: JSON.stringify({ eventType: "userAdded", userId: id }),
  }));
  try {
    if (!state.isConnected) await producer.connect();
    state.isConnected = true;
    await producer.send({ topic: "entity-events", messages });
    return true;
  } catch (error) {
    console.error(`Failed to publish the events of ${ids.join(", ")}: ${error.message}`);
    return false;
  }
}

async function createUser(id) {
  if (hasOutbox) fs.writeFileSync(join(outbox, id), "");
  fs.writeSync(1, `accepted ${id}\n`);
  if (!hasOutbox) await tryPublish([id]);
}

async function serve() {
  while (!state.isStopping) {
    await createUser(`user-${process.pid}-${Date.now()}`);
    await sleep(50);
  }
}

/** Publishes the outbox, until the service stops and the outbox is empty. */
async function dispatch() {
  fs.mkdirSync(outbox, { recursive: true });
  for (;;) {
    const ids = fs.readdirSync(outbox).toSorted();
    if (ids.length === 0 && state.isStopping) break;
    // One key per send(): kafkajs can lose records when it retries a send() that spans partitions.
    for (const organization of new Set(ids.map(organizationOf))) {
      const batch = ids.filter((id) => organizationOf(id) === organization);
      if (await tryPublish(batch)) for (const id of batch) fs.rmSync(join(outbox, id));
    }
    await sleep(50);
  }
  fs.rmdirSync(outbox);
}

async function main() {
  process.on("SIGTERM", () => (state.isStopping = true));
  await Promise.all([hasOutbox && dispatch(), serve()]);
  await producer.disconnect();
}

void main();
