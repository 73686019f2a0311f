import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ledgerFileName } from "../../../harness/timeline/file-names.ts";
import { LogCopy } from "../../../harness/timeline/log-copy.ts";
import { type LedgerProcess, LedgerReader } from "../../../harness/timeline/reader.ts";
import type { AuditSource, FinalLog, LedgerFault } from "../../../harness/timeline/source.ts";
import { ignore } from "../../../base/ignore.ts";
import { SILENT_LOGGER } from "../../../base/logger.ts";
import { SUPERVISOR_CLIENT_ID } from "../../../intercept/call.ts";
import type { RequestFaultHost, RequestRule } from "../../../intercept/faults/rules.ts";
import { LedgerWriter } from "../../../intercept/ledger/files.ts";
import type { LedgerHost } from "../../../intercept/ledger/host.ts";
import type { FaultKind } from "../../../harness/faults/faults.ts";
import type { ClusterNode } from "../../cluster/node.ts";
import type { ClusterWorld } from "../../cluster/world.ts";
import type { StoredLog } from "./stored-log.ts";

type Mutable<T> = { -readonly [Key in keyof T]: T[Key] };

interface Process extends Mutable<Pick<LedgerProcess, "nodeId" | "processId" | "exitMs">> {
  readonly writer: LedgerWriter;
}

/** A request fault that is in force. */
interface ActiveRule {
  readonly rule: RequestRule;
  hitsLeft: number;
  fault: Mutable<LedgerFault> | null;
}

/** The least time between two readings of the ledger's clock. */
const TICK_MS = 1e-6;

/**
 * The part of a test cluster's supervisor that an audit needs: the brokers' ledgers, the request faults
 * and the fault history. The ledgers are real files, as no simulated disk or fault may touch them.
 */
export class SimSupervisor {
  /** Oldest first. */
  readonly faults: Mutable<LedgerFault>[] = [];
  /** Called when a `kill` or `power-off` request fault hits a node. It must end the process. */
  onCrash: (node: ClusterNode, kind: "kill" | "power-off") => void = ignore;
  readonly #world: ClusterWorld;
  readonly #directory: string;
  readonly #processes: Process[] = [];
  #rules: ActiveRule[] = [];
  #nowMs = 0;

  private constructor(world: ClusterWorld, directory: string) {
    this.#world = world;
    this.#directory = directory;
    world.observer = {
      interceptionOf: (node) => ({
        requestFaults: this.#requestFaultsOf(node),
        ledger: this.#ledgerOf(node),
      }),
      onExit: ({ id }) => {
        const process = this.#processes.findLast(({ nodeId }) => nodeId === id);
        if (process !== undefined) process.exitMs = this.nowMs();
      },
    };
  }

  /** Supervises the nodes that start from now on. */
  static open(world: ClusterWorld): SimSupervisor {
    return new SimSupervisor(world, mkdtempSync(join(tmpdir(), "holdfast-sim-")));
  }

  /** Removes the files. */
  close(): void {
    for (const { writer } of this.#processes) writer.close();
    rmSync(this.#directory, { recursive: true });
  }

  /** The time on the clock of the ledger. Unlike virtual time, it advances within an event. */
  nowMs(): number {
    this.#nowMs = Math.max(this.#nowMs + TICK_MS, this.#world.clock.nowMs);
    return this.#nowMs;
  }

  /** Adds a fault to the history. The caller sets its `endMs`. */
  begin(kind: FaultKind, nodes: readonly ClusterNode[], detail = ""): Mutable<LedgerFault> {
    const nodeIds = nodes.map(({ id }) => id);
    const description = `${kind} [${nodeIds.join()}] ${detail}`.trim();
    this.#world.result.logEvent(description);
    const times = { startMs: this.nowMs(), endMs: null };
    const fault = { id: null, kind, description, scenario: null, nodeIds, ...times };
    this.faults.push(fault);
    return fault;
  }

  addRequestFault(rule: RequestRule, times: number): void {
    this.#rules.push({ rule, hitsLeft: times, fault: null });
  }

  clearRequestFaults(): void {
    for (const { fault } of this.#rules) if (fault !== null) fault.endMs = this.nowMs();
    this.#rules = [];
  }

  /** Opens the evidence for an audit that begins at `endMs`, and copies the logs now. */
  source(
    profile: AuditSource["profile"],
    logs: readonly StoredLog[],
    endMs = this.nowMs(),
  ): AuditSource {
    const processes = this.#processes.map(({ writer, ...process }) => {
      return { mayBeTorn: false, failure: null, ...process, ...writer.sizes };
    });
    const ledger = new LedgerReader({ directory: this.#directory, endMs, processes });
    const { topics, partitionStates, offsetsTopic } = ledger.metadata();
    return {
      target: { kind: "holdfast", name: "Holdfast" },
      startMs: 0,
      endMs,
      profile,
      topics,
      partitionStates,
      offsetsTopic,
      nodeIds: this.#world.nodes.map(({ id }) => id),
      faults: this.faults.filter(({ startMs }) => startMs <= endMs),
      finalLogs: logs.map((log) => this.#copy(log)),
      get incomplete() {
        return ledger.problems;
      },
      get hasMissingEvents() {
        return ledger.problems.length > 0;
      },
      events: () => ledger.events(),
      runEvents: () => [],
    };
  }

  #copy({ partition, topicId, bytes, logStartOffset, endOffset }: StoredLog): FinalLog {
    const copy = new LogCopy(join(this.#directory, partition.key));
    copy.append(bytes, endOffset);
    const { topic, partitionIndex } = partition;
    return copy.finish({ topic, topicId, partition: partitionIndex, logStartOffset, endOffset });
  }

  #ledgerOf({ id: nodeId }: ClusterNode): LedgerHost {
    const id = { nodeId, processId: this.#processes.length + 1 };
    const onFailure = (reason: string): void =>
      this.#world.result.report("crash", `Node ${nodeId} failed to write its ledger: ${reason}`);
    const writer = new LedgerWriter(
      { logger: SILENT_LOGGER, onFailure },
      {
        processId: id.processId,
        clockOffsetMs: 0,
        eventsPath: join(this.#directory, ledgerFileName(id, "events")),
        metadataPath: join(this.#directory, ledgerFileName(id, "metadata")),
        maxEventBytes: Infinity,
      },
    );
    const process: Process = { writer, exitMs: null, ...id };
    this.#processes.push(process);
    // A simulated process still runs its pending microtasks after it has been killed.
    return {
      processId: id.processId,
      exemptClientId: SUPERVISOR_CLIENT_ID,
      nowMs: () => this.nowMs(),
      writeEvent: (event, payload) => {
        if (process.exitMs === null) writer.writeEvent(event, payload);
      },
      writeMetadata: (change) => {
        if (process.exitMs === null) writer.writeMetadata(change);
      },
      fail: (error) => writer.fail(error),
    };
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
      log: () => ignore,
    };
  }

  /** Counts a hit of the oldest matching rule. As in a test cluster, a fault starts with its first hit. */
  #claim(node: ClusterNode, matching: readonly RequestRule[]): RequestRule | null {
    const active = this.#rules.find(({ rule }) => matching.includes(rule));
    if (active === undefined) return null;
    const { rule } = active;
    active.fault ??= this.begin(rule.action, [], JSON.stringify(rule));
    active.fault.id = rule.id;
    active.fault.nodeIds = [...new Set([...active.fault.nodeIds, node.id])];
    active.hitsLeft -= 1;
    if (active.hitsLeft === 0) {
      active.fault.endMs = this.nowMs();
      this.#rules = this.#rules.filter((each) => each !== active);
    }
    return rule;
  }
}
