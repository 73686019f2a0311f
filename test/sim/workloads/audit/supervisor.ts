import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ClusterWriter } from "../../../../src/timeline/cluster-writer.ts";
import { TimelineFiles } from "../../../../src/timeline/files.ts";
import { LogCopy } from "../../../../src/timeline/log-copy.ts";
import { sourceOf } from "../../../../src/timeline/open.ts";
import { TimelineReader } from "../../../../src/timeline/reader.ts";
import type { AuditSource, FinalLog, RecordedFault } from "../../../../src/timeline/source.ts";
import { ignore } from "../../../../src/base/ignore.ts";
import { SILENT_LOGGER } from "../../../../src/base/logger.ts";
import { SUPERVISOR_CLIENT_ID } from "../../../../src/intercept/call.ts";
import type { RequestFaultHost, RequestRule } from "../../../../src/intercept/faults/rules.ts";
import { LedgerWriter } from "../../../../src/intercept/ledger/files.ts";
import type { RequestLogEntry } from "../../../../src/intercept/supervised/request-log.ts";
import type { LedgerHost } from "../../../../src/intercept/ledger/host.ts";
import type { FaultKind } from "../../../../src/faults/model/faults.ts";
import type { Profile } from "../../../../src/server/config/profiles.ts";
import type { ClusterNode } from "../../../../src/sim/cluster/node.ts";
import type { ClusterWorld } from "../../../../src/sim/cluster/world.ts";
import type { StoredLog } from "./stored-log.ts";

/** A request fault that is in force. */
interface ActiveRule {
  readonly rule: RequestRule;
  /** The node of each hit. */
  readonly nodeIds: number[];
  readonly times: number;
  /** Null before its first hit. */
  faultNumber: number | null;
}

/** The least time between two readings of the timeline's clock. */
const TICK_MS = 1e-6;

/**
 * The part of a test cluster's supervisor that an audit needs: the timeline and the request faults. The timeline is
 * in real files, as no simulated disk or fault may touch it.
 */
export class SimSupervisor {
  /** Called when a `kill` or `power-off` request fault hits a node. It must end the process. */
  onCrash: (node: ClusterNode, kind: "kill" | "power-off") => void = ignore;
  /** Called when a request arrives, and again with the `errors` of its response. */
  onRequest: (request: RequestLogEntry) => void = ignore;
  readonly directory = mkdtempSync(join(tmpdir(), "holdfast-sim-"));
  readonly #world: ClusterWorld;
  readonly #timeline = new ClusterWriter(new TimelineFiles(this.directory, 0), () => this.nowMs());
  /** The ledgers of the running brokers, by node id. */
  readonly #ledgers = new Map<number, LedgerWriter>();
  #rules: ActiveRule[] = [];
  #nowMs = 0;

  /** Supervises the nodes that start from now on. */
  constructor(world: ClusterWorld, profile: Profile) {
    this.#world = world;
    this.#timeline.open({
      target: { kind: "holdfast", name: "Holdfast" },
      profile,
    });
    for (const { id } of world.nodes) this.#timeline.append({ kind: "node-add", nodeId: id });
    world.observer = {
      interceptionOf: (node) => ({
        requestFaults: this.#requestFaultsOf(node),
        ledger: this.#ledgerOf(node),
      }),
      onExit: ({ id }) => {
        const ledger = this.#ledgers.get(id);
        if (ledger === undefined) return;
        this.#ledgers.delete(id);
        // A simulated process still runs its pending microtasks after it has been killed.
        ledger.close();
        this.#timeline.append({ kind: "broker-exit", processId: ledger.processId });
      },
    };
  }

  /** Oldest first. */
  get faults(): readonly RecordedFault[] {
    return this.#timeline.state.faults;
  }

  /** Removes the files. */
  close(): void {
    for (const writer of [this.#timeline, ...this.#ledgers.values()]) writer.close();
    rmSync(this.directory, { recursive: true });
  }

  /** The time on the clock of the timeline. Unlike virtual time, it advances within an event. */
  nowMs(): number {
    this.#nowMs = Math.max(this.#nowMs + TICK_MS, this.#world.clock.nowMs);
    return this.#nowMs;
  }

  /** Records the beginning of a fault, and returns its number for `end`. */
  begin(kind: FaultKind, nodes: readonly ClusterNode[], detail = "", id: number | null = null) {
    const nodeIds = nodes.map((node) => node.id);
    const description = `${kind} [${nodeIds.join()}] ${detail}`.trim();
    this.#world.result.logEvent(description);
    const times = { startMs: this.nowMs(), endMs: null };
    const fault = { id, kind, description, scenario: null, nodeIds, ...times };
    const faultNumber = this.faults.length;
    this.#timeline.append({ kind: "fault-begin", faultNumber, fault });
    return faultNumber;
  }

  end(faultNumber: number): void {
    this.#timeline.append({ kind: "fault-end", faultNumber });
  }

  addRequestFault(rule: RequestRule, times: number): void {
    this.#rules.push({ rule, times, nodeIds: [], faultNumber: null });
  }

  clearRequestFaults(): void {
    for (const { faultNumber } of this.#rules) if (faultNumber !== null) this.end(faultNumber);
    this.#rules = [];
  }

  /** Opens the timeline for an audit that begins at `endMs`, and copies the logs now. Without logs, it is cut short. */
  source(logs: readonly StoredLog[] | null, endMs = this.nowMs()): AuditSource {
    const copies = logs && { logs: logs.map((log) => this.#copy(log)), problems: [] };
    return sourceOf(new TimelineReader({ directory: this.directory, endMs }), copies);
  }

  #copy({ partition, topicId, bytes, logStartOffset, endOffset }: StoredLog): FinalLog {
    const copy = new LogCopy(join(this.directory, partition.key));
    copy.append(bytes, endOffset);
    const { topic, partitionIndex } = partition;
    return copy.finish({ topic, topicId, partition: partitionIndex, logStartOffset, endOffset });
  }

  #ledgerOf({ id: nodeId }: ClusterNode): LedgerHost {
    const onFailure = (reason: string): void =>
      this.#world.result.report("crash", `Node ${nodeId} failed to write its ledger: ${reason}`);
    const options = this.#timeline.addProcess(nodeId, Infinity);
    const writer = new LedgerWriter(
      { logger: SILENT_LOGGER, onFailure, nowMs: () => this.nowMs() },
      options,
    );
    this.#ledgers.set(nodeId, writer);
    return writer;
  }

  #requestFaultsOf(node: ClusterNode): RequestFaultHost {
    const { process } = node;
    const rules = (): RequestRule[] => this.#rules.map(({ rule }) => rule);
    return {
      get rules() {
        return rules();
      },
      exemptClientId: SUPERVISOR_CLIENT_ID,
      heldApis: [],
      hold: () => Promise.resolve({ rule: null, onServed: ignore }),
      claim: (matching) => Promise.resolve(this.#claim(node, matching)),
      confirm: ignore,
      crash: ({ action }) => {
        if (node.process === process) this.onCrash(node, action === "kill" ? "kill" : "power-off");
      },
      log: (request) => {
        const entry = { timestampMs: this.nowMs(), ...request };
        this.onRequest({ ...entry, errors: null });
        return (errors) => this.onRequest({ ...entry, errors });
      },
    };
  }

  /** Counts a hit of the oldest matching rule. As in a test cluster, a fault starts with its first hit. */
  #claim(node: ClusterNode, matching: readonly RequestRule[]): RequestRule | null {
    const active = this.#rules.find(({ rule }) => matching.includes(rule));
    if (active === undefined) return null;
    const { rule, nodeIds } = active;
    const faultNumber = (active.faultNumber ??= this.begin(
      rule.action,
      [],
      JSON.stringify(rule),
      rule.id,
    ));
    if (!nodeIds.includes(node.id))
      this.#timeline.append({ kind: "fault-hit", faultNumber, nodeId: node.id });
    nodeIds.push(node.id);
    if (nodeIds.length === active.times) {
      this.end(faultNumber);
      this.#rules = this.#rules.filter((each) => each !== active);
    }
    return rule;
  }
}
