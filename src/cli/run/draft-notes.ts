// The words of `holdfast init`: what it has seen, and what the user must or may add to the draft.
import { addressText, parseAddress } from "../../base/address.ts";
import type { Observation, Store } from "../../run/engine/init/observation.ts";
import { FAILURE } from "../../run/engine/init/output-search.ts";
import { formatList } from "../../audit/report/text/grammar.ts";
import { type Attempt, hasInput, hasOutput, KAFKA_PORT } from "./guesses.ts";
import { nameOf } from "../../run/application/addresses/server-names.ts";

const MAX_LISTED = 8;
/** The relay of a server at 5432 gets 15432, and that of one at 15432 gets 25432. All are below the ephemeral ports. */
const RELAY_PORT_OFFSET = 10_000;
const VALUE_EXAMPLE = `  value: '{"orderId":"{id}","amount":5}'  # {uuid} is the id as a UUID, and {now} the time in ms`;

/** Returns a line for each kind of thing that the application was seen to do. */
export function summaryOf(seen: Observation): string[] {
  const rows = {
    "Topics read": seen.read,
    "Topics written": seen.written,
    "Topics only looked up": seen.lookedUp,
    "Consumer groups": seen.groups,
    "Listening ports": seen.ports,
    "Other servers": [...seen.called, ...seen.servers],
    "The application": seen.exit === undefined ? [] : [seen.exit.status],
  };
  return Object.entries(rows).flatMap(([label, items]) =>
    items.length === 0 ? [] : `${label}: ${formatList(items.map(String), MAX_LISTED)}`,
  );
}

/** Returns the first obstacle to a run and the lines of YAML that remove it, or nothing if the draft is complete. */
export function gapOf(attempt: Attempt, schemaFiles: readonly string[]): string[] {
  const gap = firstGapOf(attempt, schemaFiles);
  // A client whose request is rejected looks like one that does nothing.
  return gap.length === 0 ? [] : [...attempt.seen.rejections, ...gap];
}

function firstGapOf(attempt: Attempt, schemaFiles: readonly string[]): string[] {
  const { options, seen } = attempt;
  // A server may connect at its first input.
  const awaitsInput = seen.ports.length > 0 && (!hasInput(options) || seen.inputError !== null);
  if (!seen.hasConnected && (!awaitsInput || seen.exit !== undefined))
    return [...seen.problems, ...brokerGapOf(seen)];
  if (seen.problems.length > 0) return [...seen.problems];
  if (!hasInput(options)) return inputGapOf(seen);
  if (seen.inputError !== null)
    return [
      `No input was accepted (${seen.inputError}). Correct feed, or add a valid input:`,
      VALUE_EXAMPLE,
    ];
  return hasOutput(options) ? [] : outputGapOf(attempt, schemaFiles);
}

/** Returns the additions that a run does not need, but that may change its verdict. */
export function hintsOf({ options, seen }: Attempt): string[] {
  if (!seen.hasConnected) return [];
  const hints = [...seen.startAtEndWarning, ...seen.servers.flatMap(serverHintOf)];
  const failures = [...seen.written, ...seen.lookedUp].filter((topic) => FAILURE.test(topic));
  // As a default, it would let an application pass that rejects every input.
  if (failures.length > 0 && options.orExpect === undefined)
    hints.push(
      "If an input that fails may end in a dead letter topic, add:",
      `  or-expect: [${failures.map((topic) => `topic:${topic}`).join(", ")}]`,
    );
  if (seen.isTransactional && options.guarantee === undefined)
    hints.push("It uses transactions. If a duplicate is a bug, add:", "  guarantee: exactly-once");
  return hints;
}

function brokerGapOf({ exit, loggedBrokerPort = KAFKA_PORT }: Observation): string[] {
  return [
    exit === undefined
      ? "The application did not connect to Holdfast's brokers."
      : `The application ${exit.status} before it connected to Holdfast's brokers. Its output may say why.`,
    "If it does not read KAFKA_BOOTSTRAP_SERVERS, put {brokers} in its command, or add one of these:",
    '  env: { ITS_VARIABLE: "{brokers}" }',
    `  base-port: ${loggedBrokerPort}  # Set localhost:${loggedBrokerPort} in its config file, and stop any other broker there`,
    ...(exit === undefined ? ["  start-timeout: 3m  # If it starts slowly"] : []),
  ];
}

function inputGapOf({ read, written, ports, hasConnected }: Observation): string[] {
  return [
    "Holdfast cannot tell where the application takes its input. Add one of these:",
    ...read.map((topic) => `  feed: topic:${topic}`),
    ...ports.map(
      (port) => `  feed: http://localhost:${port}/PATH  # Each input is a POST. Or tcp:${port}`,
    ),
    `  feed: topic:NAME  # ${hasConnected ? "If it subscribes to a pattern, or the topic must exist first" : 'A consumer has not found the brokers: also add env: { ITS_VARIABLE: "{brokers}" }'}`,
    "  feed: file:PATH  # Or stdin",
    ...(written.length > 0
      ? [
          String.raw`  accepted: 'stdout:sent (\S+)'  # If it has its own input, and prints each id. Add service: true unless it ends`,
        ]
      : []),
  ];
}

function outputGapOf({ options, seen }: Attempt, schemaFiles: readonly string[]): string[] {
  if (seen.stores.length > 0) return seen.stores.flatMap(storeGapOf);
  const { value = '{"id":{id}}', feed } = options;
  const others = (topics: readonly string[]): string[] =>
    topics.map((topic) => `topic:${topic}`).filter((each) => each !== feed && !FAILURE.test(each));
  const inputs = others(seen.read);
  const outputs = others([...seen.written, ...seen.lookedUp]);
  const isRejected =
    seen.rejectsInput ||
    seen.exit !== undefined ||
    seen.written.some((topic) => FAILURE.test(topic));
  return [
    isRejected
      ? `The application seems to reject the input ${value}.`
      : `Holdfast found no output with the id of the input ${value}.`,
    "Give an input that it accepts, with {id} in a field that reaches the output. Pass --value, or add:",
    VALUE_EXAMPLE,
    ...(options.schema === undefined ? schemaFiles : [])
      .slice(0, MAX_LISTED)
      .map((path) => `  schema: ${path}  # If that JSON must be encoded`),
    "If the input is right, add the line that applies:",
    ...inputs.map((topic) => `  feed: ${topic}  # It reads this topic too`),
    ...outputs.map((sink) => `  expect: ${sink}`),
    ...[...seen.files, ...seen.lines]
      .slice(0, MAX_LISTED)
      .map(
        (sink) =>
          `  expect: '${sink.replaceAll("'", "''")}'  # It has the ids, but may be only a log`,
      ),
    "  expect: exec:COMMAND  # Prints all stored ids, as a query does. Or topic:NAME, file:PATH or an HTTP URL",
    "  check: COMMAND  # If the output has no ids, as a count has none",
  ];
}

function storeGapOf({ name, protocol, error }: Store): string[] {
  const examples = {
    postgresql: "exec:psql URL -Atc 'select * from TABLE'",
    http: "http://HOST:PORT/PATH  # A GET that lists them all. Or exec:COMMAND",
    tcp: "exec:COMMAND  # Prints them all, as in exec:mysql -Ne 'select * from TABLE' or exec:redis-cli --scan",
  };
  return [
    ...(error === undefined ? [] : [error]),
    `The application sends the ids to ${name}, but Holdfast cannot read them back. Add:`,
    `  expect: ${examples[protocol]}`,
  ];
}

function serverHintOf(text: string): string[] {
  const server = parseAddress(text);
  if (server === null) return [];
  const name = nameOf(server);
  const address = addressText(server);
  const listen = RELAY_PORT_OFFSET + (server.port % (2 * RELAY_PORT_OFFSET));
  return [
    `The application calls ${address}, which gets no faults and is not searched for output until it is a dependency.`,
    "If variables or arguments can set that address, add:",
    `  dependency: [${JSON.stringify(`${name}=${address}`)}]`,
    `  env: { ITS_HOST_VARIABLE: "{${name}.host}", ITS_PORT_VARIABLE: "{${name}.port}" }`,
    `If it is in a config file, change it there to 127.0.0.1:${listen}, and add:`,
    `  dependency: [{ name: ${name}, address: "${address}", listen: ${listen} }]`,
  ];
}
