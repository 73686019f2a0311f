// The entry point of the supervisor process (dist/bin/supervisor.js). It runs one cluster for the
// process that forked it, its owner, and exits when the cluster has closed.
import { createBirpc } from "birpc";
import type { BrokerAddress } from "../../timeline/job.ts";
import { disableFastApiCalls } from "../../base/fast-api-calls.ts";
import { ignore } from "../../base/ignore.ts";
import { ClusterError, errorBodyOf } from "../../client/errors.ts";
import type {
  Arguments,
  RemoteObject,
  SupervisorCalls,
  SupervisorEvents,
} from "../../kit/control/api/ipc.ts";
import { invoke, parseInput } from "../../kit/control/api/operations.ts";
import { loadFastify } from "../../kit/control/server/http.ts";
import { parseSpec } from "../../kit/targets/supervisor/target-options.ts";
import { ClusterLifecycle } from "../../kit/targets/supervisor/operations/lifecycle.ts";
import { audit } from "../../kit/targets/supervisor/operations/audit-operations.ts";
import type { Supervisor } from "../../kit/targets/supervisor/supervisor.ts";

let lifecycle: ClusterLifecycle | null = null;
let supervisor: Supervisor | null = null;
/** The target and its open sessions, by the ids under which the owner knows them. */
const objects = new Map<number, object>();
let objectCount = 0;
let isDetached = false;
let isExiting = false;
/** Resolves when all messages so far have been written to the channel. */
let lastSend: Promise<unknown> = Promise.resolve();

disableFastApiCalls();
// The owner may close its end of the pipe at any time.
process.stderr.on("error", ignore);
for (const signal of ["SIGTERM", "SIGINT", "SIGHUP"]) process.on(signal, () => void exit());
process.on("disconnect", () => {
  if (!isDetached) void exit();
});

/** The owner is our own client, so only the values that come from its user are validated. */
const calls: SupervisorCalls = {
  async start(spec, { wantsLogs, evidence }) {
    lifecycle = new ClusterLifecycle({
      evidence,
      loadServer: async () => (await import("../../console/server/server.ts")).startClusterServer,
      onInfo: (info) => void owner.onInfo.asEvent(info),
      onProgress: (sentence) => void owner.onProgress.asEvent(sentence),
      onLog: wantsLogs ? (entry) => void owner.onLog.asEvent(entry) : null,
      // Let the caller of `close` receive its response first.
      onClosed: () => setImmediate(() => void exit()),
    });
    supervisor = await lifecycle.start(parseSpec(spec));
  },
  async detach() {
    // Only an HTTP request can end a detached cluster, and the installation may have been replaced by then.
    await loadFastify();
    isDetached = true;
  },
  callOperation: (name, input) => invoke(started().operations, name, input),
  target: () => Promise.resolve(expose(started().target)),
  openSession: async (options) => expose(await started().target.open(options)),
  async callMethod(id, name, ...args) {
    const object = objects.get(id);
    if (object === undefined) {
      throw new ClusterError(
        "INVALID_STATE",
        "The scenario has ended. Await each of its steps before play() returns.",
      );
    }
    if (name === "close") objects.delete(id);
    // The owner names one of the methods that `expose` has listed.
    const method = Reflect.get(object, name) as (...args: unknown[]) => Promise<unknown>;
    return await method.apply(object, args);
  },
  auditAndSave: (options) => audit(started(), parseInput("audit", options), { endsRun: true }),
  auditSoFar: (options, presumedMissing) =>
    audit(started(), { ...parseInput("audit", options), presumedMissing }),
  brokers: () => Promise.resolve(brokersOf(started())),
};

const owner = createBirpc<SupervisorEvents, SupervisorCalls>(calls, {
  post: send,
  on: (listener) => void process.on("message", listener),
  resolver: (_name, called) => async (args: Arguments) => {
    try {
      return await called(...Array.from(args));
    } catch (error) {
      // oxlint-disable-next-line typescript/only-throw-error -- JSON would drop the message of an Error.
      throw errorBodyOf(error);
    }
  },
});
// The owner may have exited while this module was loading.
if (!process.connected) process.exit(0);

function brokersOf({ nodes }: Supervisor): BrokerAddress[] {
  return nodes.flatMap(({ id, isBroker, endpoint, address }) =>
    isBroker ? { nodeId: id, ...address, security: endpoint.security } : [],
  );
}

function started(): Supervisor {
  if (supervisor !== null) return supervisor;
  throw new ClusterError("INVALID_STATE", "The cluster is starting");
}

/** Lets the owner call the methods of an object and of its class. */
function expose(object: object): RemoteObject {
  const id = ++objectCount;
  objects.set(id, object);
  const methods = [object, Reflect.getPrototypeOf(object)]
    .flatMap((each) => Object.getOwnPropertyNames(each))
    .filter((name) => !(name in Object.prototype));
  return { id, methods };
}

function send(message: unknown): void {
  // A send fails only if the owner has gone, which the "disconnect" event reports.
  if (process.connected) lastSend = new Promise((resolve) => process.send?.(message, resolve));
}

async function exit(): Promise<void> {
  if (isExiting) return;
  isExiting = true;
  await lifecycle?.close();
  await lastSend;
  process.exit(0);
}
