import { type FlushConfig, flushesSoonerThanKafka, flushLimitOf } from "../../base/flush-config.ts";
import type { CodedAssumption } from "../../audit/checks/results/types.ts";
import type { NodeLogEntry } from "../../kit/control/api/ipc.ts";
import type { ClusterInfo, ClusterSpec, NodeState } from "../../kit/control/api/types.ts";
import { SupervisorConnection } from "../../kit/control/client/supervisor-connection.ts";
import { describeAssumptions, KAFKA_PROFILE } from "../../audit/report/findings/assumptions.ts";
import { holdfastCommand } from "../../audit/report/text/command.ts";
import { profileDefaults } from "../../server/config/profiles.ts";
import { printDiagnostic, printResult, withProgress } from "../common/output.ts";
import { sections, table } from "../common/table.ts";
import { securityText } from "../common/security.ts";
import { removeUrlFile, writeUrlFile } from "./discovery.ts";
import { Prompt } from "./prompt.ts";

const STOP_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/** The process of `cluster up`: it owns the supervisor, and reports what happens to the nodes. */
export class ClusterOwner {
  readonly #isJson: boolean;
  readonly #supervisor: SupervisorConnection;
  readonly #prompt: Prompt;
  /** The nodes' warnings during startup. One about an ignored config may invalidate the user's test. */
  readonly #warnings = new Set<string>();
  readonly #states = new Map<number, NodeState>();
  /** Each node's most recent fatal log message, which explains its crash. */
  readonly #fatalMessages = new Map<number, string>();
  #phase: "starting" | "running" | "stopping" = "starting";

  constructor(isJson: boolean) {
    this.#isJson = isJson;
    this.#supervisor = new SupervisorConnection({
      onLog: (entry) => this.#onLog(entry),
      onProgress: printDiagnostic,
      onInfo: (info) => this.#onInfo(info),
    });
    this.#prompt = new Prompt(this.#supervisor, isJson);
    for (const signal of STOP_SIGNALS) process.on(signal, () => this.#stop());
  }

  /** Starts the cluster, and leaves it running after this process has exited. */
  async runDetached(spec: ClusterSpec): Promise<void> {
    await this.#start(spec);
    await this.#supervisor.request("detach");
    this.#printStarted(spec, `Stop the cluster with "${holdfastCommand()} cluster down".`);
  }

  /**
   * Starts the cluster, and runs the prompt. Resolves when the cluster has stopped.
   *
   * With `stopsWithStdin`, the cluster cannot outlive a parent that holds the other end of stdin:
   * the operating system closes that end even if the parent is killed.
   */
  async runInForeground(
    spec: ClusterSpec,
    { stopsWithStdin }: { readonly stopsWithStdin: boolean },
  ): Promise<void> {
    await this.#start(spec);
    this.#printStarted(
      spec,
      'Type a command such as "status", "kill 2" or "help". Ctrl-C stops the cluster.',
    );
    if (stopsWithStdin) process.stdin.once("end", () => this.#stop());
    void this.#prompt.run(() => this.#stop());
    await this.#supervisor.waitForExit();
    await this.#prompt.close();
    removeUrlFile(this.#supervisor.info);
    if (this.#supervisor.crash !== null) throw this.#supervisor.crash;
  }

  async #start(spec: ClusterSpec): Promise<void> {
    try {
      await withProgress("Starting the cluster", this.#supervisor.start(spec));
      writeUrlFile(this.#supervisor.info);
    } catch (error) {
      await this.#supervisor.terminate();
      throw error;
    }
    if (this.#phase === "starting") this.#phase = "running";
  }

  /** Shuts the nodes down cleanly. The supervisor kills those that take too long. */
  #stop(): void {
    if (this.#phase === "stopping") return;
    this.#phase = "stopping";
    void this.#prompt.close();
    printDiagnostic("Stopping the cluster");
    void this.#supervisor.terminate();
  }

  #printStarted(spec: ClusterSpec, hint: string): void {
    const { info } = this.#supervisor;
    const bootstrapServers = info.nodes.flatMap((node) => node.advertisedAddress ?? []).join(",");
    const warnings = [...this.#warnings];
    const rows = info.nodes.map(({ id, advertisedAddress, adminUrl }) => [
      id,
      advertisedAddress ?? "-",
      ...(adminUrl === "" ? ["-", "-"] : [`${adminUrl}/readyz`, `${adminUrl}/metrics`]),
    ]);
    const text = sections(
      table(["NODE", "ADDRESS", "HEALTH", "METRICS"], rows),
      warnings.map((warning) => `warning: ${warning}`).join("\n"),
      [
        `Bootstrap servers: ${bootstrapServers}`,
        `Schema registry:   ${info.schemaRegistryUrl}`,
        `Console:           ${info.controlUrl}/`,
        `Control API:       ${info.controlUrl}`,
        `Profile:           ${info.profile}`,
        ...(info.security.protocol === "PLAINTEXT"
          ? []
          : [
              `Security:          ${securityText(info.security)}`,
              `Client config:     ${holdfastCommand()} cluster client-config java|librdkafka|env`,
            ]),
        `Data and logs:     ${info.dataDir}`,
      ].join("\n"),
      describeAssumptions(
        assumptionsOf({ ...spec, profile: info.profile }, info.nodes.length),
        KAFKA_PROFILE.flag,
      ).join("\n"),
      `The cluster is ready. ${hint}`,
    );
    const json = { event: "ready", bootstrapServers, ...info, warnings };
    printResult({ json, text }, this.#isJson);
  }

  #onLog({ node, level, message, fields }: NodeLogEntry): void {
    if (level === "fatal") {
      const cause: unknown = Reflect.get(new Object(fields["error"]), "message");
      this.#fatalMessages.set(node, typeof cause === "string" ? `${message}: ${cause}` : message);
    }
    const isWarning = level === "warn" || level === "error";
    if (isWarning && this.#phase === "starting") this.#warnings.add(message);
  }

  #onInfo({ nodes }: ClusterInfo): void {
    for (const { id, state } of nodes) {
      if (this.#states.get(id) === state) continue;
      this.#states.set(id, state);
      if (state === "starting") this.#fatalMessages.delete(id);
      // A command at the prompt prints its own result, but a crash is never its result.
      const isNews = state === "crashed" || !this.#prompt.isBusy;
      if (this.#phase === "running" && isNews) this.#printState(id, state);
    }
  }

  #printState(node: number, state: NodeState): void {
    const crashReason = this.#fatalMessages.get(node) ?? `Run "logs ${node}" to see why.`;
    const reason = state === "crashed" ? crashReason : null;
    const text = `node ${node}: ${state}${reason === null ? "" : `: ${reason}`}`;
    const json = { event: "state", node, state, reason };
    this.#prompt.interject(() => printResult({ json, text }, this.#isJson));
  }
}

/** Returns what a new cluster assumes for a topic without configs. */
export function assumptionsOf(
  { profile, config = {} }: ClusterSpec,
  brokerCount: number,
): CodedAssumption[] {
  if (profile !== "durable") return [];
  const codes: CodedAssumption["code"][] = [];
  const defaults = profileDefaults("durable", Object.keys(config));
  if (brokerCount >= 3 && defaults.has("min.insync.replicas")) codes.push("min-isr");
  if (defaults.has("log.flush.interval.messages")) codes.push("fsync");
  else if (flushesSoonerThanKafka(flushConfigOf(config))) codes.push("flush-interval");
  if (brokerCount > 1) codes.push("failover");
  return codes.map((code) => ({ code, topics: [] }));
}

function flushConfigOf(config: NonNullable<ClusterSpec["config"]>): FlushConfig {
  const limitOf = (key: string) => flushLimitOf(config[key]?.toString());
  return {
    flushMessages: limitOf("log.flush.interval.messages"),
    flushMs: limitOf("log.flush.interval.ms"),
    flushScheduler: {
      intervalMs: limitOf("log.flush.scheduler.interval.ms"),
      isRequired: config["holdfast.failure.handling"] === "kafka",
    },
  };
}
