import { must } from "../../base/assert.ts";
import { randomBelow, SeededRandom, shuffled } from "../../base/random.ts";
import { ClusterError } from "../../client/errors.ts";
import type { StepIdentity } from "../timeline/run-events.ts";
import type { ScenarioStep } from "./plan.ts";
import type { Scenario, ScenarioResult, Situation, TopicFilter } from "./types.ts";

/** The names of sets of scenarios, which `--faults` accepts besides those of the scenarios. */
export const SCENARIO_SETS: ReadonlyMap<
  string,
  (scenario: Scenario, situation: Situation) => boolean
> = new Map([
  ["default", isDefaultIn],
  ["all", () => true],
  ["none", () => false],
]);

/** The range of the pause after a scenario, once the application works again. */
const FIRST_ROUND_PAUSE = { minMs: 200, maxMs: 700 };
const LATER_PAUSE = { minMs: 1_000, maxMs: 2_500 };
/** The shortest wait for a request. Clients commit offsets automatically every 5 seconds. */
const MIN_PATIENCE_MS = 12_000;

/** Scenarios by name. */
export type Scenarios = ReadonlyMap<string, Scenario>;

/** A summary of the application's requests so far. */
export interface TrafficView {
  /** Returns null if the application has sent no request of these APIs. */
  intervalOf(apis: readonly string[]): Interval | null;
  /** The application's writers with acks=all and those without, if it has such. A filter limits their topics. */
  writers(filter?: TopicFilter): readonly Writer[];
}

/** When and how often the application sends some kind of request. */
export interface Interval {
  readonly lastMs: number;
  readonly maxGapMs: number;
  /** Whether the requests have recurred, unlike those of a start-up. */
  readonly isSteady: boolean;
}

/** A class of writes, and the topic that gets the most of them. */
export interface Writer {
  readonly isAcksAll: boolean;
  readonly topic: string;
}

/** A scenario that a run is to play. */
export interface Selected {
  readonly name: string;
  /** Whether the user has named it. One of a set is planned only if the application sends its requests. */
  readonly isNamed: boolean;
  /** If present, the scenario is planned only for writes to the topics that pass it. */
  readonly topicFilter?: TopicFilter;
}

/** Whether `--faults default` includes a scenario. */
export function isDefaultIn({ isDefault = false }: Scenario, situation: Situation): boolean {
  return typeof isDefault === "boolean" ? isDefault : isDefault(situation);
}

/** Returns how long to wait for the application's next request of these APIs, in whole milliseconds. */
export function patienceOf(traffic: TrafficView, apis: readonly string[]): number {
  return Math.ceil(Math.max(MIN_PATIENCE_MS, 2 * (traffic.intervalOf(apis)?.maxGapMs ?? 0)));
}

/** Expands the names of sets, and drops repetitions. Throws INVALID_ARGUMENT for an unknown name. */
export function selectScenarios(
  names: readonly string[],
  scenarios: Scenarios,
  situation: Situation,
): Selected[] {
  const selected = names.flatMap((name) => {
    const isMember = SCENARIO_SETS.get(name);
    if (isMember !== undefined) {
      return [...scenarios].flatMap(([each, scenario]) =>
        isMember(scenario, situation) && scenario.appliesTo?.(situation) !== false ? each : [],
      );
    }
    if (scenarios.has(name)) return name;
    const choices = [...SCENARIO_SETS.keys(), ...scenarios.keys()].join(", ");
    throw new ClusterError(
      "INVALID_ARGUMENT",
      `Unknown scenario "${name}". The choices are ${choices}.`,
    );
  });
  const forTopics = [...scenarios].flatMap(([name, { isDefaultForTopic: topicFilter }]) =>
    topicFilter !== undefined && names.includes("default") && !selected.includes(name)
      ? { name, isNamed: false, topicFilter }
      : [],
  );
  return [
    ...Array.from(new Set(selected), (name) => ({ name, isNamed: names.includes(name) })),
    ...forTopics,
  ];
}

/**
 * Returns the aims of a scenario, of which null is any request. A scenario for writes has one for each writer, so that a
 * careful one cannot hide a careless one. It has none if the application sends no request of its APIs.
 */
export function writersFor(
  scenario: Scenario,
  traffic: TrafficView,
  topicFilter?: TopicFilter,
): readonly (Writer | null)[] {
  if (traffic.intervalOf(scenario.apis) === null) return [];
  if (topicFilter !== undefined) return traffic.writers(topicFilter);
  const isForWrites = scenario.apis.join() === "Produce" && !scenario.needs.includes("application");
  const writers = isForWrites ? traffic.writers() : [];
  return writers.length === 0 ? [null] : writers;
}

/** A scenario with its aim. */
interface Point extends Selected {
  readonly key: string;
  readonly scenario: Scenario;
  readonly topic: string | undefined;
}

/** Chooses the scenarios of a run from the application's traffic. A round grows as new traffic appears. */
export class Rounds {
  /** The number of rounds before the current one. */
  count = 0;
  readonly #selected: readonly Selected[];
  readonly #scenarios: Scenarios;
  readonly #traffic: TrafficView;
  readonly #random: SeededRandom;
  #order: readonly Selected[];
  /** The points that this round has begun. */
  readonly #begun = new Set<string>();
  /** The points without a result yet, oldest first. */
  readonly #playing: Point[] = [];
  /** For APIs whose requests have ceased, the last one. Waiting for them again is of no use. */
  readonly #ceased = new Map<string, number>();

  constructor(
    selected: readonly Selected[],
    scenarios: Scenarios,
    traffic: TrafficView,
    seed: number,
  ) {
    this.#selected = selected;
    this.#order = selected;
    this.#scenarios = scenarios;
    this.#traffic = traffic;
    this.#random = new SeededRandom(seed);
  }

  /** The position of the current scenario in its round, from 1 on, and the size of the round so far. */
  get position(): { readonly index: number; readonly count: number } {
    return {
      index: this.#begun.size - Math.max(0, this.#playing.length - 1),
      count: this.#begun.size + this.#open().length,
    };
  }

  /** Whether this round has a scenario left for the traffic so far. */
  get hasNext(): boolean {
    return this.#open().length > 0;
  }

  /**
   * Returns the next steps, of which only the last has a pause, or none at the end of the round. With
   * `isHurried`, brief scenarios have no pause, so that a short-lived command meets as many as possible.
   */
  next({
    isHurried,
    maxPatienceMs,
    outageMs,
  }: {
    readonly isHurried: boolean;
    readonly maxPatienceMs: number;
    readonly outageMs?: number | undefined;
  }): { readonly id: string; readonly step: ScenarioStep }[] {
    const open = this.#open();
    const end =
      isHurried && this.count === 0
        ? open.findIndex(({ scenario }) => scenario.isBrief !== true)
        : 0;
    const points = end === -1 ? open : open.slice(0, end + 1);
    const { minMs, maxMs } = this.count === 0 ? FIRST_ROUND_PAUSE : LATER_PAUSE;
    return points.map((point, index) => {
      this.#begun.add(point.key);
      this.#playing.push(point);
      const patienceMs = patienceOf(this.#traffic, point.scenario.apis);
      const timeoutMs = Math.ceil(Math.min(patienceMs, maxPatienceMs));
      const step = {
        scenario: point.name,
        topic: point.topic,
        seed: this.#random.uint32(),
        timeoutMs,
        ...(outageMs !== undefined && { outageMs }),
      };
      if (index < points.length - 1) return { id: point.key, step };
      const pauseMs = minMs + randomBelow(this.#random, maxMs - minMs);
      return { id: point.key, step: { ...step, pauseMs } };
    });
  }

  /** Takes the result of the oldest step that has none. */
  onResult({ metTraffic }: ScenarioResult): void {
    const { scenario } = must(this.#playing.shift(), "a result must belong to a step");
    if (!metTraffic)
      for (const api of scenario.apis)
        this.#ceased.set(api, this.#traffic.intervalOf([api])?.lastMs ?? 0);
  }

  /** Begins another round, in a random order. */
  beginRound(): void {
    this.count += 1;
    this.#begun.clear();
    this.#order = shuffled(this.#random, this.#selected);
  }

  /**
   * Returns the steps that the traffic so far calls for. With `onlyRecurring`, a set plans none for requests that
   * do not recur, such as the writes that a consumer makes at its start.
   */
  planned(onlyRecurring: boolean): StepIdentity[] {
    const recurs = ({ apis }: Scenario): boolean =>
      this.#traffic.intervalOf(apis)?.isSteady === true;
    return this.#selected
      .flatMap((selected) => this.#pointsOf(selected))
      .filter(({ isNamed, scenario }) => isNamed || !onlyRecurring || recurs(scenario))
      .map(({ key, name }) => ({ id: key, name }));
  }

  #open(): Point[] {
    const isAlive = (api: string): boolean =>
      (this.#traffic.intervalOf([api])?.lastMs ?? 0) > (this.#ceased.get(api) ?? 0);
    return this.#order
      .flatMap((selected) => this.#pointsOf(selected))
      .filter(({ key, scenario }) => !this.#begun.has(key) && scenario.apis.some(isAlive));
  }

  #pointsOf(selected: Selected): Point[] {
    const scenario = this.#scenarioOf(selected);
    return writersFor(scenario, this.#traffic, selected.topicFilter).map((writer) => ({
      ...selected,
      key: `${selected.name} ${writer?.isAcksAll ?? ""}`,
      scenario,
      topic: writer?.topic,
    }));
  }

  #scenarioOf({ name }: Selected): Scenario {
    return must(this.#scenarios.get(name), "the scenario must exist");
  }
}
