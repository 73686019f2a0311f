import { actsAs } from "../../../intercept/faults/rules.ts";
import type { RequestEvent, RunEvent } from "../../../timeline/run-events.ts";
import type { Evidence } from "../evidence/evidence.ts";
import { type MessageKind, messagesIn } from "../processes/messages.ts";
import { TIMES } from "../common/times.ts";
import type { RunEvidence } from "../findings/check.ts";
import type { Findings } from "../findings/findings.ts";
import { generalFix } from "../findings/fix.ts";

/** The kinds of log message that can explain an exit. Routine client errors count, because a fatal one may look the same. */
const ERROR_KINDS: ReadonlySet<MessageKind> = new Set([
  "error",
  "client-error",
  "client-noise",
] as const);
const EVICTION_ERRORS: ReadonlySet<string> = new Set(["UNKNOWN_MEMBER_ID", "FENCED_MEMBER_EPOCH"]);

/** An exit or an eviction that no fault has caused. */
interface Interruption {
  readonly code: "exit-under-backlog" | "eviction-under-backlog";
  readonly process: string;
  readonly timeMs: number;
  /** Whether it is an exit with code 0. */
  readonly isClean: boolean;
}

/** Reports each time that a process exited, or was evicted from its consumer group, under the load of the scenario `backlog`. */
export function findOverloaded(evidence: Evidence, _run: RunEvidence, findings: Findings): void {
  const interruptions = new Interruptions();
  for (const event of evidence.source.runEvents()) interruptions.read(event);
  for (const each of interruptions.underBacklog) {
    const { code, process, timeMs, isClean } = each;
    // Exit code 0 counts only after a logged error. Some workers exit on purpose after some jobs, but some crashed clients
    // exit with 0 too.
    if (isClean && !hasPrintedError(evidence, each)) continue;
    const tally = findings.tally({
      kind: "overloaded",
      severity: "warning",
      isEndToEnd: true,
      log: null,
      clientId: null,
      group: null,
      explanation: { fault: null, cause: { code, process }, fix: generalFix() },
    });
    tally.addOne(null, null, timeMs);
  }
}

function hasPrintedError({ source }: Evidence, { process, timeMs }: Interruption): boolean {
  const fromMs = timeMs - TIMES.complaintMs;
  const toMs = timeMs + TIMES.recordingLagMs;
  for (const message of messagesIn(source.runEvents())) {
    const isNear = fromMs <= message.timeMs && message.timeMs <= toMs;
    if (isNear && message.process === process && ERROR_KINDS.has(message.kind)) return true;
  }
  return false;
}

/** The membership of a process since its last start. */
interface Member {
  joinedMs: number;
  pollIntervalMs: number;
  evictedMs: number | null;
}

/**
 * Collects the exits and evictions from the start of a `backlog` step until the next step. It ignores a `backlog` step that
 * is played together with others.
 */
class Interruptions {
  readonly underBacklog: Interruption[] = [];
  readonly #members = new Map<string, Member>();
  #sinceMs = Infinity;

  read(event: RunEvent): void {
    const { timeMs } = event;
    if (event.kind === "step-begin")
      this.#sinceMs = event.names.join() === "backlog" ? timeMs : Infinity;
    else if (event.kind === "phase" && event.phase === "stopping") this.#sinceMs = Infinity;
    else if (event.kind === "process-start") this.#members.delete(event.process);
    else if (event.kind === "process-exit" && event.ownCode !== undefined)
      this.#add("exit-under-backlog", event.process, timeMs, event.ownCode === 0);
    else if (event.kind === "request") this.#readRequest(event);
  }

  /** A shutdown ends a membership too, so an eviction counts only when the same process has joined again. */
  #readRequest({ process, request }: RequestEvent): void {
    const { api, errors, sender, timestampMs } = request;
    const member = this.#members.getOrInsertComputed(process, () => ({
      joinedMs: Infinity,
      pollIntervalMs: Infinity,
      evictedMs: null,
    }));
    member.pollIntervalMs = sender.pollIntervalMs ?? member.pollIntervalMs;
    if (endsMembership(request, member)) member.evictedMs ??= timestampMs;
    const isOfMember = api === "SyncGroup" || actsAs(request, "ConsumerGroupHeartbeat");
    if (errors?.length !== 0 || !isOfMember) return;
    if (member.evictedMs !== null) this.#add("eviction-under-backlog", process, member.evictedMs);
    member.joinedMs = timestampMs;
    member.evictedMs = null;
  }

  #add(code: Interruption["code"], process: string, timeMs: number, isClean = false): void {
    if (timeMs >= this.#sinceMs) this.underBacklog.push({ code, process, timeMs, isClean });
  }
}

/** Whether a request shows an eviction: the coordinator has fenced the member, or it leaves after max.poll.interval.ms. */
function endsMembership(
  { api, errors, timestampMs }: RequestEvent["request"],
  { joinedMs, pollIntervalMs }: Member,
): boolean {
  if (api === "LeaveGroup") return timestampMs >= joinedMs + pollIntervalMs;
  return timestampMs > joinedMs && (errors ?? []).some((error) => EVICTION_ERRORS.has(error));
}
