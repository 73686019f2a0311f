// Finds the inputs whose processing a fault may have harmed. Only their outputs are doubted, and only the others show what is normal.
import { hasFailed } from "../processes/calls.ts";
import type { JudgedIds } from "../results/types.ts";
import { passOf } from "./consumers.ts";
import type { Evidence } from "./evidence.ts";
import type { IdHistory } from "./id-histories.ts";

/** What has become of one input. */
interface Path {
  readonly input: number;
  readonly wasInFault: boolean;
  readonly wasAtRestart: boolean;
  /** Whether it was done before the first fault. */
  readonly isEarly: boolean;
  /** The topics and the operations of dependencies that have taken it. */
  readonly hops: readonly string[];
}

/**
 * An input is harmed if it was in progress during a fault, and lacks a successful write or call that the others have. If the
 * application makes calls that show no id, being in progress is enough.
 *
 * `histories` are in the order of the inputs. `acceptedMs` has their times, unless an input begins with its first write.
 */
export function findHarmed(
  evidence: Evidence,
  histories: Iterable<readonly [number, IdHistory]>,
  { acceptedMs = [], isBlind }: { acceptedMs?: readonly number[]; isBlind: boolean },
): Omit<JudgedIds, "disturbed"> {
  const paths = pathsOf(evidence, histories, acceptedMs);
  const early = paths.filter(({ isEarly }) => isEarly);
  const others = early.length > 0 ? early : paths.filter(({ wasInFault }) => !wasInFault);
  const usual = [...new Set(others[0]?.hops)].filter((hop) =>
    others.every(({ hops }) => hops.includes(hop)),
  );
  const harmed: number[] = [];
  let isHarmed = false;
  for (const { input, wasInFault, hops } of paths) {
    // A fault lasts until an input is complete again, because a circuit breaker outlasts it.
    const isLacking: boolean = (wasInFault || isHarmed) && usual.some((hop) => !hops.includes(hop));
    isHarmed = isLacking || (wasInFault && isBlind);
    if (isHarmed) harmed.push(input);
  }
  return { harmed, atRestart: paths.flatMap((path) => (path.wasAtRestart ? path.input : [])) };
}

function pathsOf(
  evidence: Evidence,
  histories: Iterable<readonly [number, IdHistory]>,
  acceptedMs: readonly number[],
): Path[] {
  const { source, activity, logs, consumers, transactions } = evidence;
  const progress = new Map(logs.all.map((log) => [log, consumers.progressOn(log, transactions)]));
  return Array.from(histories, ([input, { attempts, copies }]): Path => {
    const calls = activity.callsOf(input);
    const stored = attempts.filter(({ send }) => send.outcome === "acknowledged");
    const commitsMs = copies.flatMap(({ log, offset }) =>
      (progress.get(log) ?? []).flatMap((each) => passOf(each, offset)?.timeMs ?? []),
    );
    const startMs = acceptedMs[input] ?? attempts[0]?.send.arrivalMs ?? 0;
    const committedMs = commitsMs.length === 0 ? Infinity : Math.max(...commitsMs);
    const endMs = activity.arrivalsMs.get(input) ?? committedMs;
    const before = source.faults.filter((fault) => fault.startMs <= endMs);
    const during = before.filter((fault) => (fault.endMs ?? Infinity) >= startMs);
    return {
      input,
      wasInFault: during.length > 0,
      wasAtRestart: during.some(({ kind }) =>
        ["application-crash", "application-restart"].includes(kind),
      ),
      isEarly: before.length === 0,
      hops: [
        ...stored.map(({ send }) => send.topic),
        ...calls.flatMap((call) => (hasFailed(call) ? [] : `${call.endpoint} ${call.operation}`)),
      ],
    };
  });
}

/** Whether the application of a run calls a dependency, or writes to a topic, of which no call or record has shown an id. */
export function hasCallsWithoutId(
  { activity, producers }: Evidence,
  histories: readonly (readonly [number, IdHistory])[],
): boolean {
  const topics = histories.flatMap(([, { attempts }]) => attempts.map(({ send }) => send.topic));
  const written = new Set(producers.all().map(({ topic }) => topic));
  return activity.showsIds.values().some((shows) => !shows) || !written.isSubsetOf(new Set(topics));
}
