import { isDataEntry, type Entry } from "./indexed-history.ts";
import type { DataEntry, Observation, Version } from "./key-log.ts";
import type { OrderCase } from "./report.ts";

/** For each key, a process's last sent record whose offset is unambiguous. */
type LastSends = Map<string, Sent>;

interface Sent {
  readonly version: Version;
  readonly location: Observation;
  readonly entry: DataEntry;
}

/**
 * Checks that the records which one client sent to one partition are stored in the order in which
 * they were sent.
 */
export function* sendErrors(entries: readonly Entry[]): Generator<OrderCase> {
  const lastSendsByProcess = new Map<string, LastSends>();
  // A producer may have several requests in flight, so send order is the order of start times.
  const begun = [...entries].sort((a, b) => a.operation.startedMs - b.operation.startedMs);
  for (const entry of begun) {
    const { kind, process } = entry.operation;
    // A crashed client's requests may arrive after those of its successor.
    if (kind === "crash") lastSendsByProcess.delete(process);
    if (!isDataEntry(entry)) continue;
    const lastSends = lastSendsByProcess.get(process) ?? new Map<string, Sent>();
    lastSendsByProcess.set(process, lastSends);
    yield* onSends(entry, lastSends);
  }
}

function* onSends(entry: DataEntry, lastSends: LastSends): Generator<OrderCase> {
  for (const step of entry.steps) {
    // Skip a value that was sent more than once: any of the attempts may have stored it.
    if (step.kind !== "send" || step.version.writer !== entry) continue;
    const { version } = step;
    const { location } = version;
    if (location === null) continue;
    const sent: Sent = { version, location, entry };
    const last = lastSends.get(version.log.key);
    if (last !== undefined) yield* compare(last, sent);
    lastSends.set(version.log.key, sent);
  }
}

function* compare(from: Sent, to: Sent): Generator<OrderCase> {
  const isInside = from.entry === to.entry;
  const { log } = to.version;
  const offsets = { key: log.key, from: from.location.offset, to: to.location.offset };
  const last = to.entry.operation;
  const operations = isInside ? [last] : [from.entry.operation, last];
  if (offsets.to < offsets.from) {
    const type = isInside ? "int-nonmonotonic-send" : "nonmonotonic-send";
    const isTolerated = !from.version.isIdempotent || !to.version.isIdempotent;
    yield { type, isTolerated, ...offsets, skipped: [], operations };
  } else if (isInside) {
    const others = log.between(from.location, to.location);
    const skipped = others.flatMap(({ version: { writer, value } }) =>
      writer === to.entry ? [] : [value],
    );
    // Kafka does not isolate writes.
    if (skipped.length === 0) return;
    yield { type: "int-send-skip", isTolerated: true, ...offsets, skipped, operations };
  }
}
