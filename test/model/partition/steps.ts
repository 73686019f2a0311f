import {
  alterIsr,
  elect,
  fence,
  type Operation,
  reassign,
  register,
  reportLoss,
  requestShutdown,
  setMinIsr,
  startShutdown,
  unfence,
} from "./controller.ts";
import { ModelLog } from "./log.ts";
import {
  append,
  catchUp,
  commit,
  delayMetadata,
  deleteRecord,
  electBestLog,
  proposeIsr,
  replicate,
} from "./replication.ts";
import { afterOperation, changed, logOf, type State, withLog } from "./state.ts";

/** An event that a search allows, besides writes, ISR changes, clean elections, fencing and kill -9. */
export type Event =
  /** A broker stays fenced for any time. Otherwise it is unfenced at once, though it may do nothing for long. */
  | "long outage"
  | "clean restart"
  /** A broker hands over, keeps running for any time, and is fenced. Use it with "long outage". */
  | "controlled shutdown"
  /** A log loses any part of what is not fsynced. */
  | "power loss"
  /** One replica at a time gets an empty disk, or loses the end of its log and reports that. */
  | "file loss"
  /** One replica at a time loses the end of its log in a crash, fsynced or not, and cannot tell. */
  | "unnoticed file loss"
  /** One log at a time cannot be opened, for any time. It loses nothing. */
  | "offline log"
  | "record deletion"
  /** An operator gives up the records so far. The promise applies again to those committed afterwards. */
  | "forced election"
  | "late metadata"
  | "late proposal";

/** The bounds of a search. Elections, restarts and faults can repeat without limit. */
export interface Bounds {
  /** The number of records that all leaders together may append. */
  readonly recordCount: number;
  /** True for `flush.messages=1`. Without a flush policy, a record counts as soon as it is written. */
  readonly waitsForFsync?: boolean;
  readonly events: readonly Event[];
  /** The values that `min.insync.replicas` can be set to. It starts at 2. */
  readonly minIsrValues?: readonly number[];
  /** The targets of reassignments, which can also be cancelled. The partition starts on [1, 2, 3]. */
  readonly reassignments?: readonly number[][];
}

/** A transition of the model. */
export interface Step {
  /** The step's line in a counterexample. */
  readonly sentence: string;
  /** Returns the next state, or the same one if the step cannot happen. */
  readonly apply: (state: State) => State;
}

export function brokerIdsOf({ reassignments = [] }: Bounds): number[] {
  return [...new Set([1, 2, 3, ...reassignments.flat()])];
}

/** Returns every step within the bounds. */
export function stepsOf(bounds: Bounds): Step[] {
  const ofBrokers = brokerIdsOf(bounds).flatMap((id) => [
    ...logSteps(id, bounds),
    ...isrSteps(id, bounds),
    ...processSteps(id, bounds),
    ...diskSteps(id, bounds),
  ]);
  return [...ofBrokers, ...clusterSteps(bounds)].map(({ sentence, apply }) =>
    step(sentence, (state) => endRecoveredFault(apply(state))),
  );
}

function* logSteps(id: number, { recordCount, waitsForFsync, events }: Bounds): Generator<Step> {
  const allSafe = (state: State) => withLog(state, id, logOf(state, id).allSafe());
  const written = (state: State) => (waitsForFsync ? state : allSafe(state));
  yield step(`Broker ${id} appends a record.`, (state) =>
    state.appendedCount < recordCount ? written(append(state, id)) : state,
  );
  yield step(`Broker ${id} fetches from its leader.`, (state) => written(replicate(state, id)));
  yield step(`Broker ${id} advances the high watermark.`, (state) => commit(state, id));
  if (waitsForFsync) yield step(`Broker ${id} fsyncs.`, allSafe);
  if (events.includes("record deletion")) {
    yield step(`Broker ${id} advances the log start offset.`, (state) => deleteRecord(state, id));
    yield step(`Broker ${id} deletes its old segments.`, (state) =>
      withLog(state, id, logOf(state, id).deleteSegments()),
    );
  }
}

function* isrSteps(id: number, { events }: Bounds): Generator<Step> {
  const isLate = events.includes("late proposal");
  for (const change of ["add", "remove"] as const) {
    yield step(
      `The leader proposes an ISR ${change === "add" ? "with" : "without"} broker ${id}.`,
      (state) => {
        const proposal = proposeIsr(state, change, id);
        if (proposal === null) return state;
        return isLate ? changed(state, { proposal }) : afterOperation(state, alterIsr(proposal));
      },
    );
  }
}

function* processSteps(id: number, bounds: Bounds): Generator<Step> {
  const { events } = bounds;
  const fencing = fence(id);
  const returns = returnOf(id, bounds);
  yield step(`The controller fences broker ${id}.`, (state) =>
    returns(afterOperation(state, fencing)),
  );
  yield step(
    `Broker ${id} restarts after kill -9.`,
    restartOf(id, bounds, register(id, "unclean")),
  );
  if (events.includes("clean restart"))
    yield step(`Broker ${id} restarts cleanly.`, restartOf(id, bounds, register(id, "clean")));
  if (events.includes("controlled shutdown")) {
    yield operationStep(`Broker ${id} begins a controlled shutdown.`, startShutdown(id));
    yield operationStep(`Broker ${id} requests permission to stop.`, requestShutdown(id));
  }
  if (events.includes("long outage"))
    yield step(`The controller unfences broker ${id}.`, unfencingOf(id));
  if (events.includes("late metadata"))
    yield step(`Broker ${id} applies the latest metadata.`, (state) => catchUp(state, id));
}

function* diskSteps(id: number, bounds: Bounds): Generator<Step> {
  const { recordCount, waitsForFsync, events } = bounds;
  const crash = restartOf(id, bounds, register(id, "unclean"));
  const report = restartOf(id, bounds, register(id, "clean"), reportLoss(id));
  const replaceDisk = restartOf(id, bounds, register(id, "new disk"));
  const losingFiles = (lose: (state: State) => State) => (state: State) =>
    (state.faultyId ?? id) === id && state.metadata.partition.replicas.includes(id)
      ? lose(changed(state, { faultyId: id }))
      : state;
  for (let offset = 0; offset < recordCount; offset += 1) {
    const shortened = (state: State) => logOf(state, id).truncateTo(offset);
    if (events.includes("power loss")) {
      yield step(
        `Broker ${id} loses power, and with it its log from offset ${offset}.`,
        (state) => {
          const { startOffset, safeOffset, endOffset } = logOf(state, id);
          const isUnsynced =
            offset >= (waitsForFsync ? safeOffset : startOffset) && offset < endOffset;
          return isUnsynced ? crash(state, shortened(state)) : state;
        },
      );
    }
    const loses = `Broker ${id} restarts without its log from offset ${offset}`;
    if (events.includes("file loss"))
      yield step(
        `${loses}, and reports that.`,
        losingFiles((state) => report(state, shortened(state))),
      );
    if (events.includes("unnoticed file loss"))
      yield step(
        `${loses}, and cannot tell.`,
        losingFiles((state) => crash(state, shortened(state))),
      );
  }
  if (events.includes("file loss"))
    yield step(
      `Broker ${id} restarts with an empty disk.`,
      losingFiles((state) => replaceDisk(state, ModelLog.EMPTY)),
    );
  if (events.includes("offline log")) {
    yield step(`Broker ${id} cannot open its log.`, (state) =>
      state.offlineId === null ? changed(state, { offlineId: id }) : state,
    );
    yield step(`Broker ${id} opens its log again.`, (state) =>
      state.offlineId === id ? changed(state, { offlineId: null }) : state,
    );
    yield step(`Broker ${id} resigns, because it cannot open its log.`, (state) => {
      const proposal = state.offlineId === id ? proposeIsr(state, "remove", id) : null;
      return proposal?.leaderId === id
        ? afterOperation(state, alterIsr({ ...proposal, hasLostRecords: true }))
        : state;
    });
  }
}

function* clusterSteps({ events, minIsrValues = [], reassignments = [] }: Bounds): Generator<Step> {
  yield step("The controller holds a best-log election.", electBestLog);
  yield operationStep("The controller holds a preferred election.", elect("preferred"));
  for (const minIsr of minIsrValues)
    yield operationStep(`An operator sets min.insync.replicas=${minIsr}.`, setMinIsr(minIsr));
  for (const replicas of reassignments)
    yield operationStep(
      `An operator reassigns the partition to [${replicas.join()}].`,
      reassign(replicas),
    );
  if (reassignments.length > 0)
    yield operationStep("An operator cancels the reassignment.", reassign(null));
  if (events.includes("forced election")) {
    const election = elect("unclean");
    yield step("An operator forces an unclean election.", (state) => {
      const next = afterOperation(state, election);
      return next === state ? state : changed(next, { committed: [] });
    });
  }
  if (events.includes("late metadata"))
    yield step("New metadata stops reaching the brokers.", delayMetadata);
  if (events.includes("late proposal")) {
    yield step("The proposal reaches the controller.", (state) =>
      state.proposal === null
        ? state
        : afterOperation(changed(state, { proposal: null }), alterIsr(state.proposal)),
    );
  }
}

/**
 * Returns the transition in which a broker exits, recovers the given log, and sends its first
 * requests. One step suffices, because a stopped broker looks like one that takes no step.
 */
function restartOf(id: number, bounds: Bounds, ...requests: Operation[]) {
  const returns = returnOf(id, bounds);
  return (state: State, log = logOf(state, id)): State => {
    let next = withLog(catchUp(state, id), id, log.allSafe());
    const { proposal } = next;
    if (proposal !== null) {
      const restarted = proposal.isr.filter(
        (member) => member === id || proposal.restarted?.includes(member),
      );
      next = changed(next, { proposal: { ...proposal, restarted } });
    }
    return returns(requests.reduce(afterOperation, next));
  };
}

/** Returns what follows a broker's fencing within the same step. */
function returnOf(id: number, { events }: Bounds): Step["apply"] {
  return events.includes("long outage") ? (state) => state : unfencingOf(id);
}

function unfencingOf(id: number): Step["apply"] {
  const unfencing = unfence(id);
  return (state) => {
    const { fenced, shuttingDown } = state.metadata;
    // A broker in controlled shutdown returns only by registering again.
    const mayReturn = fenced.includes(id) && !shuttingDown.includes(id);
    return mayReturn ? afterOperation(state, unfencing) : state;
  };
}

/** Allows the next file loss once the faulty replica is back in the ISR. */
function endRecoveredFault(state: State): State {
  const { faultyId, metadata } = state;
  return faultyId !== null && metadata.partition.isr.includes(faultyId)
    ? changed(state, { faultyId: null })
    : state;
}

function operationStep(sentence: string, operation: Operation): Step {
  return step(sentence, (state) => afterOperation(state, operation));
}

function step(sentence: string, apply: Step["apply"]): Step {
  return { sentence, apply };
}
