import { must } from "../../base/assert.ts";
import { type Clock, delay } from "../../base/clock.ts";
import { ClusterError } from "../../client/errors.ts";
import type { SendRequest } from "../../client/send-request.ts";
import type { Supervisor } from "../../kit/targets/supervisor/supervisor.ts";
import type { ConnectionSecurity } from "../../client/socket.ts";
import { CONSOLE_CLIENT_ID, SUPERVISOR_CLIENT_ID } from "../../intercept/call.ts";
import type { PartitionSummary } from "../api/types.ts";
import type { Address } from "../../base/address.ts";
import { ClusterClient } from "../../client/cluster-client.ts";
import { CHANGE_TIMEOUT_MS } from "./kafka/topics.ts";
import { assess, type Assessment, type Witness } from "./monitor/assessment.ts";
import { Monitor } from "./monitor/monitor.ts";
import { ClusterReader } from "./monitor/reader.ts";
import type { Sample, SampledTopic } from "./monitor/sample.ts";

/** The cluster that a console shows. */
export interface Target {
  readonly bootstrapServers: readonly Address[];
  readonly security: ConnectionSecurity;
  /** Present for a test cluster. It knows the nodes' processes, their fsynced offsets and the faults. */
  readonly supervisor?: Witness & Pick<Supervisor, "currentInfo" | "faultHistory">;
}

const READ_TIMEOUT_MS = 5000;
/** How long `waitUntil` waits for the brokers to apply a change, and the pause between its samples. */
const MAX_SETTLE_MS = 5000;
const SETTLE_PAUSE_MS = 100;

/** The console's connections to a cluster, and its samples of it. */
export class Attachment {
  readonly clock: Clock;
  readonly target: Target;
  readonly monitor: Monitor;
  readonly reader: ClusterReader;
  readonly #clients: Readonly<Record<"read" | "change", ClusterClient>>;

  constructor(clock: Clock, target: Target) {
    const { bootstrapServers, security, supervisor } = target;
    this.clock = clock;
    this.target = target;
    const isPoweredOff = ({ port }: Address): boolean =>
      supervisor?.nodes.find(({ address }) => address.port === port)?.state === "powered-off";
    this.#clients = {
      // In a test cluster, reading must not use up a request fault or count as the application's in an audit.
      read: new ClusterClient({
        clock,
        clientId: supervisor === undefined ? CONSOLE_CLIENT_ID : SUPERVISOR_CLIENT_ID,
        security,
        timeoutMs: READ_TIMEOUT_MS,
        bootstrapServers,
        isPoweredOff,
        directAddresses: {
          get: (nodeId) => supervisor?.nodes.find(({ id }) => id === nodeId)?.address,
        },
      }),
      change: new ClusterClient({
        clock,
        clientId: CONSOLE_CLIENT_ID,
        security,
        timeoutMs: CHANGE_TIMEOUT_MS + READ_TIMEOUT_MS,
        isPoweredOff,
      }),
    };
    this.reader = new ClusterReader(clock, this.#clients.read, supervisor);
    this.monitor = new Monitor({
      clock,
      read: () => this.reader.read(),
      onIdle: () => Object.values(this.#clients).forEach((client) => client.disconnect()),
    });
  }

  /** Returns the function that sends requests to a broker, or null if the broker's address is unknown. */
  senderTo(nodeId: number | null, purpose: "read" | "change"): SendRequest | null {
    const address = nodeId === null ? undefined : this.#clients.read.addressOf(nodeId);
    return address === undefined ? null : this.#clients[purpose].senderTo(address);
  }

  /** Returns a broker that has just responded. Rejects with CLOSED if there is none. */
  async anyBroker(
    purpose: "read" | "change",
  ): Promise<{ readonly nodeId: number | null; readonly send: SendRequest }> {
    // The broker of the latest sample may have been killed since, and a change cannot be retried.
    await (purpose === "change" ? this.monitor.fresh() : this.monitor.latest());
    this.checkConnected();
    const { nodeId, address } = must(this.#clients.read.preferredBroker, "a broker has responded");
    return { nodeId, send: this.#clients[purpose].senderTo(address) };
  }

  /** Returns the latest sample, and which parts of it are current. */
  async assess(): Promise<Assessment> {
    const sample = await this.monitor.latest();
    return assess(sample, this.monitor.connection.problem === null, this.target.supervisor);
  }

  /** Throws CLOSED if the latest attempt reached no broker. */
  checkConnected(): void {
    const { problem } = this.monitor.connection;
    if (problem !== null) throw new ClusterError("CLOSED", problem);
  }

  /** Looks something up in the latest sample, or else in a fresh one. Rejects with NOT_FOUND, or with CLOSED if the sample may lack it. */
  async find<T>(
    what: string,
    lookUp: (sample: Sample) => T | undefined,
    hasAll: (sample: Sample) => boolean = () => true,
  ): Promise<T> {
    const known = lookUp(await this.monitor.latest());
    if (known !== undefined) return known;
    this.checkConnected();
    const found = lookUp(await this.monitor.fresh());
    if (found !== undefined) return found;
    this.checkConnected();
    const { sample, outage } = await this.assess();
    if (outage !== null || !hasAll(sample))
      throw new ClusterError("CLOSED", `${what} is unknown to the brokers that respond.`);
    throw new ClusterError("NOT_FOUND", `${what} does not exist.`);
  }

  findTopic(topic: string): Promise<SampledTopic> {
    return this.find(`Topic ${JSON.stringify(topic)}`, ({ topics }) => topics.get(topic));
  }

  findPartition(topic: string, partition: number): Promise<PartitionSummary> {
    return this.find(
      `Partition ${partition} of topic ${JSON.stringify(topic)}`,
      ({ topics }) => topics.get(topic)?.partitions[partition],
    );
  }

  /** Takes samples until one shows a change, or until that is unlikely to happen soon. */
  async waitUntil(isApplied: (sample: Sample) => boolean | Promise<boolean>): Promise<void> {
    const endMs = this.clock.nowMs() + MAX_SETTLE_MS;
    while (!(await isApplied(await this.monitor.fresh())) && this.clock.nowMs() < endMs) {
      await delay(this.clock, SETTLE_PAUSE_MS);
    }
  }

  close(): void {
    this.monitor.close();
    for (const client of Object.values(this.#clients)) client.close();
  }
}
