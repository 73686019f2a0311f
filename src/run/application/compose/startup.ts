import { SystemClock } from "../../../base/clock.ts";
import { ClusterError, messageOf } from "../../../client/errors.ts";
import { sleep } from "../../../client/wait.ts";
import { HEALTH_POLL_MS } from "./container.ts";
import { type ContainerInfo, docker, inspect, lastLinesOf } from "./docker.ts";
import { fixedPortsOf, type Project, type Service } from "./model.ts";
import { type ComposePlan, needsApplication } from "./plan.ts";
import { isInstance, mayBeJob } from "./roles.ts";

const COMPLETED = "service_completed_successfully";
const HEALTHY = "service_healthy";
const UP = "readiness";

const clock = new SystemClock();

/** Resolves with whether a container accepts connections at one of these ports. */
type IsListening = (id: string, ports: readonly number[]) => Promise<boolean>;

interface WaitOptions {
  readonly isMet?: (info: ContainerInfo) => Promise<boolean>;
  readonly mayBeOverdue?: (info: ContainerInfo) => boolean;
}

export interface StartupDependencies {
  readonly plan: ComposePlan;
  /** The ids of each service's containers. They change if the option `reset` replaces a container. */
  readonly containers: ReadonlyMap<string, readonly string[]>;
  /** How long one service may take to meet a condition. */
  readonly timeoutMs: number;
  /** Called before a container starts. */
  readonly onStart: () => void;
}

/**
 * Starts the services that are neither the application nor drivers, in the order of `depends_on`. `docker compose up` would also
 * start the application, whose containers the run has to start itself. The methods reject with START_FAILED, and
 * resolve early if their signal aborts.
 */
export class Startup {
  readonly #dependencies: StartupDependencies;
  readonly #starts = new Map<string, Promise<void>>();
  readonly #skipped = new Map<string, string>();

  constructor(dependencies: StartupDependencies) {
    this.#dependencies = dependencies;
  }

  /** The failure of each optional service that the others have stopped waiting for, such as "exited with code 1". */
  get skipped(): ReadonlyMap<string, string> {
    return this.#skipped;
  }

  /** Starts the services that do not need the application, and waits until they are as the application needs them. */
  async startIndependent(signal: AbortSignal): Promise<void> {
    const { project, roles } = this.#dependencies.plan;
    const services = Object.entries(project.services);
    const independent = services.filter(([name]) => !needsApplication({ project, roles }, name));
    await Promise.all(
      independent.map(async ([name]) => {
        const conditions = services.flatMap(([, each]) => each.depends_on?.[name]?.condition ?? []);
        await this.#start(name, signal);
        if (roles.get(name) === "job") await this.#waitFor(name, COMPLETED, signal);
        else if (conditions.includes(HEALTHY)) await this.#waitFor(name, HEALTHY, signal);
      }),
    );
  }

  /**
   * Waits for the independent services on behalf of processes, which have no `depends_on`: until each passes its
   * healthcheck, accepts connections at one of its ports, or has ended as a migration does. Resolves with the services
   * that have done none of this in time, and need not: they have no healthcheck and publish no port.
   */
  async waitUntilUp(isListening: IsListening, signal: AbortSignal): Promise<string[]> {
    const { plan } = this.#dependencies;
    const services = Object.entries(plan.project.services).filter(
      ([name]) => !needsApplication(plan, name),
    );
    const overdue = await Promise.all(
      services.map(async ([name, service]) => {
        const isUp = await this.#waitFor(name, UP, signal, {
          isMet: (info) => isServiceUp(service, info, isListening),
          mayBeOverdue: (info) => !hasHealthcheck(info) && fixedPortsOf(service).length === 0,
        });
        return isUp ? [] : name;
      }),
    );
    return overdue.flat();
  }

  /** Starts the remaining services as soon as the application allows. */
  async startDependent(signal: AbortSignal): Promise<void> {
    const names = Object.keys(this.#dependencies.plan.project.services);
    await Promise.all(names.map((name) => this.#start(name, signal)));
  }

  /** Waits until the conditions of a service's `depends_on` hold. */
  async waitForDependencies(name: string, signal: AbortSignal): Promise<void> {
    const { depends_on = {} } = this.#dependencies.plan.project.services[name] ?? {};
    await Promise.all(
      Object.entries(depends_on).map(async ([dependency, { condition }]) => {
        await this.#start(dependency, signal);
        await this.#waitFor(dependency, condition, signal);
      }),
    );
  }

  #start(name: string, signal: AbortSignal): Promise<void> {
    const { plan, containers, onStart } = this.#dependencies;
    const ids = containers.get(name) ?? [];
    if (ids.length === 0 || isInstance(plan.roles.get(name))) return Promise.resolve();
    const start = async (): Promise<void> => {
      await this.waitForDependencies(name, signal);
      if (signal.aborted) return;
      onStart();
      await docker(["start", ...ids]).catch((cause: unknown) => {
        throw failure(name, `cannot start (${messageOf(cause)})`);
      });
    };
    const starting = this.#starts.get(name) ?? start();
    this.#starts.set(name, starting);
    return starting;
  }

  /** Resolves with false if the time has run out for a container that `mayBeOverdue`. */
  async #waitFor(
    name: string,
    condition: string,
    signal: AbortSignal,
    {
      isMet = (info: ContainerInfo) => Promise.resolve(meets(info, condition)),
      mayBeOverdue = () => false,
    }: WaitOptions = {},
  ): Promise<boolean> {
    const { plan, containers, timeoutMs } = this.#dependencies;
    const deadlineMs = clock.nowMs() + timeoutMs;
    const isRequired = requires(plan.project, name, condition);
    const fail = async (info: ContainerInfo, problem: string, remedy?: string): Promise<void> => {
      const predicate = problem + (await outputOf(info));
      if (isRequired) throw failure(name, predicate, remedy);
      this.#skipped.set(name, predicate);
    };
    // The run restarts a container of the application that exits.
    const mayRecover = plan.roles.get(name) === "application";
    while (!signal.aborted && (isRequired || !this.#skipped.has(name))) {
      const all = await inspect(containers.get(name) ?? []);
      const results = await Promise.all(all.map(isMet));
      const pending = all[results.indexOf(false)];
      if (pending === undefined) break;
      const ending = endingOf(pending, { mayRecover, isRequired });
      if (ending !== null) await fail(pending, ending);
      else if (clock.nowMs() <= deadlineMs) await sleep(HEALTH_POLL_MS, signal);
      else if (mayBeOverdue(pending)) return false;
      else {
        const problem = `did not reach ${condition} within ${timeoutMs / 1_000} s`;
        await fail(pending, problem, "Correct the service, or raise --start-timeout");
      }
    }
    return true;
  }
}

/**
 * Whether the start has to fail if a service does not meet a condition. It need not if each `depends_on` that asks for that
 * condition, or else each one that names the service, has `required: false`.
 */
function requires({ services }: Project, name: string, condition: string): boolean {
  const all = Object.values(services).flatMap(({ depends_on }) => depends_on?.[name] ?? []);
  const asking = all.filter((each) => each.condition === condition);
  return (
    all.length === 0 || (asking.length > 0 ? asking : all).some((each) => each.required !== false)
  );
}

/** Returns why waiting for a container is pointless. Like Compose, the run does not wait for an unhealthy optional one to recover. */
function endingOf(
  { State }: ContainerInfo,
  { mayRecover, isRequired }: { readonly mayRecover: boolean; readonly isRequired: boolean },
): string | null {
  if (State.Status === "exited" && !mayRecover) return `exited with code ${State.ExitCode}`;
  return State.Health?.Status === "unhealthy" && !isRequired ? "is unhealthy" : null;
}

async function isServiceUp(
  service: Service,
  info: ContainerInfo,
  isListening: IsListening,
): Promise<boolean> {
  if (meets(info, COMPLETED)) return true;
  if (hasHealthcheck(info)) return meets(info, HEALTHY);
  const published = fixedPortsOf(service).map(({ target }) => target);
  if (published.length > 0) return isListening(info.Id, published);
  // A migration may have the image of a server, so an exposed port does not show that the service is one.
  const exposed = Object.keys(info.Config.ExposedPorts ?? {}).map((port) =>
    Number.parseInt(port, 10),
  );
  return !mayBeJob(service) || isListening(info.Id, exposed);
}

function hasHealthcheck({ State }: ContainerInfo): boolean {
  return (State.Health ?? null) !== null;
}

function meets({ State }: ContainerInfo, condition: string): boolean {
  if (condition === COMPLETED) return State.Status === "exited" && State.ExitCode === 0;
  return condition === HEALTHY ? State.Health?.Status === "healthy" : State.Status !== "created";
}

async function outputOf({ Id }: ContainerInfo): Promise<string> {
  const logs = await docker(["logs", "--tail", "20", Id], { includesStderr: true }).catch(() => "");
  return logs.trim() === "" ? "" : ` (${lastLinesOf(logs)})`;
}

function failure(service: string, predicate: string, remedy = "Correct the service"): ClusterError {
  const message = `The service ${service} ${predicate}. ${remedy}. If the run does not need it, set "services: { ${service}: off }" in holdfast.yaml.`;
  return new ClusterError("START_FAILED", message);
}
