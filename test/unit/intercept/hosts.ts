import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Address } from "../../../src/base/address.ts";
import { SILENT_LOGGER } from "../../../src/base/logger.ts";
import { SUPERVISOR_CLIENT_ID } from "../../../src/intercept/call.ts";
import type {
  RequestFaultHost,
  RequestRecord,
  RequestRule,
} from "../../../src/intercept/faults/rules.ts";
import type { LedgerHost, StoredEvent } from "../../../src/intercept/ledger/host.ts";
import type { MetadataChange } from "../../../src/intercept/ledger/metadata-changes.ts";
import { KafkaProxy } from "../../../src/kit/wire/kafka/proxy.ts";
import type { InterceptorHost, ProxyOptions } from "../../../src/kit/wire/kafka/types.ts";
import { createBroker } from "../../../src/server/broker.ts";
import { resolveConfigWithoutFile } from "../../../src/server/config/config.ts";
import { nodePorts } from "../../../src/server/process/node-ports.ts";

// The two programs that host the interceptor, in this process.

export type NewRule = RequestRule extends infer Rule
  ? Rule extends unknown
    ? Omit<Rule, "id">
    : never
  : never;

/** Request faults that each hit one request. */
export class TestFaults implements RequestFaultHost {
  readonly exemptClientId = SUPERVISOR_CLIENT_ID;
  rules: RequestRule[] = [];
  heldApis: string[] = [];
  readonly requests: (RequestRecord & { errors: readonly string[] | null })[] = [];
  readonly held: { request: RequestRecord; release: (rule: RequestRule | null) => void }[] = [];
  readonly confirmed: number[] = [];
  readonly crashed: number[] = [];
  #nextId = 1;

  /** Returns the fault's id. */
  inject(rule: NewRule): number {
    const id = this.#nextId++;
    this.rules.push({ id, ...rule });
    return id;
  }

  hold(request: RequestRecord): ReturnType<RequestFaultHost["hold"]> {
    return new Promise((resolve) => {
      this.held.push({ request, release: (rule) => resolve({ rule, onServed: () => undefined }) });
    });
  }

  claim([rule]: readonly RequestRule[]): Promise<RequestRule | null> {
    this.rules = this.rules.filter((each) => each !== rule);
    return Promise.resolve(rule ?? null);
  }

  confirm({ id }: RequestRule): void {
    this.confirmed.push(id);
  }

  crash({ id }: RequestRule): void {
    this.crashed.push(id);
  }

  log(request: RequestRecord): (errors: readonly string[]) => void {
    const index = this.requests.push({ ...request, errors: null }) - 1;
    return (errors) => (this.requests[index]!.errors = errors);
  }
}

type EventOf<Kind> = Extract<StoredEvent, { kind: Kind }>;

/** A ledger in memory. */
export class TestLedger implements LedgerHost {
  readonly processId = 1;
  readonly exemptClientId = SUPERVISOR_CLIENT_ID;
  readonly events: StoredEvent[] = [];
  readonly payloads = new Map<StoredEvent, Buffer>();
  readonly changes: MetadataChange[] = [];
  readonly failures: unknown[] = [];

  nowMs(): number {
    return performance.now();
  }

  writeEvent(event: StoredEvent, payload: readonly Buffer[] = []): void {
    this.events.push(event);
    this.payloads.set(event, Buffer.concat(payload));
  }

  writeMetadata(change: MetadataChange): void {
    this.changes.push(change);
  }

  fail(error: unknown): void {
    this.failures.push(error);
  }

  eventsOf<Kind extends StoredEvent["kind"]>(kind: Kind, topic?: string): EventOf<Kind>[] {
    return this.events
      .filter(
        (event) =>
          topic === undefined ||
          ("partitions" in event && event.partitions.some((each) => each.topic === topic)),
      )
      .filter((event): event is EventOf<Kind> => event.kind === kind);
  }

  /** The results of the Produce requests for a topic that have ended, in the order of their arrival. */
  resultsOf(topic: string): EventOf<"produce-result">[] {
    const results = this.eventsOf("produce-result");
    return this.eventsOf("produce", topic).flatMap(({ requestId }) =>
      results.filter((result) => result.requestId === requestId),
    );
  }
}

export function newInterceptorHost() {
  return { faults: new TestFaults(), ledger: new TestLedger() };
}

export interface Host {
  readonly address: Address;
  /** Resolves when the ledger has the metadata changes that the broker has applied. */
  refresh(): Promise<void>;
  close(): Promise<void>;
}

async function startBroker(interceptor: InterceptorHost | null): Promise<Host> {
  const directory = await mkdtemp(join(tmpdir(), "holdfast-"));
  const values = {
    listeners: "PLAINTEXT://127.0.0.1:0",
    "log.dirs": directory,
    "offsets.topic.num.partitions": 1,
    "transaction.state.log.num.partitions": 1,
    "group.initial.rebalance.delay.ms": 0,
  };
  const { config } = resolveConfigWithoutFile(
    Object.entries(values).map(([key, value]) => ({ key, value: String(value), where: "test" })),
  );
  const { ports } = await nodePorts(config, SILENT_LOGGER);
  const host = { requestFaults: interceptor?.faults, ledger: interceptor?.ledger };
  const broker = await createBroker(ports, config, host);
  await broker.start();
  return {
    address: { host: "127.0.0.1", port: broker.listeners[0]!.port },
    refresh: () => Promise.resolve(),
    close: () => broker.close().then(() => rm(directory, { recursive: true })),
  };
}

/** Starts a proxy that does not poll, so that a test sees only what the proxy learns in time by itself. */
export async function startProxy(
  upstream: Address,
  interceptor: InterceptorHost,
  options: Partial<ProxyOptions> = {},
) {
  const proxy = new KafkaProxy({
    host: "127.0.0.1",
    logger: SILENT_LOGGER,
    pollIntervalMs: Infinity,
    ...options,
  });
  const listener = proxy.addBroker({ nodeId: 1, ...upstream }, 0);
  await listener.open(interceptor);
  return { proxy, listener };
}

export const HOSTS: Record<"broker" | "proxy", (host: InterceptorHost) => Promise<Host>> = {
  broker: startBroker,
  async proxy(interceptor) {
    const broker = await startBroker(null);
    const { proxy, listener } = await startProxy(broker.address, interceptor);
    return {
      address: listener.address,
      refresh: () => proxy.refresh(),
      close: () => proxy.close().then(() => broker.close()),
    };
  },
};
