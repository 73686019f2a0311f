import type { DeliveryDoubt } from "../../checks/inputs/deliveries.ts";
import type { Arrivals } from "../../checks/evidence/arrivals.ts";
import type { TalliedFinding } from "../../checks/findings/findings.ts";
import type { Doubt } from "../model/types.ts";
import type { SinkGap } from "../../../timeline/run-events.ts";
import type { IrregularVariant } from "../../../timeline/variants.ts";
import { IRREGULAR_INPUTS } from "../../../faults/scenarios/irregular-input.ts";
import { agree, countOf, formatCount, list, records, type WordsByCode } from "../text/grammar.ts";

const SLOW_START = "If the application needs longer to start, raise --start-timeout.";

const GAPS: Readonly<Record<Exclude<SinkGap["kind"], "new-form">, (sink: string) => Doubt>> = {
  rotated: (sink) => ({
    reason: `The file of ${sink} was replaced during the run.`,
    remedy: "Turn off its rotation, or read all its parts with --expect exec:COMMAND.",
  }),
  deleted: (sink) => ({
    reason: `Records of ${sink} were deleted during the run.`,
    remedy: "Raise its retention.ms and retention.bytes.",
  }),
  "server-stopped": (sink) => ({
    reason: `The server of ${sink} stopped while ids could still arrive.`,
    remedy: "Use a sink that outlives the application.",
  }),
  "open-transaction": (sink) => ({
    reason: `An open transaction hides later records of ${sink}.`,
    remedy: "Set the producer's transaction.timeout.ms below --recovery-timeout.",
  }),
  "old-rows": (sink) => ({
    reason: `${sink} had some of the accepted ids when it was first read, so an old row may hide a loss.`,
    remedy:
      "Use ids that differ between runs, or clear it with --reset. If it cannot be read before the application starts, create its table there too.",
  }),
  ambiguous: (sink) => ({
    reason: `Some ids occur in ${sink} only within binary data that does not show where an id begins or ends.`,
    remedy:
      "Give the ids one length, as UUIDs have, or a key or header of their own. Or let the run choose them: put {id} in the input.",
  }),
};

/** The words for the doubts about a run's input and sinks. */
export const DELIVERY_WORDS: WordsByCode<DeliveryDoubt, Doubt> = {
  "no-input": (doubt) => ({
    reason: describeNoInput(doubt),
    remedy: doubt.isFed
      ? `Check --feed, --value and --header. ${SLOW_START}`
      : "Check --accepted against the application's output.",
  }),
  "no-input-under-faults": ({ isFed }) => ({
    reason:
      "No input was accepted or arrived after the first step began, so the faults had nothing to lose.",
    remedy: isFed
      ? "Check that the application keeps accepting the input of --feed, or raise --rate."
      : "Make the application or its driver send input until it is stopped, or let the run supply it with --feed.",
  }),
  "output-unchecked": ({ source }) => ({
    reason: `Nothing checked what became of the inputs of ${source}.`,
    remedy: "Say with --expect where each id must arrive, or check an aggregate with --check.",
  }),
  "nothing-arrived": ({ isFed, sinks, hasEmptyTopic, hasOtherOutput, hasIdAt }) => ({
    reason: `Even without faults, no accepted input reached ${list(sinks)}.`,
    remedy: [
      "Check that --expect names the application's output, that the output contains the id, and that the application",
      `does not filter the input${isFed ? " (--value)" : ""}. If its first output takes longer, raise --start-timeout.`,
      // Some clients, such as @platformatic/kafka, do not ask the broker to create a missing topic.
      hasEmptyTopic && "If the application does not create its output topic, pass --topic NAME.",
      hasIdAt && "Check that --id-at says where the output has the id.",
      hasOtherOutput &&
        "Every id is required in each --expect: name an alternative with --or-expect.",
    ]
      .filter(Boolean)
      .join(" "),
  }),
  "reused-id": ({ id, count }) => ({
    reason: `The application accepted ${count === 1 ? `the id ${id}` : `${formatCount(count)} ids, such as ${id},`} more than once, so the output of one input may hide the loss of another.`,
    remedy:
      "Check whether it lost accepted inputs in a restart. Give each input an id that no other has, such as a UUID, or let the run choose the ids with {id} in --feed.",
  }),
  "uneven-outputs": ({ sink, minCount, maxCount }) => ({
    reason: `Some inputs had ${maxCount} different outputs in ${sink} and others only ${minCount}, so the run cannot tell whether an output is missing.`,
    remedy: `Say in holdfast.yaml how many each input must have, as in "outputs-per-input: ${maxCount}". If the number depends on the input, write "outputs-per-input: varies", which requires only one.`,
  }),
  "sink-unreadable": ({ error }) => ({
    reason: error,
    remedy: "Check that this --expect can be read, and run again.",
  }),
  "sink-incomplete": ({ sink, gap }) => GAPS[gap](sink),
  "new-output-form": ({ sink, count, line, earlierLine }) => ({
    reason: `For ${records(count, "accepted")}, ${sink} has "${line}" or the like in place of an output such as "${earlierLine}". Only inputs that a fault has harmed have such an output, so it may report an error, and the input may be lost.`,
    remedy: String.raw`Say what an output looks like, with the words that mean success: --id-at 'pattern:order (\d+) saved', or 'pattern:"order":(\d+),"status":"saved"'. If both forms are outputs, name both, as in (?:saved|updated).`,
  }),
  "ended-early": ({ pendingCount }) => ({
    reason: `${pendingCount === 0 ? "The command of --check had not passed" : `${records(pendingCount, "accepted")} had not arrived`} when the run ended, before the application had its time to recover.`,
    remedy: "Let the run finish.",
  }),
  undecided: ({ reason, count, stuckAt }) =>
    ({
      unawaited: describeUnawaited(count, stuckAt),
      "held-up": {
        reason: `The application stopped at an invalid or unusual input. For ${records(count, "accepted")} without an output, no committed offset shows that the application could still deliver ${agree(count, "it", "them")}.`,
        remedy:
          "Make the application set such an input aside and go on. If it stops there on purpose, leave out that step, as with --skip invalid-input.",
      },
      unread: {
        reason: `${records(count, "accepted")} from the start of the feed never arrived. The application may not have been reading yet.`,
        remedy:
          'Make the application read its input from the beginning, or say with "ready" in holdfast.yaml when it reads.',
      },
    })[reason],
  "no-ordered-pair": () => ({
    reason:
      "The order could not be checked: no two ids with one key have a defined order both where they were accepted and in a sink.",
    remedy:
      "Use keys that repeat, a sink that keeps an order (topic:, file: or stdout:), and a --rate at which inputs do not overlap.",
  }),
};

/** Returns the sentences that follow the cause of absent records if a sink may show only its first page, or else "". */
export function describePaging({ kind, tally }: TalliedFinding, arrivals: Arrivals | null): string {
  const sink = arrivals
    ?.sinksAtLimit()
    .find(({ name }) => kind === "stalled" || tally.incident.missingFrom?.includes(name) === true);
  if (sink === undefined) return "";
  return ` Paging is another possible cause: ${sink.name} stayed at ${countOf(sink.arrivalCount, "output")} while input went on. If it returns only one page, make it list all rows.`;
}

function describeUnawaited(count: number, stuckAt: IrregularVariant | undefined): Doubt {
  const reason = `After the first timeout, the run cut its other waits short.${count === 0 ? "" : ` ${records(count)} had not arrived by the end, and may be lost or only late.`}`;
  const remedy = "Fix the errors or mark them as known, and run it again.";
  if (stuckAt === undefined) return { reason, remedy };
  return {
    reason: `The application seems to be stuck at ${IRREGULAR_INPUTS[stuckAt]}. ${reason}`,
    remedy: `Make the application handle such an input, or set it aside and go on. ${remedy}`,
  };
}

function describeNoInput({
  source,
  isFed,
  error,
  fetchedTopics,
}: Extract<DeliveryDoubt, { code: "no-input" }>): string {
  if (fetchedTopics !== undefined)
    return `The application never fetched from ${source}${fetchedTopics.length === 0 ? "" : `, only from ${fetchedTopics.join(", ")}`}.`;
  if (isFed) return `${source} accepted no input${error === null ? "" : `: ${error}`}.`;
  return error === null
    ? `The application reported no id in ${source}.`
    : `Cannot read the accepted ids in ${source}: ${error}.`;
}
