import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { must } from "../../src/base/assert.ts";
import { NodeProcess } from "../../src/kit/targets/holdfast/process.ts";
import type { Config } from "../../src/index.ts";
import { killProcessesIn, registerProcess } from "./child-processes.ts";

export interface BrokerOptions {
  readonly dataDirectory: string;
  /** Path of a properties file. The other options override it. */
  readonly file?: string;
  readonly overrides?: Config;
}

/**
 * A plain `bin/broker`, by default a single node on a free port. It is for tests of the program
 * itself: its signals, defaults, fault files, and configs that `startCluster` does not accept. The
 * process is killed, at the latest, when its temporary folder is removed.
 */
export class BrokerProcess extends NodeProcess {
  /** Spawns a broker without waiting for it to listen. */
  constructor({ dataDirectory, file, overrides }: BrokerOptions) {
    super({
      file,
      overrides: {
        "node.id": 1,
        listeners: "PLAINTEXT://127.0.0.1:0",
        "log.dirs": dataDirectory,
        "offsets.topic.replication.factor": 1,
        "transaction.state.log.replication.factor": 1,
        "share.coordinator.state.topic.replication.factor": 1,
        "share.coordinator.state.topic.min.isr": 1,
        "group.initial.rebalance.delay.ms": 0,
        // The default port of the HTTP endpoint would clash between brokers that run in parallel.
        "holdfast.admin.address": "",
        ...overrides,
      },
    });
    registerProcess(this.child, dataDirectory);
  }

  override get pid(): number {
    return must(super.pid, "the process must have been spawned");
  }

  /** Starts a broker and resolves when it is listening. Rejects with its output if it exits first. */
  static async start(options: BrokerOptions): Promise<BrokerProcess> {
    const broker = new BrokerProcess(options);
    await broker.listening();
    return broker;
  }

  get bootstrap(): string {
    return `127.0.0.1:${this.port}`;
  }
}

/**
 * Runs `use` with a new temporary folder, then kills the processes registered for the folder and
 * deletes it.
 */
export async function withTemporaryFolder<T>(use: (folder: string) => Promise<T>): Promise<T> {
  const folder = await mkdtemp(join(tmpdir(), "holdfast-"));
  try {
    return await use(folder);
  } finally {
    await killProcessesIn(folder);
    // Retry, because the nodes of a killed `holdfast cluster up` keep writing until they notice.
    await rm(folder, { recursive: true, force: true, maxRetries: 10 });
  }
}
