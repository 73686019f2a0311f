// Tracks the faults on the servers that the application calls besides Kafka, so that a pass states its limits (rule
// `stated-scope`).
import { COMBINATIONS } from "../../../faults/combinations/table.ts";
import { SCHEMA_REGISTRY } from "../../../faults/model/dependency.ts";
import type {
  DependencyDescription,
  OtherServerEvent,
  RunEvent,
} from "../../../timeline/run-events.ts";
import type { EventReader } from "../../../timeline/writer.ts";
import type { CodedDoubt, MissedDependency } from "../findings/doubt.ts";
import type { CodedRisk } from "../results/risk.ts";

/** The servers besides Kafka that a run has and has not broken. */
export interface DependencyScope {
  /** The dependencies whose calls have got a fault. */
  readonly broken: readonly string[];
  /** The dependencies that were called, but got no fault. */
  readonly spared: readonly string[];
  /** The dependencies that were never called. */
  readonly unused: readonly string[];
  /** The `HOST:PORT` or the Unix socket of the other servers to which the application was seen to connect. */
  readonly undescribed: readonly string[];
  /** The dependencies that keep the run from passing. Absent if there are none. */
  readonly missed?: readonly MissedDependency[] | undefined;
}

/** Sets `missed` to the required dependencies that lack their fault or call. The scope may be that of several trials. */
export function withMissed(
  scope: DependencyScope,
  required: readonly Omit<MissedDependency, "wasCalled">[],
): DependencyScope {
  const missed = new Map<string, MissedDependency>();
  for (const { name, origin, noRelay } of required) {
    const needsFault = required.some((each) => each.name === name && each.needsFault);
    const wasCalled = !scope.unused.includes(name);
    if (needsFault ? !scope.broken.includes(name) : !wasCalled)
      missed.set(name, { name, origin, needsFault, wasCalled, noRelay });
  }
  return missed.size === 0 ? scope : { ...scope, missed: [...missed.values()] };
}

export function doubtDependencies(scope: DependencyScope | undefined): CodedDoubt[] {
  return scope?.missed?.map((dependency) => ({ code: "no-fault-hit", dependency })) ?? [];
}

/** Tells which servers the application has called, and which of them have got faults. */
export class DependencyUse implements EventReader {
  #described: readonly DependencyDescription[] = [];
  readonly #called = new Set<string>();
  readonly #broken = new Set<string>();
  readonly #undescribed: OtherServerEvent[] = [];
  /** Whether the steps come from a set that is meant to break every server. */
  coversServers = false;
  /** Whether the current step tests a hanging call. Other steps hold a call only to time a kill, which is no dependency fault. */
  #isHangPlaying = false;
  /**
   * Whether every dependency must get a fault for the run to pass. That is so if a set such as `default` includes a
   * dependency scenario that works with any protocol. A plan or a named scenario requires only its own steps.
   */
  #mustBreakAll = false;

  read(event: RunEvent): void {
    if (event.kind === "run-begin") {
      this.#described = event.dependencies;
      // Without a relay, the run cannot see the calls to a server. Assume that it is called.
      for (const { name, noRelay } of this.#described) if (noRelay) this.#called.add(name);
    } else if (event.kind === "other-server") this.#undescribed.push(event);
    else if (event.kind === "faults-chosen") {
      this.coversServers = event.coversServers === true;
      this.#mustBreakAll = event.fromSets.some(
        (name) => COMBINATIONS.get(name)?.fault.outcomes?.tcp,
      );
    } else if (event.kind === "step-begin")
      this.#isHangPlaying = event.names.some((name) => /^(dependency-hang|waiting\/)/.test(name));
    else if (event.kind === "dependency-call") {
      this.#called.add(event.endpoint);
      if (event.fault === "stall" ? this.#isHangPlaying : event.fault !== null)
        this.#broken.add(event.endpoint);
    }
  }

  /** Undefined if the application has no server but Kafka, as far as the run can tell. */
  get scope(): DependencyScope | undefined {
    // Remove duplicates: `--dependency` may name a service that the Compose file has too.
    const names = [...new Set(this.#described.map(({ name }) => name))];
    if (this.#called.has(SCHEMA_REGISTRY)) names.push(SCHEMA_REGISTRY);
    if (names.length + this.#undescribed.length === 0) return undefined;
    const scope = {
      broken: names.filter((name) => this.#broken.has(name)),
      spared: names.filter((name) => this.#called.has(name) && !this.#broken.has(name)),
      unused: names.filter((name) => !this.#called.has(name)),
      undescribed: this.#undescribed.map(({ address }) => address),
    };
    // Two kinds of dependency need no call: a webhook, which may only take dead letters, and a Compose service that was
    // never called, which may not belong to the application.
    const required = this.#described.flatMap(({ name, origin, noRelay }) =>
      origin === "webhook" || (origin === "compose" && !this.#called.has(name))
        ? []
        : { name, origin, noRelay, needsFault: this.#mustBreakAll },
    );
    return withMissed(scope, required);
  }

  /** A risk for each server that the user has not named, so that no fault could reach it. */
  get risks(): CodedRisk[] {
    return this.#undescribed.map(({ address, dependency, aliases = [] }) => ({
      code: "server-without-fault",
      // A variable has the same name on every machine.
      subjects: [dependency?.includes("=") === false ? dependency : address],
      aliases: [address, address.replace(/^(?:127\.0\.0\.1|\[::1\]):/, "localhost:"), ...aliases],
      address,
      dependency,
    }));
  }

  /** Returns a doubt for each dependency that lacks its fault or call, unless the run has ended early, which explains that. */
  doubts({ hasEndedEarly = false } = {}): CodedDoubt[] {
    return hasEndedEarly ? [] : doubtDependencies(this.scope);
  }
}
