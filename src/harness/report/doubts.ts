import type { CodedDoubt } from "../checks/doubt.ts";
import { AGGREGATE_WORDS } from "./aggregate.ts";
import type { Doubt } from "./types.ts";
import { DELIVERY_WORDS } from "./delivery.ts";
import { LIVENESS_WORDS } from "./liveness.ts";
import { describeLimit } from "./target.ts";
import { agree, list, quote, records, wordsOf, type WordsByCode } from "./text.ts";

/** The beginning of the remedy for unsupported faults, by their origin. */
const WITHOUT_UNSUPPORTED = {
  option: "Remove those names from --faults, or use",
  plan: "Remove those steps from the plan, or use",
  replay: "Pass --skip-unsupported to replay the other steps, or use",
  "whole-plan": "No other step is left to play. Use",
};

/** The reason and the remedy of each doubt. A code without them does not compile. */
const WORDS: WordsByCode<CodedDoubt, Doubt> = {
  ...LIVENESS_WORDS,
  ...DELIVERY_WORDS,
  ...AGGREGATE_WORDS,
  "unsupported-faults": ({ target, limit, origin }) => ({
    reason: describeLimit(target, limit),
    remedy: `${WITHOUT_UNSUPPORTED[origin]} --target holdfast, which can do all of them.`,
  }),
  bailed: () => ({
    reason: "No further fault followed the first likely finding (--bail).",
    remedy: "Leave out --bail to play the whole plan.",
  }),
  "steps-left-out": ({ count, total, error }) => ({
    reason: `The replay left out ${count} of the plan's ${total} steps: ${error}`,
    remedy: "To play the whole plan, use --target holdfast.",
  }),
  "container-unrecognized": ({ container, service }) => ({
    reason: `${container} connected to Kafka, but was not recognized as a part of the application, so no fault was aimed at it.`,
    remedy: `Set "services: { ${service}: application }" in holdfast.yaml, or give it the role dependency or driver if it is not under test.`,
  }),
  "container-not-started": ({ error }) => ({ reason: error, remedy: "Then run it again." }),
  "docker-failed": ({ command, container, error }) => ({
    reason: `"docker ${command}" failed for ${container} (${error}), so a fault may have had no effect.`,
    remedy: "Use an engine that can pause and kill containers.",
  }),
  "fault-missed": ({ names }) => ({
    reason: `These faults never hit the application: ${names.join(", ")}.`,
    remedy:
      "It ended first, or sent no request that they aim at. Supply input with --feed, run a short command again and again with --repeat, or leave them out with --skip.",
  }),
  "nothing-to-test": ({ names }) => ({
    reason: `These scenarios had nothing to test in this application: ${names.join(", ")}.`,
    remedy: "Their last steps in the report say why. Choose others with --faults.",
  }),
  "no-fault-hit": () => ({
    reason: "No fault hit the application.",
    remedy:
      "Supply input with --feed, run a short command again and again with --repeat, or choose other scenarios with --faults.",
  }),
  "dependency-unused": ({ name, origin }) => ({
    reason: `The application never called the dependency ${name} through its relay, so no fault could reach it.`,
    remedy: `Make the application take that address from ${origin === "variable" ? `the variable ${name}` : `{${name}} in its arguments or env`}, or remove --dependency ${name}.`,
  }),
  "incomplete-evidence": ({ problem }) => ({
    reason: problem,
    remedy: "Remove that cause and audit again: incomplete evidence cannot rule out data loss.",
  }),
  "abandoned-writes": ({ count }) => ({
    reason: `${records(count)} failed and ${agree(count, "was", "were")} never sent again, and nothing tells whether the application reported that to its caller.`,
    remedy:
      "Describe the application with --feed or --accepted, and --expect. If no write may fail, use --fail-on abandoned.",
  }),
  "unresolved-writes": ({ count }) => ({
    reason: `${records(count)} failed and had not been sent again when the audit began.`,
    remedy:
      "Flush the producer before the audit. If it has given up, check that the application reports the failure to its caller.",
  }),
  "equal-records": ({ kinds, topics }) => ({
    reason: `The check for ${list(kinds)} records could not be made in ${list(topics)}: records with equal key, value and headers cannot be told from retries.`,
    remedy:
      "Add a unique id to each record, or describe the application with --feed or --accepted, and --expect.",
  }),
  "order-hidden": ({ topics }) => ({
    reason:
      `The check for reordered records could not be made in ${list(topics)}: a producer ` +
      "without idempotence had several requests in flight, and a failed node or the removal of records hides their order.",
    remedy:
      "Make the producer idempotent, or describe the application with --feed or --accepted, and --expect.",
  }),
  "commit-maybe-lost": ({ group }) => ({
    reason: `Group ${quote(group)} could not be checked for skipped records: a fault may have destroyed its last offset commit.`,
    remedy: "Let the group commit again before the audit.",
  }),
  "timeline-cut-short": () => ({
    reason:
      "The run was killed or broke before its audit. Its timeline has no final logs, so no record could be checked for loss.",
    remedy: "Run it again, and let it finish. After Ctrl-C or SIGTERM, a run still saves its logs.",
  }),
  "no-traffic": () => ({
    reason: "No client has produced or consumed a record.",
    remedy:
      "Check that the application uses this cluster's bootstrap servers, and audit after it has worked.",
  }),
  "nothing-received": () => ({
    reason: "The application's consumers received no record.",
    remedy: "Supply input with --feed topic:NAME, and say with --expect where it must arrive.",
  }),
};

/** Puts a doubt into words. */
export function describeDoubt(doubt: CodedDoubt): Doubt {
  return { code: doubt.code, ...wordsOf(WORDS, doubt) };
}
