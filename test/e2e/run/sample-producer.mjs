// An application for the tests of `holdfast run`. It sends records one at a time, and ignores errors.
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import kafkajs from "kafkajs";

const { values } = parseArgs({
  options: {
    count: { type: "string", default: "Infinity" },
    acks: { type: "string", default: "-1" },
    retries: { type: "string", default: "1000" },
    "exit-code": { type: "string", default: "0" },
    // Stays connected, and sends no record.
    idle: { type: "boolean", default: false },
    // Starts a process that only a signal to the whole process group ends.
    child: { type: "boolean", default: false },
  },
});

let stopSignal = null;
for (const signal of ["SIGTERM", "SIGINT"]) process.on(signal, () => (stopSignal = signal));
const child = values.child ? spawn("sleep", ["3600"], { stdio: "inherit" }) : null;
child?.unref();

const { env } = process;
const producer = new kafkajs.Kafka({
  brokers: env.KAFKA_BOOTSTRAP_SERVERS.split(","),
  ssl: env.KAFKA_SSL_CA_LOCATION && { ca: readFileSync(env.KAFKA_SSL_CA_LOCATION) },
  sasl: env.KAFKA_SASL_MECHANISM && {
    mechanism: env.KAFKA_SASL_MECHANISM,
    username: env.KAFKA_SASL_USERNAME,
    password: env.KAFKA_SASL_PASSWORD,
  },
  logLevel: kafkajs.logLevel.NOTHING,
  // kafkajs reconnects with the client's retries, not the producer's. By default, it gives up after about 9 seconds.
  retry: { retries: 1000, maxRetryTime: 500 },
}).producer({ retry: { retries: Number(values.retries) } });
await producer.connect();
console.log("connected");

for (let index = 0; index < Number(values.count); index += 1) {
  if (stopSignal !== null) break;
  if (values.idle) {
    await pause(20);
    continue;
  }
  const messages = [{ value: `value-of-${process.pid}-${index}` }];
  await producer.send({ topic: "orders", acks: Number(values.acks), messages }).catch(() => null);
  if (values.count === "Infinity") await pause(20);
}
await producer.disconnect();
console.log(`finished after ${stopSignal ?? "the last record"}`);
process.exitCode = Number(values["exit-code"]);
