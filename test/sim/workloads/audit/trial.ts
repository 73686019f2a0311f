import type { Random } from "../../../../src/base/random.ts";
import { RunViews } from "../../../../src/audit/checks/trial/views.ts";
import { FEED_CLIENT_ID, type WaitGoal } from "../../../../src/timeline/run-events.ts";
import { TimelineWriter } from "../../../../src/timeline/writer.ts";
import { APIS } from "../../../../src/protocol/apis.ts";
import { buildBatch } from "../../../../src/protocol/records/batch-builder.ts";
import { partitionsOf, type TopicPartition } from "../../../../src/sim/clients/cluster-client.ts";
import { RetryingClient, unlessFailed } from "../../../../src/sim/clients/retrying-client.ts";
import { isInSync, isQuorumConverged, until } from "../../../../src/sim/cluster/convergence.ts";
import { TopicAdmin } from "../../../../src/sim/cluster/topic-admin.ts";
import type { ClusterWorld } from "../../../../src/sim/cluster/world.ts";
import { AuditFaults } from "./faults.ts";
import type { TrialPlan } from "./plan.ts";
import {
  APPLICATION,
  INPUT_TOPIC,
  RECOVERY_TIMEOUT_MS,
  SinkApplication,
} from "./sink-application.ts";
import { readStoredLog, type StoredLog } from "./stored-log.ts";
import type { SimSupervisor } from "./supervisor.ts";

const SINK = "file:invoices";
const FEED_INTERVAL_MS = 250;
const POLL_INTERVAL_MS = 200;
const BASELINE_MS = 2_000;
const STEP_MS = 1_500;
const STEP_COUNT = 2;

/** The knowledge of the feed and the application after a trial, and the final logs. */
export interface TrialTruth {
  /** The inputs that the brokers have acknowledged, and that the application has not written to its sink. */
  readonly absentIds: readonly string[];
  readonly hasStalled: boolean;
  readonly logs: readonly StoredLog[];
}

/**
 * Plays the part of `holdfast run` for an application with a sink: it feeds it, injects faults and records the run's
 * events. Like the real engine, it waits for as long as the liveness check says.
 */
export class SimTrial {
  /** Null until the trial has finished. */
  truth: TrialTruth | null = null;
  readonly #world: ClusterWorld;
  readonly #timeline: TimelineWriter;
  readonly #views = new RunViews();
  readonly #application: SinkApplication;
  readonly #faults: AuditFaults;
  readonly #partitions = partitionsOf([INPUT_TOPIC]);
  /** The numbers of the accepted inputs, by id. */
  readonly #inputs = new Map<string, number>();
  /** By partition, the offset after the last accepted input. */
  readonly #endOffsets = new Map<number, number>();
  /** The inputs that a read of the sink has found. */
  readonly #arrived = new Set<number>();
  #hasInputEnded = false;
  #isRunning = true;

  constructor(
    { world, supervisor }: { readonly world: ClusterWorld; readonly supervisor: SimSupervisor },
    plan: TrialPlan,
    random: Random,
  ) {
    this.#world = world;
    this.#timeline = new TimelineWriter(supervisor.directory, () => supervisor.nowMs());
    this.#timeline.follow(this.#views);
    this.#application = new SinkApplication(world.clientWorld(APPLICATION), plan.behavior);
    const consumers = [this.#application.consumer];
    this.#faults = new AuditFaults({ world, supervisor, random, consumers }, plan);
    supervisor.onRequest = (request) => {
      if (request.clientId === APPLICATION)
        this.#timeline.append({ kind: "request", process: APPLICATION, request });
    };
  }

  async run(): Promise<void> {
    const world = this.#world;
    const timeline = this.#timeline;
    for (const node of world.nodes) world.start(node);
    await until(world, isQuorumConverged, "the cluster to form");
    await new TopicAdmin(world, "admin").createAll();
    await until(world, isInSync, "the new topics to be in sync");
    this.#describe();
    timeline.append({ kind: "process-start", process: APPLICATION });
    const running = [this.#application.consumer.run(() => !this.#isRunning), this.#watch()];
    timeline.append({ kind: "phase", phase: "baseline" });
    const feeding = this.#partitions.map((partition) => this.#feed(partition));
    await world.sleep(BASELINE_MS);
    timeline.append({ kind: "phase", phase: "faults" });
    for (let step = 0; step < STEP_COUNT && this.#views.liveness.hasRecovered; step += 1)
      await this.#playStep();
    timeline.append({ kind: "phase", phase: "recovery" });
    this.#hasInputEnded = true;
    await Promise.all(feeding);
    await this.#wait({ goal: "end" });
    timeline.append({ kind: "phase", phase: "stopping" });
    this.#isRunning = false;
    await Promise.all(running);
    await this.#finish();
  }

  close(): void {
    this.#timeline.close();
  }

  #describe(): void {
    const topic = INPUT_TOPIC.name;
    this.#timeline.append({
      kind: "run-begin",
      isService: true,
      securityProtocol: "PLAINTEXT",
      containerAddress: null,
      startTimeoutMs: RECOVERY_TIMEOUT_MS,
      recoveryTimeoutMs: RECOVERY_TIMEOUT_MS,
      commandTimeoutMs: 0,
      dependencies: [],
    });
    this.#timeline.append({
      kind: "description",
      source: { name: `topic:${topic}`, topic, isFed: true, hasDriver: false },
      sinks: [{ name: SINK, topic: null, isAlternative: false }],
    });
  }

  async #playStep(): Promise<void> {
    const world = this.#world;
    const name = "faults";
    this.#timeline.append({ kind: "step-begin", names: [name] });
    await this.#faults.run(world.clock.nowMs + STEP_MS);
    await until(world, isInSync, "all replicas to be in sync");
    this.#application.onHit();
    this.#timeline.append({ kind: "step-end", name, steps: [{ id: name, name }], outcome: "hit" });
    await this.#wait({ goal: "recovery" });
  }

  async #wait(goal: WaitGoal): Promise<void> {
    const timeline = this.#timeline;
    this.#poll();
    timeline.append({ kind: "wait-begin", ...goal });
    while (this.#views.liveness.wait?.isOverAt(timeline.nowMs()) === false)
      await this.#world.sleep(POLL_INTERVAL_MS);
    timeline.append({ kind: "wait-end" });
  }

  async #feed(partition: TopicPartition): Promise<void> {
    const { topic: name, partitionIndex: index } = partition;
    const client = new RetryingClient(this.#world.clientWorld(`feed-${index}`), FEED_CLIENT_ID);
    for (let count = 0; !this.#hasInputEnded; count += 1) {
      const id = `input-${index}-${count}`;
      const record = { key: Buffer.from(id), value: Buffer.from(id) };
      const records = buildBatch({ records: [record], timestampMs: this.#world.clock.wallMs });
      const topicData = [{ name, partitionData: [{ index, records }] }];
      const sentMs = this.#timeline.nowMs();
      const sending = client.send({
        to: { kind: "leader", partition },
        api: APIS.produce,
        version: 9,
        body: { transactionalId: null, acks: -1, timeoutMs: 400, topicData },
        errorOf: ({ responses }) => responses[0]?.partitionResponses[0]?.errorCode,
        expectedErrors: [],
      });
      const offset = (await unlessFailed(sending))?.responses[0]?.partitionResponses[0]?.baseOffset;
      if (offset !== undefined) {
        this.#inputs.set(id, this.#inputs.size);
        this.#endOffsets.set(index, offset + 1);
        const latencyMs = this.#timeline.nowMs() - sentMs;
        this.#timeline.append({ kind: "input", id, partition: index, offset, latencyMs });
      }
      await this.#world.sleep(FEED_INTERVAL_MS);
    }
    await client.close();
  }

  async #watch(): Promise<void> {
    while (this.#isRunning) {
      this.#poll();
      await this.#world.sleep(POLL_INTERVAL_MS);
    }
  }

  /** Records the contents of the sink, and the lag of the group. */
  #poll(): void {
    const timeline = this.#timeline;
    const outputs = this.#outputs();
    const arrived = [...new Set(outputs)].filter((input) => !this.#arrived.has(input));
    for (const input of arrived) this.#arrived.add(input);
    const arrivalCount = outputs.length;
    timeline.append({ kind: "sink-read", sink: SINK, arrived, arrivalCount, error: null });
    const lag = { group: APPLICATION, startMs: timeline.nowMs(), pending: 0, committed: 0 };
    for (const { partition, lastCommit } of this.#application.consumer.consumptions) {
      const offset = lastCommit?.offset ?? 0;
      lag.committed += offset;
      lag.pending += Math.max(0, (this.#endOffsets.get(partition.partitionIndex) ?? 0) - offset);
    }
    timeline.append({ kind: "group-lag", offsets: [], ...lag });
  }

  /** Returns the input of each line of the sink. */
  #outputs(): number[] {
    return this.#application.sink.flatMap((id) => this.#inputs.get(id) ?? []);
  }

  async #finish(): Promise<void> {
    const world = this.#world;
    const timeline = this.#timeline;
    const { sink, hasStalled } = this.#application;
    timeline.append({ kind: "application-exit", status: "was stopped", code: 0, hasStarted: true });
    timeline.append({ kind: "phase", phase: "auditing" });
    const inputs = this.#outputs();
    const lists = { inputs, partitions: inputs.map(() => 0), offsets: [], digests: inputs };
    timeline.append({ kind: "sink-contents", sink: SINK, ...lists, gaps: [], error: null });
    await until(world, isInSync, "all replicas to be in sync");
    const logs = await Promise.all(this.#partitions.map((each) => readStoredLog(world, each)));
    const absentIds = [...this.#inputs.keys()].filter((id) => !sink.includes(id));
    this.truth = { absentIds, hasStalled, logs };
  }
}
