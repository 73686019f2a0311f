import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { SILENT_LOGGER } from "../../../src/base/logger.ts";
import { ClusterWriter } from "../../../src/timeline/cluster-writer.ts";
import type { LedgerEvent } from "../../../src/intercept/ledger/events.ts";
import { TimelineFiles } from "../../../src/timeline/files.ts";
import { TimelineReader } from "../../../src/timeline/reader.ts";
import { endTimeline } from "../../../src/timeline/saved.ts";
import type { AuditSource } from "../../../src/timeline/source.ts";
import { TimelineWriter } from "../../../src/timeline/writer.ts";
import { LedgerWriter } from "../../../src/intercept/ledger/files.ts";
import type { MetadataChange } from "../../../src/intercept/ledger/metadata-changes.ts";

let timelineCount = 0;

export function emptyDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-timeline-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

/** Writes a scripted timeline with the real writers, as a cluster and its run would. `end` is their audit's part. */
export function record(source: AuditSource, directory = emptyDirectory()) {
  let nowMs = source.startMs;
  const files = new TimelineFiles(directory, ++timelineCount);
  const cluster = new ClusterWriter(files, () => nowMs);
  cluster.open({ target: source.target, profile: source.profile });
  for (const nodeId of source.nodeIds) {
    cluster.append({ kind: "node-add", nodeId });
    const options = cluster.addProcess(nodeId, Infinity);
    const ledger = new LedgerWriter({ logger: SILENT_LOGGER, onFailure: () => {} }, options);
    for (const change of metadataChangesOf(source)) ledger.writeMetadata(change);
    for (const event of source.events()) if (event.nodeId === nodeId) write(ledger, event);
    ledger.close();
  }
  for (const [faultNumber, fault] of source.faults.entries())
    cluster.append({ kind: "fault-begin", faultNumber, fault });
  const run = new TimelineWriter(directory, () => nowMs);
  for (const event of source.runEvents()) {
    nowMs = event.timeMs;
    run.append(event);
  }
  run.close();
  onTestFinished(() => cluster.close());
  function end(request: object = {}, maxBytes = Infinity): string | null {
    const timeline = new TimelineReader({ directory, endMs: source.endMs });
    const copies = { logs: source.finalLogs, problems: source.incomplete, topics: source.topics };
    const problem = endTimeline(timeline, { copies, request }, { directory, maxBytes });
    cluster.append({ kind: "timeline-end" });
    return problem;
  }
  return { directory, files, end };
}

function write(ledger: LedgerWriter, event: LedgerEvent): void {
  if (event.kind !== "produce") {
    ledger.writeEvent(event);
    return;
  }
  const partitions = event.partitions.map(({ batch, ...ref }) => ({
    sizeBytes: batch.length,
    ...ref,
  }));
  const batches = event.partitions.map(({ batch }) => batch);
  ledger.writeEvent({ ...event, partitions }, batches);
}

function metadataChangesOf({ topics, partitionStates }: AuditSource): MetadataChange[] {
  return partitionStates.map(({ timeMs, topic: name, topicId, isUnclean, ...state }, offset) => {
    const { timeMs: _, ...config } = topics.find((each) => each.topicId === topicId)!.configs[0]!;
    const partitions = [{ ...state, partitionEpoch: offset, isRecovering: isUnclean }];
    const changed = [{ topicId, name, config, partitions }];
    return { timeMs, offset, isFull: false, topics: changed, deletedTopicIds: [] };
  });
}
