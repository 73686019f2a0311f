// Usage: node test/e2e/hostile/attack.mjs PORT KIND COUNT
//
// Keeps COUNT connections open to a broker, 1,000 per source address starting at 127.0.0.2, and
// reconnects any that the broker closes. KIND selects what each connection does:
// - silent: sends nothing.
// - garbage: sends 2 KiB of random bytes.
// - trickle: starts a large Produce request and then sends one byte per second.
// - known-trickle: like trickle, but after one valid request.
// - deaf-metadata, deaf-fetch: repeatedly requests all topics, or the records of the topic "large",
//   and never reads a response.
//
// Prints one JSON line when all connections have been attempted, and exits when stdin closes.
import { Buffer } from "node:buffer";
import { randomBytes } from "node:crypto";
import { connect } from "node:net";
import { performance } from "node:perf_hooks";
import { setInterval, setTimeout } from "node:timers";

const port = Number(process.argv[2]);
const kind = process.argv[3];
const count = Number(process.argv[4]);
const SECOND_MS = 1000;
const PER_ADDRESS = 1000;
const AT_A_TIME = 200;
const RECONNECT_MS = kind.startsWith("deaf") ? 1_000 : 10_000;
/**
 * Number of distinct reconnect delays, from 0.5 to 1.5 times RECONNECT_MS, so that reconnects do
 * not arrive in one burst.
 */
const SPREAD = 101;
/**
 * Requests that a non-reading client sends at once. It sends one more each second, which is how it
 * notices a disconnect.
 */
const DEAF_REQUESTS = 200;

/** The size prefix of a 1 MiB frame, followed by a Produce request header. */
const LARGE_PRODUCE = Buffer.from("00100000000000090000000100047465737400", "hex");

/** An ApiVersions v0 request without a client id. */
const API_VERSIONS = Buffer.from("0000000a0012000000000001ffff", "hex");

/** The request that each kind of non-reading client sends. */
const DEAF = {
  // Metadata v1 with a null topic list (all topics).
  "deaf-metadata": Buffer.from("000000140003000100000001" + "0006646561662d31" + "ffffffff", "hex"),
  // Fetch v4: max wait 500 ms, min 1 byte, max 50 MiB, read_uncommitted; topic "large", partition
  // 0, offset 0.
  "deaf-fetch": Buffer.from(
    "000000400001000400000001" +
      "0006646561662d31" +
      ("ffffffff" + "000001f4" + "00000001" + "03200000" + "00") +
      ("00000001" + "00056c61726765" + "00000001" + "00000000" + "0000000000000000" + "03200000"),
    "hex",
  ),
};

let connectedCount = 0;
/**
 * The writes to repeat every second, spread over 1,000 one-millisecond slots. Each slot maps a
 * socket to its bytes.
 */
const periodicWrites = Array.from({ length: SECOND_MS }, () => new Map());

function open(index) {
  const localAddress = `127.0.0.${2 + Math.floor(index / PER_ADDRESS)}`;
  const socket = connect({ host: "127.0.0.1", port, localAddress });
  if (kind.startsWith("deaf")) socket.pause();
  const slot = periodicWrites[index % SECOND_MS];
  let hasConnected = false;
  socket.on("connect", () => {
    hasConnected = true;
    connectedCount += 1;
    act(socket, slot);
  });
  socket.on("error", () => undefined);
  socket.on("close", () => {
    if (hasConnected) connectedCount -= 1;
    slot.delete(socket);
    setTimeout(() => open(index), RECONNECT_MS * (0.5 + (index % SPREAD) / SPREAD));
  });
  return new Promise((resolve) => {
    socket.once("connect", resolve).once("close", resolve);
  });
}

function act(socket, slot) {
  switch (kind) {
    case "silent":
      socket.resume();
      break;
    case "garbage":
      socket.resume();
      socket.write(randomBytes(2048));
      break;
    case "trickle":
    case "known-trickle":
      socket.resume();
      if (kind === "known-trickle") socket.write(API_VERSIONS);
      socket.write(LARGE_PRODUCE);
      slot.set(socket, Buffer.alloc(1));
      break;
    case "deaf-metadata":
    case "deaf-fetch":
      socket.write(Buffer.concat(Array.from({ length: DEAF_REQUESTS }, () => DEAF[kind])));
      slot.set(socket, DEAF[kind]);
      break;
    default:
      throw new Error(`Unknown attack kind: ${kind}`);
  }
}

/**
 * The last millisecond whose slot was written. A late timer catches up on missed slots, so the send
 * rate stays constant.
 */
let doneMs = Math.floor(performance.now());
setInterval(() => {
  for (const nowMs = performance.now(); doneMs < nowMs; doneMs += 1) {
    for (const [socket, bytes] of periodicWrites[doneMs % SECOND_MS]) socket.write(bytes);
  }
}, 1);

for (let start = 0; start < count; start += AT_A_TIME) {
  const size = Math.min(AT_A_TIME, count - start);
  await Promise.all(Array.from({ length: size }, (_, index) => open(start + index)));
}
console.log(JSON.stringify({ kind, connected: connectedCount }));
process.stdin.resume().on("end", () => process.exit(0));
