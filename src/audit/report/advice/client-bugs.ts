// Matches findings with reported bugs. A match changes the cause and the advice, never the verdict.
import type { RequestLogEntry } from "../../../intercept/supervised/request-log.ts";
import { stallsOf } from "../../checks/results/cause.ts";
import type { Evidence } from "../../checks/evidence/evidence.ts";
import type { CodedFinding } from "../../checks/findings/findings.ts";
import type { Stall } from "../../checks/results/liveness.ts";
import { UNKNOWN_PROCESS } from "../../checks/processes/process-traffic.ts";
import type { RunEvent } from "../../../timeline/run-events.ts";
import { CLIENT_BUGS, type ClientBug } from "./client-bug-table.ts";
import type { Report } from "../model/reporter.ts";

/** Returns the reported bug that the facts of a finding match, if any. */
export function clientBugOf(evidence: Evidence, finding: CodedFinding): ClientBug | undefined {
  const { clients } = evidence;
  for (const { clientId, requests } of suspectsOf(evidence, finding)) {
    // A consumer that has left its group does not hang: the application has closed it, or has stopped polling.
    if (requests.at(0)?.api === "LeaveGroup") continue;
    const bug = CLIENT_BUGS.find(
      (each) =>
        each.library === clients.libraryOf(clientId) &&
        (each.framework === undefined ||
          each.framework === evidence.activity.frameworks.of(clientId, each.library)) &&
        mayAffect(each, clients.versionOf(clientId)) &&
        each.matches(finding, requests, evidence),
    );
    if (bug !== undefined) return bug;
  }
  return undefined;
}

export function describeClientBug({
  library,
  framework,
  versions,
  source,
  symptom,
}: ClientBug): string {
  return `The requests match a reported bug of ${framework ?? library} (${versions}), which may be the cause: ${source}. ${symptom}`;
}

/** Returns a line for each bug of the application's clients that a run has avoided by leaving out its step. */
export function describeAvoidedBugs({
  run,
  exploration,
  coverage,
  clients = [],
}: Report): string[] {
  if (run === undefined || exploration !== undefined) return [];
  return CLIENT_BUGS.flatMap((bug) => {
    const { library, exposedBy, source } = bug;
    if (exposedBy === undefined || coverage?.hit.includes(exposedBy.step) === true) return [];
    const isAffected = clients.some(
      (each) =>
        each.library === library && each.role === exposedBy.role && mayAffect(bug, each.version),
    );
    return isAffected
      ? `Not played: ${exposedBy.step}, which stalls ${library} through a reported bug (${source}).`
      : [];
  });
}

function mayAffect({ since, fixedIn }: ClientBug, version: readonly number[] | undefined): boolean {
  if (version === undefined) return true;
  const [major = 0, minor = 0] = version;
  const isAtLeast = (other: readonly [number, number]): boolean =>
    (major - other[0] || minor - other[1]) >= 0;
  return (
    (since === undefined || isAtLeast(since)) && (fixedIn === undefined || !isAtLeast(fixedIn))
  );
}

/** Returns the client of a finding or, for a stall, each client that has its work, with its last requests. */
function suspectsOf({ source }: Evidence, { cause, clientId }: CodedFinding) {
  if (stallsOf(cause).length === 0) return clientId === null ? [] : [{ clientId, requests: [] }];
  return stallsOf(cause).flatMap((stall) =>
    [...lastRequestsOf(source.runEvents(), stall)]
      .filter(([process, requests]) => hasWorkOf(stall, process, requests))
      .flatMap(([, requests]) =>
        Array.from(
          Map.groupBy(requests, (each) => each.clientId ?? ""),
          ([id, own]) => ({ clientId: id, requests: own }),
        ),
      ),
  );
}

/** Any member of a group may be the one that holds it up. */
function hasWorkOf(stall: Stall, process: string, requests: readonly RequestLogEntry[]): boolean {
  if (process === stall.process) return true;
  return (
    process !== UNKNOWN_PROCESS &&
    requests.some(({ groups }) => groups.some((each) => each === stall.group))
  );
}

/** Returns, by running process, each client's last request of each API that can concern a stall, the most recent first. */
function lastRequestsOf(events: Iterable<RunEvent>, stall: Stall): Map<string, RequestLogEntry[]> {
  const processes = new Map<string, Map<string, RequestLogEntry>>();
  const sinceMs = new Map<string, number>();
  for (const event of events) {
    if (event.timeMs > stall.endMs) break;
    if (event.kind === "process-start" || event.kind === "process-exit") {
      processes.delete(event.process);
      sinceMs.set(event.process, event.timeMs);
    }
    if (event.kind !== "request" || !concerns(event.request, stall)) continue;
    const { request, process } = event;
    const last = processes.getOrInsertComputed(process, () => new Map<string, RequestLogEntry>());
    const key = `${request.api} ${request.clientId}`;
    // The logs of the nodes are read one after another, so a request may be older than the last one, or than its process.
    if (request.timestampMs >= (last.get(key)?.timestampMs ?? sinceMs.get(process) ?? 0))
      last.set(key, request);
  }
  return new Map(
    Array.from(processes, ([process, last]) => [
      process,
      [...last.values()].sort((a, b) => b.timestampMs - a.timestampMs),
    ]),
  );
}

function concerns(
  { clientId, groups }: RequestLogEntry,
  { pending, group, lastRequest }: Stall,
): boolean {
  if (pending === "write") return clientId === lastRequest?.clientId;
  return group === null || groups.length === 0 || groups.includes(group);
}
