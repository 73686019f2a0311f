import { ignore } from "../../../../base/ignore.ts";
import { ClusterError } from "../../../../client/errors.ts";
import type { NodeLogEntry } from "../../../control/api/ipc.ts";
import type { ClusterInfo, ClusterSpec } from "../../../control/api/types.ts";
import { tokenToRequire } from "../../../control/client/control-token.ts";
import type { HttpServer, ProtectedOptions } from "../../../control/server/http.ts";
import type { EvidenceDestination } from "../../../../timeline/files.ts";
import type { Backend, BackendContext } from "../../nodes/backend.ts";
import { DataDirectory } from "../../nodes/data-directory.ts";
import { openHoldfast } from "../../holdfast/node.ts";
import { LOOPBACK, PortReservations } from "../../nodes/ports.ts";
import { HANDLERS } from "./handlers.ts";
import { bootstrap } from "./node-operations.ts";
import { Supervisor } from "../supervisor.ts";
import { Watchdog } from "../../watchdog.ts";

/** The server of the control API and the console, and callbacks for the events of a cluster. */
export interface ClusterHost {
  /** Loads the HTTP server's code, and returns the function that starts it. */
  readonly loadServer: () => Promise<
    (supervisor: Supervisor, options: ProtectedOptions) => Promise<HttpServer>
  >;
  /** Set if a run saves the cluster's timeline. */
  readonly evidence?: EvidenceDestination | undefined;
  readonly onInfo: (info: ClusterInfo) => void;
  readonly onProgress: BackendContext["onProgress"];
  /** Receives every line that a node logs. If null, the lines are not parsed. */
  readonly onLog: ((entry: NodeLogEntry) => void) | null;
  /** The `close` operation has ended the nodes. Only the control API is still open. */
  readonly onClosed: () => void;
}

/** Acquires the resources of one cluster, and releases them whenever it closes, also during its start. */
export class ClusterLifecycle {
  readonly #host: ClusterHost;
  readonly #closed = new AbortController();
  #directory: DataDirectory | null = null;
  #ports: PortReservations | null = null;
  #watchdog: Watchdog | null = null;
  #backend: Backend | null = null;
  #supervisor: Supervisor | null = null;
  #control: HttpServer | null = null;
  #schemaRegistry: HttpServer | null = null;
  #hasStarted = false;
  #starting: Promise<unknown> = Promise.resolve();
  #releasing: Promise<void> | null = null;

  constructor(host: ClusterHost) {
    this.#host = host;
  }

  /** Starts the cluster, and resolves when it is healthy. Call it once, and `close` even if it rejects. */
  start(spec: ClusterSpec): Promise<Supervisor> {
    const starting = this.#start(spec);
    this.#starting = starting.catch(ignore);
    return starting;
  }

  /** Ends the nodes and the control API, and releases the ports and the directory. Idempotent. */
  async close(): Promise<void> {
    await this.#release();
    await this.#control?.close();
  }

  async #start(spec: ClusterSpec): Promise<Supervisor> {
    const { signal } = this.#closed;
    const { host = LOOPBACK } = spec;
    const directory = (this.#directory = await DataDirectory.open(spec.dataDir));
    this.#watchdog = new Watchdog(directory.isTemporary ? directory.path : null);
    const ports = (this.#ports = new PortReservations(host));
    const { onProgress } = this.#host;
    const backend = await openBackend({ directory, ports, host, signal, onProgress }, spec);
    this.#backend = backend;
    signal.throwIfAborted();
    const supervisor = new Supervisor(
      {
        signal,
        dataDir: directory.path,
        evidence: this.#host.evidence,
        onChange: () => this.#onChange(),
        onLine: ({ id }, parse) => this.#host.onLog?.({ node: id, ...parse() }),
        reservePort: async () => (await ports.reserve(undefined)).client,
        close: () => this.#release().finally(this.#host.onClosed),
      },
      backend,
      spec,
      HANDLERS,
    );
    this.#supervisor = supervisor;
    const deadline = supervisor.startDeadline(spec);
    await supervisor.launch(spec);
    // Load the HTTP server while the nodes are starting.
    const startServer = await this.#host.loadServer();
    const { startSchemaRegistry } = await import("../../schema-registry/server.ts");
    const options = { ...spec.control, token: tokenToRequire(spec.control?.token) };
    this.#schemaRegistry = await startSchemaRegistry(
      { ...options, port: spec.schemaRegistryPort },
      directory.schemasPath,
    );
    supervisor.schemaRegistryUrl = this.#schemaRegistry.url;
    await bootstrap(supervisor, spec, deadline);
    // Listen last, so that a client that finds the control API open finds the cluster ready.
    const control = (this.#control = await startServer(supervisor, options));
    supervisor.controlUrl = control.url;
    this.#hasStarted = true;
    this.#onChange();
    return supervisor;
  }

  #onChange(): void {
    if (this.#supervisor === null) return;
    this.#watchdog?.watch(this.#supervisor.nodes.flatMap(({ ownedPid }) => ownedPid ?? []));
    if (this.#hasStarted) this.#host.onInfo(this.#supervisor.currentInfo);
  }

  #release(): Promise<void> {
    this.#closed.abort(new ClusterError("CLOSED", "The cluster has been closed"));
    return (this.#releasing ??= this.#endNodes().then(() => this.#releaseResources()));
  }

  async #endNodes(): Promise<void> {
    // A clean shutdown is wasted on data that is about to be deleted.
    const isDataKept = this.#directory?.isTemporary === false;
    const nodes = this.#supervisor?.nodes ?? [];
    await Promise.all(nodes.map((node) => (isDataKept ? node.stop() : node.kill())));
    await Promise.all(nodes.map((node) => node.killFrozenProcess()));
    await this.#starting;
  }

  async #releaseResources(): Promise<void> {
    await this.#schemaRegistry?.close();
    await this.#backend?.close?.();
    this.#ports?.release();
    await (this.#hasStarted ? this.#directory?.close() : this.#directory?.discard());
    await this.#watchdog?.close();
  }
}

/** Opens the backend of the spec's target. That of Apache Kafka is loaded only when it is used. */
async function openBackend(context: BackendContext, spec: ClusterSpec): Promise<Backend> {
  if (spec.target !== "kafka") return openHoldfast(context, spec);
  return (await import("../../kafka/backend.ts")).openKafka(context, spec);
}
