// The entry point of the supervisor process (dist/bin/supervisor.js). It runs one cluster for the
// process that forked it, its owner, and exits when the cluster has closed.
import type { BrokerAddress } from "../../harness/timeline/job.ts";
import { ignore } from "../../base/ignore.ts";
import { ClusterError, errorBodyOf } from "../../client/errors.ts";
import type {
  OwnerMessage,
  SupervisorMessage,
  TargetCall,
} from "../../harness/control/api/messages.ts";
import { invoke, type OperationName, parseInput } from "../../harness/control/api/operations.ts";
import { parseSpec } from "../../harness/control/api/schemas.ts";
import { ClusterLifecycle } from "../../harness/targets/supervisor/lifecycle.ts";
import type { Supervisor } from "../../harness/targets/supervisor/supervisor.ts";
import type { Target, TargetSession } from "../../harness/faults/target.ts";

let lifecycle: ClusterLifecycle | null = null;
let supervisor: Supervisor | null = null;
const sessions = new Map<number, TargetSession>();
let isDetached = false;
let isExiting = false;
/** Resolves when all messages so far have been written to the channel. */
let lastSend: Promise<unknown> = Promise.resolve();

// The owner may close its end of the pipe at any time.
process.stderr.on("error", ignore);
for (const signal of ["SIGTERM", "SIGINT", "SIGHUP"]) process.on(signal, () => void exit());
process.on("disconnect", () => {
  if (!isDetached) void exit();
});
// The owner is our own client. The values that come from its user are validated below.
process.on("message", (message) => void respond(message as OwnerMessage));
// The owner may have exited while this module was loading.
if (!process.connected) process.exit(0);

async function respond(message: OwnerMessage): Promise<void> {
  const { id } = message;
  try {
    send({ kind: "result", id, output: await handle(message) });
  } catch (error) {
    send({ kind: "error", id, error: errorBodyOf(error) });
    if (message.kind === "start") await exit();
  }
}

async function handle(message: OwnerMessage): Promise<unknown> {
  switch (message.kind) {
    case "start":
      lifecycle = new ClusterLifecycle({
        loadServer: async () => (await import("../../console/server/server.ts")).startClusterServer,
        onInfo: (info) => send({ kind: "info", info }),
        onProgress: (sentence) => send({ kind: "progress", sentence }),
        onLog: message.wantsLogs ? (entry) => send({ kind: "log", entry }) : null,
        // Let the caller of `close` receive its response first.
        onClosed: () => setImmediate(() => void exit()),
      });
      supervisor = await lifecycle.start(parseSpec(message.spec));
      return {};
    case "detach":
      isDetached = true;
      return {};
    case "call":
      return call(started(), message.name, message.input);
    case "audit-and-save":
      return started().audit(
        parseInput("audit", message.options),
        message.evidence,
        message.observations,
      );
    case "brokers":
      return brokersOf(started());
    case "start-offsets":
      return (await started().external?.startOffsets(message)) ?? [];
    case "target":
      return callTarget(started().target, message.call, message.id);
  }
}

function brokersOf({ nodes, external }: Supervisor): BrokerAddress[] {
  return nodes.flatMap(({ id, isBroker, endpoint, address }) =>
    isBroker ? { nodeId: id, ...address, security: external?.connection ?? endpoint.security } : [],
  );
}

function started(): Supervisor {
  if (supervisor !== null) return supervisor;
  throw new ClusterError("INVALID_STATE", "The cluster is starting");
}

/** Only the owner can open a session. A client of the control API might exit, and leave requests held for good. */
async function callTarget(target: Target, request: TargetCall, id: number): Promise<unknown> {
  if (request.method === "open") {
    sessions.set(id, await target.open(request.options));
    return id;
  }
  if (request.method === "expireClients") return target.expireClients(request.expiry);
  if (request.method !== "session") return target[request.method]();
  const session = sessions.get(request.sessionId);
  if (session === undefined) {
    throw new ClusterError(
      "INVALID_STATE",
      "The scenario has ended. Await each of its steps before play() returns.",
    );
  }
  if (request.name === "close") sessions.delete(request.sessionId);
  return Reflect.apply(session[request.name], session, request.args);
}

/** Calls an operation. Only the owner may name a program to run, so the schemas do not know that option. */
function call(operations: Supervisor, name: OperationName, input: unknown): Promise<unknown> {
  if (name !== "start" && name !== "restart") return invoke(operations, name, input);
  const { program, ...rest }: { readonly program?: unknown } = new Object(input);
  if (program === undefined || typeof program === "string") {
    return operations[name]({ ...parseInput(name, rest), program });
  }
  throw new ClusterError("INVALID_ARGUMENT", `${name}: program: expected a path`);
}

function send(message: SupervisorMessage): void {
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
