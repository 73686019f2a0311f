import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { chmod, mkdtemp, readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import type { DependencyDescription, Obstacle } from "../../../timeline/run-events.ts";
import { type Address, addressText, parseAddress } from "../../../base/address.ts";
import { must } from "../../../base/assert.ts";
import { ClusterError, messageOf } from "../../../client/errors.ts";
import { parse } from "../../../client/validate.ts";
import { DEFAULT_NODE_COUNT } from "../../../kit/control/api/schemas.ts";
import type { ClusterSpec } from "../../../kit/control/api/types.ts";
import type { Cluster } from "../../../kit/control/client/cluster.ts";
import { checkPortIsFree, LOOPBACK } from "../../../kit/targets/nodes/ports.ts";
import type { Situation } from "../../../faults/model/types.ts";
import { advertiseOn } from "../../../kit/wire/kafka/advertise.ts";
import { withAddress } from "../dependencies/dependencies.ts";
import type { SchemaRegistrySpec } from "../dependencies/schema-registry.ts";
import type { DependencySpec } from "../dependencies/spec.ts";
import {
  type ApplicationSpec,
  type Deployment,
  type Environment,
  instanceNameOf,
  type InstanceSpec,
  targetsOf,
} from "../processes/spec.ts";
import { configEntriesOf } from "./config-directory.ts";
import { ContainerExecution } from "./container.ts";
import { originalOf, withCopies } from "./copies.ts";
import { type Detours, openDetours } from "./detours.ts";
import { type ContainerInfo, docker, inspect, scheduleRemoval } from "./docker.ts";
import { Forwarder, type OnConnection } from "./forwarder.ts";
import { HostProcesses, publishedPortsOf, withLocalPorts } from "./host.ts";
import { fixedPortsOf, type Project, projectSchema, replicasOf, repositoryOf } from "./model.ts";
import { defaultGateway, KafkaNetwork } from "./network.ts";
import { type ComposePlan, planOf, withKafkaAt } from "./plan.ts";
import { Relay, type Upstreams } from "./relay.ts";
import { hasSchemaRegistry, isInstance } from "./roles.ts";
import {
  checkRegistryOf,
  hostPortsOf,
  serversOf,
  withDetour,
  withSchemaRegistryAt,
} from "./servers.ts";
import { Startup } from "./startup.ts";

const MAX_REPLICATION_FACTOR = 3;
const PORT_REMEDY = 'If your own stack has it, stop that with "docker compose stop".';

/** The part of a run's configuration that a Compose project reads and extends. */
interface StackConfig {
  readonly application: ApplicationSpec;
  readonly signal: AbortSignal;
  readonly spec: ClusterSpec;
  readonly situation: Situation;
  readonly dependencies: readonly DependencySpec[];
  readonly schemaRegistry: SchemaRegistrySpec;
  readonly startTimeoutMs: number;
}

interface Container {
  readonly id: string;
  readonly service: string;
  /** The name of the instance, such as "worker#2". */
  readonly name: string;
}

/** The containers of one run: a copy of the user's Compose project, connected to the run's cluster. */
export class ComposeStack implements Deployment {
  /** The containers of the application and its drivers, once they have been created. */
  #instances: readonly InstanceSpec[] = [];
  readonly #config: StackConfig;
  readonly #name: string;
  readonly #original: Project;
  readonly #plan: ComposePlan;
  readonly #relay: Relay = new Relay({
    processAt: (clientPort, serverPort) => this.#host.nameAt(clientPort, serverPort),
    containerAt: (host) => this.#nameAt(host),
  });
  readonly #host = new HostProcesses(this.#relay);
  readonly #closed = new AbortController();
  /** The ids of each service's containers. */
  readonly #ids = new Map<string, readonly string[]>();
  #containers: readonly Container[] = [];
  /** The path of the run's copy of the project. */
  #file = "";
  /** The contents of the project's `secrets`. */
  #secrets: readonly string[] = [];
  #detours: Detours | null = null;
  #forwarder: Forwarder | null = null;
  /** Aborts if the forwarder exits, which ends the run. */
  readonly #disconnected = new AbortController();
  /** The addresses at which the containers reach the brokers, by node id. */
  readonly #advertised = new Map<number, Address>();
  #network: KafkaNetwork | null = null;
  #startup: Startup | null = null;
  /** The services for which the processes have waited in vain. */
  #unready: readonly string[] = [];
  #cluster: Cluster | null = null;
  #remove: (() => Promise<boolean>) | null = null;
  /** The start of the services that depend on the application. */
  #lateStart: Promise<void> | null = null;
  /** The failures since the application was started. Each makes the run inconclusive. */
  readonly #failures: Obstacle[] = [];

  private constructor(config: StackConfig, name: string, original: Project, plan: ComposePlan) {
    this.#config = config;
    this.#name = name;
    this.#original = original;
    this.#plan = plan;
  }

  /** Reads the Compose files, and creates nothing. Rejects with INVALID_ARGUMENT if the project cannot be run. */
  static async load(config: StackConfig): Promise<ComposeStack> {
    const { application, signal } = config;
    const { processes, cwd = "." } = application;
    const env = variablesOfFiles(config);
    const { files, roles, instances } = must(
      application.compose,
      "the application has a Compose project",
    );
    const name = `holdfast-${randomBytes(6).toString("hex")}`;
    const original = await readProject(files, name, { env, cwd, signal });
    const replicationFactor = Math.min(MAX_REPLICATION_FACTOR, config.situation.brokerCount);
    const plan = planOf(original, {
      name,
      file: files.join(" with "),
      instances,
      processes: targetsOf(application).map((each) => each.name),
      replicationFactor,
      services: roles,
      configEntriesOf,
    });
    const clash = processes.find((each) => Object.hasOwn(plan.project.services, each.name));
    if (clash !== undefined) {
      const message = `A process and a service are both named ${clash.name}. Rename the process under "processes", or turn the service off.`;
      throw new ClusterError("INVALID_ARGUMENT", message);
    }
    checkRegistryOf(plan, config.schemaRegistry, processes);
    await explaining(
      docker(["version"], { signal }),
      (reason) => `Cannot reach the Docker engine (${reason}). Start Docker.`,
    );
    await checkPublishedPorts(plan.project);
    return new ComposeStack(config, name, original, plan);
  }

  get warnings(): readonly string[] {
    const { servers = [], unrelayed = [] } = this.#detours ?? {};
    const relayed = servers.map(({ service, ports }) => `${service} (port ${ports.join(", ")})`);
    return [
      ...this.#plan.warnings,
      ...(relayed.length > 0
        ? [
            `The application reaches ${relayed.join(", ")} through a relay. A connection to another port is refused: add that port to the service's "expose".`,
          ]
        : []),
      ...unrelayed.map(
        ({ service }) => `${service} gets no faults, because no relay can stand in for it.`,
      ),
      ...Array.from(
        this.#startup?.skipped ?? [],
        ([service, predicate]) =>
          `The optional service ${service} ${predicate}. The run goes on without it.`,
      ),
      ...this.#unready.map(
        (service) =>
          `The processes started without waiting any longer for ${service} to end. If it is a migration, raise --start-timeout. If it never ends, give it "restart: unless-stopped".`,
      ),
    ];
  }

  /** The services without a relay to which the application refers. */
  get unrelayed(): DependencyDescription[] {
    return (this.#detours?.unrelayed ?? [])
      .filter(({ isReferenced }) => isReferenced)
      .map(({ service: name, noRelay }) => ({ name, protocol: null, origin: "compose", noRelay }));
  }

  /** The variables of all services, their names and images, and the project's `secrets`, so that secret values can be kept out of the report. */
  get variables(): Environment {
    const variables = Object.values(this.#original.services)
      .flatMap(({ environment = {} }) => Object.entries(environment))
      .map(([name, value]) => [name, value?.replaceAll("$$", "$")] as const);
    const names = Object.entries(this.#original.services)
      .flatMap(([name, service]) => [name, ...repositoryOf(service).split("/")])
      .map((value) => ["name", value] as const);
    const secrets = this.#secrets.map((value) => ["secret", value] as const);
    return Object.fromEntries(
      [...variables, ...names, ...secrets].map(([name, value], index) => [
        `${index}.${name}`,
        value,
      ]),
    );
  }

  /** The names of the application's services and processes, without drivers. */
  get programs(): string[] {
    const services = [...this.#plan.roles].flatMap(([name, role]) =>
      role === "application" ? name : [],
    );
    return [...services, ...targetsOf(this.#config.application).map(({ name }) => name)];
  }

  /** The ports of this machine that the application's services publish. */
  get applicationPorts(): number[] {
    const { project, roles } = this.#plan;
    return Object.entries(project.services)
      .filter(([name]) => roles.get(name) === "application")
      .flatMap(([, service]) => fixedPortsOf(service).map(({ port }) => port));
  }

  /** The address at which the containers reach the brokers, or null if none of them is the application. */
  get brokerAddress(): string | null {
    const { hosts, ports } = this.#plan.kafka;
    return this.#instances.every(({ isDriver }) => isDriver)
      ? null
      : `${hosts[0]}:${ports.join(" or ")}`;
  }

  /** The ports of this machine that lead to a relay or to a container of the application. */
  get ownPorts(): number[] {
    return [...this.#relay.ports, ...this.applicationPorts];
  }

  instancesWith(processes: readonly InstanceSpec[]): InstanceSpec[] {
    return [...this.#instances, ...processes.map((each) => this.#host.adopt(each))];
  }

  /**
   * Builds the images and creates the containers. Resolves with the run's configuration, extended by what the
   * project implies. Call `close` in the end, even if this rejects.
   */
  async create(onProgress: (sentence: string) => void): Promise<StackConfig> {
    const { application, spec, situation, signal } = this.#config;
    const { project, kafka, roles } = this.#plan;
    onProgress(`Building and creating the containers of the Compose project ${this.#name}`);
    // Only the user can read this directory. The file in it has the values of all variables.
    const directory = await mkdtemp(join(tmpdir(), "holdfast-compose-"));
    this.#remove = scheduleRemoval(this.#name, directory);
    const network = (this.#network = await KafkaNetwork.create(this.#name));
    const forwarder = await this.#startForwarder(network);
    await this.#openBootstrapPorts(forwarder);
    const file = (this.#file = join(directory, "compose.json"));
    const route = { networkName: network.name, address: forwarder.host };
    const complete = await withFiles(project, directory, {
      ...process.env,
      ...variablesOfFiles(this.#config),
    });
    this.#secrets = await secretsOf(complete);
    const { dependencies, schemaRegistry } = await this.#createContainers(
      withKafkaAt(complete, kafka.hosts, route),
      network,
      forwarder,
    );
    const replicas = Object.entries(project.services)
      .filter(([name]) => roles.get(name) === "application")
      .map(([, service]) => replicasOf(service));
    return {
      ...this.#config,
      signal: AbortSignal.any([signal, this.#disconnected.signal]),
      // With these, `docker compose` in the options `reset` and `expect` acts on the run's containers.
      application: {
        ...application,
        env: { ...application.env, COMPOSE_PROJECT_NAME: this.#name, COMPOSE_FILE: file },
      },
      spec: {
        ...spec,
        advertise: await this.#openBrokerPorts(forwarder),
        config: { ...kafka.config, ...spec.config },
        topics: { ...kafka.topics, ...spec.topics },
      },
      situation: {
        ...situation,
        instanceCount: Math.max(situation.instanceCount, ...replicas),
        survivesKill: situation.survivesKill || [...roles.values()].includes("driver"),
      },
      dependencies,
      schemaRegistry: {
        ...schemaRegistry,
        setsVariables:
          schemaRegistry.setsVariables &&
          (schemaRegistry.url !== undefined || !hasSchemaRegistry(project)),
      },
    };
  }

  /** Connects the containers to the cluster, and starts the services that the application needs. */
  async startSupport(cluster: Cluster, onProgress: (sentence: string) => void): Promise<void> {
    const { signal } = this.#config;
    this.#cluster = cluster;
    onProgress("Starting the services that the application depends on");
    const startup = must(this.#startup, "the containers have been created");
    const ended = AbortSignal.any([this.#closed.signal, signal]);
    await startup.startIndependent(ended);
    if (this.#config.application.processes.length > 0)
      this.#unready = await startup.waitUntilUp((id, ports) => this.#isListening(id, ports), ended);
    signal.throwIfAborted();
  }

  /** Finds the containers that the application needs. Call it after the option `reset`, which may have replaced them. */
  async locateSupport(): Promise<void> {
    if (this.#config.application.reset === null) return;
    const byService = await this.#list();
    // The instances keep their containers.
    this.#register([...byService].filter(([name]) => !isInstance(this.#plan.roles.get(name))));
    this.#network?.forgetAddresses();
  }

  clientAt(clientPort: number): string | null {
    return this.#relay.clientAt(clientPort);
  }

  /** Throws START_FAILED if the forwarder has exited. That is no fault of production, so the run gets no verdict. */
  checkIsConnected(): void {
    this.#disconnected.signal.throwIfAborted();
  }

  hasConnected(name: string): boolean {
    return this.#relay.clients.has(name);
  }

  /**
   * Returns the reasons why the run cannot pass: a part of the project that did not run, or that got no faults by a wrong guess.
   * Support does not connect to Kafka, and a driver is not among the `consumers`.
   */
  obstacles(consumers: ReadonlySet<string>): Obstacle[] {
    const { roles } = this.#plan;
    const unrecognized = this.#containers
      .filter(({ service }) => this.#config.application.compose?.roles[service] === undefined)
      .filter(({ name, service }) =>
        roles.get(service) === "driver"
          ? consumers.has(name)
          : roles.get(service) === "support" && this.hasConnected(name),
      )
      .map(({ name: container, service }): Obstacle => ({
        code: "container-unrecognized",
        container,
        service,
      }));
    return [...unrecognized, ...this.#failures];
  }

  /** Removes everything that the run has created, and notifies if that fails. */
  async close(onWarning: (sentence: string) => void): Promise<void> {
    this.#closed.abort();
    await this.#forwarder?.close();
    await this.#relay.close();
    await this.#lateStart;
    if ((await this.#remove?.()) !== false) return;
    onWarning(
      `Cannot remove the run's containers. Run "docker compose -p ${this.#name} down --volumes".`,
    );
  }

  async #startForwarder({ name }: KafkaNetwork): Promise<Forwarder> {
    this.#forwarder = await Forwarder.start(this.#name, name, this.#config.signal);
    void this.#forwarder.exited.then((reason) => this.#onForwarderExit(reason));
    return this.#forwarder;
  }

  #onForwarderExit(reason: string): void {
    if (this.#closed.signal.aborted) return;
    const message = `The container that connects the project to Holdfast has exited (${reason}). Check that Docker runs and has enough memory.`;
    this.#disconnected.abort(new ClusterError("START_FAILED", message));
  }

  /** Opens the ports of the Kafka service, which lead to any broker. */
  async #openBootstrapPorts(forwarder: Forwarder): Promise<void> {
    const { application, spec } = this.#config;
    const { ports, publishedPorts } = this.#plan.kafka;
    const ids = brokerIdsOf(spec);
    for (const port of ports) await forwarder.listen(port, this.#containerListenerOf(ids));
    for (const port of application.processes.length > 0 ? publishedPorts : []) {
      // If another program has the port on all addresses, it may be the user's real Kafka.
      await explaining(
        checkPortIsFree(LOOPBACK, port).then(() => this.#relay.listen(port, this.#toBrokers(ids))),
        () => `Cannot stand in for Kafka on port ${port}, which is not free. ${PORT_REMEDY}`,
      );
    }
  }

  /** Opens a port for each broker on the project's network, and one on this machine. Resolves with the latter. */
  async #openBrokerPorts(forwarder: Forwarder): Promise<Record<number, string>> {
    const advertise: Record<number, string> = {};
    for (const id of brokerIdsOf(this.#config.spec)) {
      this.#advertised.set(id, await forwarder.listen(0, this.#containerListenerOf([id])));
      advertise[id] = addressText(await this.#relay.listen(0, this.#toBrokers([id])));
    }
    return advertise;
  }

  /** No address leads to a broker from both this machine and a container, so containers are given other ones. */
  #containerListenerOf(nodeIds: readonly number[]): OnConnection {
    return this.#relay.fromContainers(this.#toBrokers(nodeIds), (connection) =>
      advertiseOn(connection, (id) => must(this.#advertised.get(id), "each broker has a port")),
    );
  }

  #toBrokers(nodeIds: readonly number[]): Upstreams {
    return this.#relay.toBrokers(() =>
      nodeIds.flatMap((id) => parseAddress(this.#cluster?.node(id).address ?? "") ?? []),
    );
  }

  /** Only a container tells the ports that its image exposes, so those of the application are created twice. */
  async #createContainers(
    project: Project,
    network: KafkaNetwork,
    forwarder: Forwarder,
  ): Promise<Detours> {
    const { processes } = this.#config.application;
    const created = await this.#create(project);
    const exposedPortsOf = (service: string): string[] =>
      Object.keys(created.get(service)?.[0]?.Config.ExposedPorts ?? {});
    const detours = (this.#detours = await openDetours({
      forwarder,
      relay: this.#relay,
      servers: serversOf(this.#plan, exposedPortsOf, processes),
      named: this.#config.dependencies,
      schemaRegistry: this.#config.schemaRegistry,
    }));
    for (const port of hostPortsOf(this.#plan)) {
      const listener = this.#relay.fromContainers(() => [{ host: LOOPBACK, port }]);
      if (!forwarder.has(port)) await forwarder.listen(port, listener);
    }
    const { roles } = this.#plan;
    const published = processes.length > 0 ? publishedPortsOf(project, detours.routes) : [];
    for (const each of published) await this.#host.listen(each);
    const routed = withDetour(
      withLocalPorts(project, published, await defaultGateway()),
      roles,
      detours,
    );
    const complete = withSchemaRegistryAt(routed, roles, detours.schemaRegistryUrl);
    this.#adopt(await this.#create(complete, "--no-build"), network);
    return detours;
  }

  /** Creates the containers that are missing or have changed. Resolves with all of them, by service. */
  async #create(project: Project, ...flags: string[]): Promise<Map<string, ContainerInfo[]>> {
    await writeFile(this.#file, JSON.stringify(withCopies(project)));
    await explaining(
      this.#compose("create", ...flags),
      (reason) =>
        `Cannot create the containers (${reason}). Check that "docker compose create --build" works.`,
    );
    return this.#list();
  }

  /** Resolves with the containers by service, without those that `docker compose run` has left. */
  async #list(): Promise<Map<string, ContainerInfo[]>> {
    const ids = (await this.#compose("ps", "--all", "--quiet")).split("\n").filter(Boolean);
    const serviceOf = ({ Config }: ContainerInfo): string =>
      Config.Labels["com.docker.compose.service"] ?? "";
    const containers = (await inspect(ids))
      .filter(({ Config }) => Config.Labels["com.docker.compose.oneoff"] !== "True")
      // The container that publishes a service's ports comes before its copies.
      .sort((a, b) => serviceOf(a).localeCompare(serviceOf(b)));
    return Map.groupBy(containers, (each) => originalOf(serviceOf(each)));
  }

  #compose(...args: string[]): Promise<string> {
    const { signal } = this.#config;
    return docker(["compose", "-p", this.#name, "-f", this.#file, ...args], { signal });
  }

  #register(byService: Iterable<readonly [string, readonly ContainerInfo[]]>): void {
    for (const [service, each] of byService)
      this.#ids.set(
        service,
        each.map(({ Id }) => Id),
      );
    this.#containers = [...this.#ids].flatMap(([service, each]) =>
      each.map((id, index) => ({ id, service, name: instanceNameOf(service, index, each.length) })),
    );
  }

  #adopt(byService: ReadonlyMap<string, readonly ContainerInfo[]>, network: KafkaNetwork): void {
    this.#register(byService);
    const startup = (this.#startup = new Startup({
      plan: this.#plan,
      containers: this.#ids,
      timeoutMs: this.#config.startTimeoutMs,
      onStart: () => network.forgetAddresses(),
    }));
    this.#instances = this.#containers
      .filter(({ service }) => isInstance(this.#plan.roles.get(service)))
      .map((container) => this.#instanceOf(container, startup, network));
  }

  #instanceOf(
    { id, service, name }: Container,
    startup: Startup,
    network: KafkaNetwork,
  ): InstanceSpec {
    const { restart = "no" } = this.#original.services[service] ?? {};
    const isDriver = this.#plan.roles.get(service) === "driver";
    let current: ContainerExecution | undefined;
    let dependencies: Promise<void> | undefined;
    const beforeStart = async (signal: AbortSignal): Promise<void> => {
      this.#lateStart ??= startup.startDependent(this.#closed.signal).catch(
        (error: unknown) =>
          void this.#failures.push({
            code: "tool-failed",
            tool: "docker",
            error: messageOf(error),
          }),
      );
      // As with Docker's own restarts, only the first start waits.
      await (dependencies ??= startup.waitForDependencies(service, signal));
      network.forgetAddresses();
    };
    const openPorts = (): number[] => this.#relay.openPortsOf(name);
    const onRejected = (command: string, reason: string): void =>
      void this.#failures.push({
        code: "tool-failed",
        tool: "docker",
        error: `"docker ${command}" failed for ${name} (${reason}), so a fault may have had no effect.`,
      });
    return {
      name,
      launch: (streams) => {
        current = new ContainerExecution({ id, beforeStart, openPorts, onRejected }, streams);
        void current.exited.then(() => network.forgetAddresses());
        return current;
      },
      env: {},
      ready: isDriver
        ? null
        : {
            kind: "probe",
            probe: () => must(current, "a running instance has a container").probe(),
          },
      isDriver,
      mayBeJob: !["always", "unless-stopped"].includes(restart),
    };
  }

  /** Asks the container itself, because the engine's proxy accepts every connection to a published port. */
  async #isListening(id: string, ports: readonly number[]): Promise<boolean> {
    const host = (await this.#network?.addresses())?.get(id);
    if (host === undefined) return false;
    const forwarder = must(this.#forwarder, "the containers have been created");
    return Promise.any(ports.map((port) => forwarder.probe({ host, port }))).then(
      () => true,
      () => false,
    );
  }

  async #nameAt(host: string): Promise<string | null> {
    const id = await this.#network?.containerAt(host);
    return this.#containers.find((each) => each.id === id)?.name ?? null;
  }
}

/** Returns the option `env` for the Compose files. They may publish `${DB_PORT}`, so they get the real addresses. */
function variablesOfFiles({ application: { env }, dependencies }: StackConfig): Environment {
  return dependencies
    .filter((each) => each.kind === "placeholder")
    .reduce(
      (result, { name, text }) => withAddress({ command: [], env: result }, name, text).env,
      env,
    );
}

/** Lets Compose resolve the files: it knows `extends`, `include`, profiles, `.env` and the rules of interpolation. */
async function readProject(
  files: readonly string[],
  name: string,
  options: { readonly env: Environment; readonly cwd: string; readonly signal: AbortSignal },
): Promise<Project> {
  const { cwd, signal } = options;
  const missing = files.find((file) => !existsSync(resolve(cwd, file)));
  if (missing !== undefined) {
    const message = `The Compose file ${missing} does not exist. Correct --compose.`;
    throw new ClusterError("INVALID_ARGUMENT", message);
  }
  await explaining(
    docker(["compose", "version"], { signal }),
    () => 'The command "docker compose" is not available. Install Docker with its Compose plugin.',
  );
  const sources = files.flatMap((file) => ["-f", file]);
  const json = await explaining(
    docker(["compose", "-p", name, ...sources, "config", "--format", "json"], options),
    (reason) => `Compose cannot read ${files.join(" with ")} (${reason}). Correct the file.`,
  );
  return parse("docker compose config", projectSchema, JSON.parse(json));
}

/** Writes the inline configs and secrets to files. Compose may copy them into a container only when it starts that itself. */
async function withFiles(project: Project, directory: string, env: Environment): Promise<Project> {
  const result = { ...project };
  for (const kind of ["configs", "secrets"] as const) {
    for (const [name, { content, environment }] of Object.entries(project[kind] ?? {})) {
      if ((content ?? environment) === undefined) continue;
      const text = content?.replaceAll("$$", "$") ?? env[environment ?? ""];
      if (text === undefined) {
        const message = `${kind}.${name} needs the variable ${environment}, which is not set. Export it.`;
        throw new ClusterError("INVALID_ARGUMENT", message);
      }
      const file = join(directory, `${kind}-${name}`);
      await writeFile(file, text);
      // The container's user must be able to read it, whatever the umask. The directory keeps other users out.
      await chmod(file, 0o444);
      result[kind] = { ...result[kind], [name]: { file } };
    }
  }
  return result;
}

/** Returns the lines of the project's secret files, because output is redacted line by line. */
async function secretsOf({ secrets = {} }: Project): Promise<string[]> {
  const files = Object.values(secrets).flatMap(({ file }) => file ?? []);
  // The engine may be able to read a file that this user cannot.
  const texts = await Promise.all(files.map((file) => readFile(file, "utf8").catch(() => "")));
  return texts.flatMap((text) => text.split("\n")).map((line) => line.trim());
}

/** The feed, the sinks and the reset command would otherwise reach the program that has the port. */
async function checkPublishedPorts({ services }: Project): Promise<void> {
  for (const [name, service] of Object.entries(services)) {
    // A port that this user may not bind is left to the engine.
    for (const { host, port } of fixedPortsOf(service).filter((each) => each.port >= 1024)) {
      await explaining(
        checkPortIsFree(host, port),
        () => `Port ${port}, which the service ${name} publishes, is not free. ${PORT_REMEDY}`,
      );
    }
  }
}

function brokerIdsOf({ nodes = DEFAULT_NODE_COUNT }: ClusterSpec): number[] {
  if (typeof nodes === "number") return Array.from({ length: nodes }, (_, index) => index + 1);
  return nodes.flatMap(({ id, roles }, index) =>
    roles?.includes("broker") === false ? [] : (id ?? index + 1),
  );
}

/** Replaces the error of a step with a sentence for the user. The reason of an abort is passed on. */
async function explaining<T>(work: Promise<T>, sentenceOf: (reason: string) => string): Promise<T> {
  try {
    return await work;
  } catch (cause) {
    if (!(cause instanceof ClusterError || (cause instanceof Error && "syscall" in cause)))
      throw cause;
    throw new ClusterError("INVALID_ARGUMENT", sentenceOf(cause.message), { cause });
  }
}
