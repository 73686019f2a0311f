import type { CodedDoubt, MissedDependency } from "../../checks/findings/doubt.ts";
import type { NoRelayReason } from "../../../timeline/run-events.ts";
import { AGGREGATE_WORDS } from "./aggregate.ts";
import type { Doubt } from "../model/types.ts";
import { DELIVERY_WORDS } from "./delivery.ts";
import { LIVENESS_WORDS } from "./liveness.ts";
import { agree, formatList, list, records, type WordsByCode, wordsOf } from "../text/grammar.ts";

const SUPPLY_INPUT =
  "Supply steady input with --feed, run a short command again and again with --repeat, or choose other faults with --faults.";
const DESCRIBE = "describe the application with --feed or --accepted, and --expect.";
const STATE_FAILED_WRITES =
  "A test that expects writes to fail passes their number to the audit, as failedWrites (holdfast audit --failed-writes).";

/** The beginning of the remedy for unsupported faults, by their origin. */
const WITHOUT_UNSUPPORTED = {
  option: "Remove those names from --faults, or use",
  plan: "Remove those steps from the plan, or use",
  replay: "Pass --skip-unsupported to replay the other steps, or use",
  "whole-plan": "No other step is left to play. Use",
};

/** The reason why a Compose service has no relay, and the change that gives it one. */
const NO_RELAY: Record<NoRelayReason, readonly [cause: string, change: string]> = {
  "shared-port": [
    "another service uses the same port",
    "make it listen on a port of its own, and name that port in the application's variables",
  ],
  "no-port": ["its port is not known", 'add its port to "expose"'],
  replicas: ["it has several replicas", "give it one replica"],
  udp: ["it exposes a UDP port", "give it ports and an image that expose only TCP"],
  "network-mode": ["it has a network_mode", "put it on a network of the project"],
};

/** The reason and the remedy of each doubt. A code without them does not compile. */
const WORDS: WordsByCode<CodedDoubt, Doubt> = {
  ...LIVENESS_WORDS,
  ...DELIVERY_WORDS,
  ...AGGREGATE_WORDS,
  "unsupported-faults": ({ error, origin }) => ({
    reason: error,
    remedy: `${WITHOUT_UNSUPPORTED[origin]} --target holdfast, which can do all of them.`,
  }),
  bailed: () => ({
    reason: "No further fault followed the first finding (--bail).",
    remedy: "Leave out --bail to play the whole plan.",
  }),
  "partial-plan": () => ({
    reason:
      "The saved run did not play all of its steps, and a replay has only those that it played.",
    remedy: "Use holdfast run to play all steps.",
  }),
  "ended-by-known": () => ({
    reason: "A known finding ended the run early, so it may hide other findings.",
    remedy: "Fix it, or leave out the step that provokes it with --skip.",
  }),
  "container-unrecognized": ({ container, service }) => ({
    reason: `${container} connected to Kafka, but was not recognized as a part of the application, so no fault was aimed at it.`,
    remedy: `Set "services: { ${service}: application }" in holdfast.yaml, or give it the role dependency or driver if it is not under test.`,
  }),
  "tool-failed": ({ tool, error }) => ({
    reason: error,
    remedy:
      tool === "docker"
        ? "Check that the engine can start, pause and kill the project's containers, and run it again."
        : "Check that ps and lsof work. A sandbox may forbid them, and on a busy machine they may time out.",
  }),
  "fault-missed": ({ names, idle = [] }) => ({
    reason: `These faults never hit the application: ${formatList(names.map((name) => (idle.includes(name) ? `${name} (nothing to test)` : name)))}.`,
    remedy: `Their steps in the report say why, unless the application ended first. ${SUPPLY_INPUT}`,
  }),
  "no-fault-hit": ({ dependency }) =>
    dependency
      ? describeMissed(dependency)
      : { reason: "No fault hit the application.", remedy: SUPPLY_INPUT },
  "no-traffic": ({ hasFetched }) => ({
    reason: hasFetched
      ? "The application's consumers received no record."
      : "No client has produced or consumed a record.",
    remedy: hasFetched
      ? "Supply input with --feed topic:NAME, and say with --expect where it must arrive."
      : "Check that the application uses this cluster's bootstrap servers, and audit after it has worked.",
  }),
  "nothing-checked": ({ topics }) => ({
    reason: `No record ${topics.length === 0 ? "" : `of ${topics.join(", ")} `}was checked: none was acknowledged or consumed in a topic that still exists.`,
    remedy:
      "Check the topic names and the errors of the producers, and audit before you delete the topics.",
  }),
  "share-consumer": ({ groups }) => ({
    reason: `A share consumer reads as ${formatList(groups.map((group) => `group ${JSON.stringify(group)}`))}, and its deliveries were not recorded, so the audit cannot tell what became of them.`,
    remedy:
      "Run it again. On Apache Kafka, the brokers must describe the group's configs, which include share.delivery.count.limit from 4.3 on.",
  }),
  "loss-removed": ({ topic, partition, offset }) => ({
    reason: `Partition ${topic}-${partition} acknowledged two writes at offset ${offset}, so it lost one. Retention or DeleteRecords has since removed the evidence.`,
    remedy:
      "To see which records were lost, audit before you delete records, or raise the topic's retention.",
  }),
  "deleted-after-fault": ({ topic, fault }) => ({
    reason: `Topic ${topic} was deleted after a fault that can lose its acknowledged records (${fault}), so they could not be checked.`,
    remedy:
      "Audit before you delete the topic. If its records do not matter, audit only the others, with the option topics or holdfast audit --topic.",
  }),
  "incomplete-evidence": ({ problem }) => ({
    reason: problem,
    remedy: "Remove that cause and try again: incomplete evidence cannot rule out data loss.",
  }),
  "failed-writes": ({ count, mayRetry }) => ({
    reason: `${records(count)} failed and ${mayRetry ? "had not been sent again when the audit began" : `${agree(count, "was", "were")} never sent again, and nothing tells whether the application reported that to its caller`}.`,
    remedy: mayRetry
      ? `Flush the producer before the audit. ${STATE_FAILED_WRITES}`
      : `${STATE_FAILED_WRITES} If no write may fail, use --fail-on abandoned. In a run, ${DESCRIBE}`,
  }),
  "failed-writes-differ": ({ count, expectedCount }) => ({
    reason: `${records(count)} failed and ${agree(count, "was", "were")} never stored, but the test expects ${expectedCount}.`,
    remedy:
      count > expectedCount
        ? "Check that the application reports every failed write to its caller, and flush the producer before the audit."
        : "A failed write does not count if it never reached a broker, was stored in the end, or was part of a transaction that did not commit. " +
          "If the test cannot know that, pass failedWrites: { atMost: n } (holdfast audit --max-failed-writes). Give each record a unique id.",
  }),
  "ambiguous-retries": ({ kinds, topics, areRecordsEqual }) => ({
    reason:
      `The check for ${list(kinds)} records could not be made in ${list(topics)}: ` +
      (areRecordsEqual
        ? "records with equal key, value and headers cannot be told from retries."
        : "a producer without idempotence had several requests in flight, and a failed node or the removal of records hides their order."),
    remedy: `${areRecordsEqual ? "Add a unique id to each record" : "Make the producer idempotent"}, or ${DESCRIBE}`,
  }),
};

/** Puts a doubt into words. */
export function describeDoubt(doubt: CodedDoubt): Doubt {
  return { code: doubt.code, ...wordsOf(WORDS, doubt) };
}

function describeMissed({ name, origin, wasCalled, noRelay }: MissedDependency): Doubt {
  if (noRelay !== undefined) {
    const [cause, change] = NO_RELAY[noRelay];
    return {
      reason: `No fault could reach the dependency ${name}: it has no relay, because ${cause}.`,
      remedy: `In a further --compose file, ${change}. To leave it out, set "services: { ${name}: off }" in holdfast.yaml if the application works without it, or name the scenarios to play with --faults.`,
    };
  }
  if (wasCalled) {
    return {
      reason: `No fault hit the dependency ${name}: the application called it too rarely, or only at its start.`,
      remedy: `Supply input that makes the application call it, or ${origin === "compose" ? "name the scenarios to play with --faults" : `remove --dependency ${name}`}.`,
    };
  }
  return {
    reason: `The application never called the dependency ${name} through its relay, so no fault could reach it.`,
    remedy: `Make the application take that address from ${origin === "variable" ? `the variable ${name}` : `{${name}} in its arguments or env`}, or remove --dependency ${name}.`,
  };
}
