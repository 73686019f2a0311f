import { must } from "../../../base/assert.ts";
import { randomBelow, SeededRandom, shuffled } from "../../../base/random.ts";
import { TIMES } from "../../../audit/checks/common/times.ts";
import type { RunViews } from "../../../audit/checks/trial/views.ts";
import { type PlanStep, type ScenarioStep, withoutSteps } from "../../../faults/model/plan.ts";
import {
  aimsOf,
  type AnyScenario,
  intervalOf,
  isForSchemaRegistry,
  isForWrites,
  isQuickRun,
  type Selected,
  selectScenarios,
  STAGES,
  timeoutOf,
} from "../../../faults/selection.ts";
import { WRITES } from "../../../faults/steps/steps.ts";
import type { Interval } from "../../../faults/model/traffic-summary.ts";
import type { RunEvent } from "../../../timeline/run-events.ts";
import type { RunConfig } from "../config/config.ts";
import { ErrorPaths } from "./error-paths.ts";
import { withStartTimeout } from "./fixed-plan.ts";
import {
  expectsFirstCommit,
  type Point,
  type ScenarioPoint,
  type Strategy,
  type Until,
} from "./strategy.ts";

/** The range of the pauses in later rounds, which fill a duration and vary the moments of the faults. */
const LATER_PAUSE = { minMs: 1_000, maxMs: 2_500 };

/** Returns the list of a run: the scenarios that `names` select, except those that are skipped or impossible. */
export function scenariosOf(names: readonly string[], config: RunConfig): Selected[] {
  const leftOut = [...config.unsupportedScenarios, ...config.skip];
  return selectScenarios(names, config.scenarios, config.situation, leftOut);
}

/** The strategy of a run: plays each chosen scenario once in a round. A round grows as new traffic appears. */
export class Rounds implements Strategy {
  readonly named: readonly PlanStep[];
  readonly fromSets: readonly string[];
  /** The number of rounds before the current one. */
  #count = 0;
  /** Whether only the scenarios after the last round are left. */
  #isOver = false;
  /** The latest time that an event or a wait has shown, and the end of the duration. */
  #nowMs = 0;
  #endMs = 0;
  /** The ids of the points that this round has begun. */
  readonly #begun = new Set<string>();
  /** The ids of the planned points that have missed, and have got a second try. */
  readonly #retried = new Set<string>();
  readonly #config: RunConfig;
  /** The scenarios and sets of the whole run, of which this may be a part. */
  readonly #names: readonly string[];
  #selected: Selected[];
  readonly #random: SeededRandom;
  readonly #traffic: RunViews["traffic"];
  readonly #commits: RunViews["commits"];
  /** The scenarios of a set that cannot be undone, until the rounds end. */
  readonly #last: Selected[];
  #order: readonly Selected[];
  /** For the sources whose traffic has ceased, its last time. Waiting for them again is of no use. */
  readonly #ceased = new Map<string, number>();
  /** The latest point of each scenario. */
  readonly #latest = new Map<string, ScenarioPoint>();
  /** The ids of the points whose traffic had recurred by the end of the last round. */
  #recurringAtEnd: ReadonlySet<string> | null = null;
  readonly #errorPaths = new ErrorPaths();
  #inputCount = 0;
  /** The start of the latest step, the number of its first input, and the sinks at which one of its inputs has arrived. */
  #step = { startMs: Infinity, firstInput: 0, reachedSinks: new Set<string>() };
  /** Whether input arrives without any write to Kafka, as with a consumer that writes only to a retry topic. */
  #areWritesIncidental = false;

  /** `names` may be those of sets. A part of a run plays only the scenarios in its `share`. */
  constructor(
    { traffic, commits }: Pick<RunViews, "traffic" | "commits">,
    { names, seed }: { readonly names: readonly string[]; readonly seed: number },
    config: RunConfig,
    share?: readonly string[],
  ) {
    const others = [...config.scenarios.keys()].filter((name) => share?.includes(name) === false);
    const selected = scenariosOf(names, { ...config, skip: [...config.skip, ...others] });
    this.named = selected.flatMap(({ name, isNamed }) => (isNamed ? { scenario: name } : []));
    // Most applications never call the schema registry or commit early, and their reports must not mention those steps.
    this.fromSets = selected.flatMap(({ name, isNamed, awaitsEarlyCommit = false }) =>
      isNamed || awaitsEarlyCommit || isForSchemaRegistry(config.scenarios.get(name)) ? [] : name,
    );
    this.#traffic = traffic;
    this.#commits = commits;
    this.#config = config;
    this.#names = names;
    this.#last = selected.filter(
      ({ name, isNamed }) => !isNamed && this.#scenarioOf(name).stage === "irreversible",
    );
    this.#selected = selected.filter((each) => !this.#last.includes(each));
    this.#order = this.#selected;
    this.#random = new SeededRandom(seed);
  }

  /** The steps that this round has left for the traffic so far, and those that follow the last round. */
  get upcoming(): readonly string[] {
    return [...this.#open(), ...this.#last.flatMap((each) => this.#pointsOf(each))].map(
      ({ steps: [step] }) => step.scenario,
    );
  }

  read(event: RunEvent): void {
    this.#nowMs = Math.max(this.#nowMs, event.timeMs);
    this.#errorPaths.read(event);
    if (event.kind === "input") this.#inputCount += 1;
    else if (event.kind === "step-begin")
      this.#step = { startMs: event.timeMs, firstInput: this.#inputCount, reachedSinks: new Set() };
    else if (event.kind === "sink-read") {
      const { firstInput, reachedSinks } = this.#step;
      if (event.arrived.some((input) => input >= firstInput)) reachedSinks.add(event.sink);
    } else if (event.kind === "step-end") {
      if (event.outcome === "missed") this.#onMiss(event.name);
    } else if (event.kind === "given-up") this.#withdrawLast();
  }

  /**
   * For a service with a sink or a check, a set plans only for requests that recur, unlike the writes that a consumer makes at
   * its start. The others are tried too, because they may recur slowly. The calls to a dependency must always recur.
   * Traffic that begins to recur after the last round, as on an error path, adds nothing to the plan.
   * The steps for the other writes to a dependency are tried but not planned, because any of those may cease.
   */
  planned(): readonly Point[] {
    const { situation } = this.#config;
    const hasSink = situation.isService && (situation.sink !== null || situation.hasCheck);
    const isOwed = (point: ScenarioPoint): boolean =>
      (!hasSink && point.steps[0].endpoint === undefined) || this.#recurs(point);
    return this.#selected.flatMap((selected) =>
      this.#pointsOf(selected).filter(
        (point) => point.steps[0].operation === undefined && (selected.isNamed || isOwed(point)),
      ),
    );
  }

  leftOutByQuick(): readonly string[] | null {
    if (!isQuickRun(this.#names)) return null;
    const idsOf = (names: readonly string[]): string[] =>
      scenariosOf(names, this.#config)
        .flatMap((selected) => this.#pointsOf(selected))
        .map(({ id }) => id);
    const chosen = new Set(idsOf(this.#names));
    return idsOf(["default"]).filter((id) => !chosen.has(id));
  }

  /** A command that runs once may be short, so brief scenarios follow each other without a pause. */
  next(stepTimeoutMs: number): readonly Point[] {
    const { situation, application, outageMs } = this.#config;
    const open = this.#open();
    const isHurried = !situation.isService && !application.repeats && this.#count === 0;
    const end = open.findIndex(
      ({ steps: [{ scenario }] }) => !isHurried || this.#scenarioOf(scenario).isBrief !== true,
    );
    const points = end === -1 ? open : open.slice(0, end + 1);
    return points.map(({ id, steps: [aim] }, index) => {
      this.#begun.add(id);
      this.#latest.set(aim.scenario, { id, steps: [aim] });
      this.#errorPaths.begin({ id, steps: [aim] }, this.#scenarioOf(aim.scenario));
      const timeoutMs = timeoutOf(this.#intervalOf(aim));
      const step = {
        ...aim,
        seed: this.#random.uint32(),
        timeoutMs: Math.ceil(Math.min(timeoutMs, stepTimeoutMs)),
        ...(outageMs !== undefined && { outageMs }),
        ...(index === points.length - 1 && { pauseMs: this.#choosePauseMs() }),
      };
      return { id, steps: [step] };
    });
  }

  /** At the end of a round, waits for the first commits, then fills the duration with further rounds, and then begins the last scenarios. */
  async waitForMore(until: Until, endMs: number): Promise<boolean> {
    this.#endMs = endMs;
    const waitForPoint = async (isExpected: (nowMs: number) => boolean): Promise<boolean> => {
      await until((nowMs) => {
        this.#nowMs = nowMs;
        return this.#open().length > 0 || !isExpected(nowMs);
      });
      return this.#open().length > 0;
    };
    const mayGrow = this.#count === 0 && this.named.length + this.fromSets.length > 0;
    if (await waitForPoint((nowMs) => mayGrow && expectsFirstCommit(this.#traffic, nowMs)))
      return true;
    if (this.#nowMs < endMs) {
      this.#beginRound();
      await waitForPoint((nowMs) => nowMs < endMs);
    }
    // A trial that ends before its duration is over does not owe the last scenarios.
    return this.#nowMs < endMs || this.#beginLast();
  }

  /** Every step of a plan must hit, and its first scenario may have to wait for the application to start. */
  replayOf(played: readonly PlanStep[], isExcused: (step: PlanStep) => boolean): PlanStep[] {
    const steps = withoutSteps(played, isExcused);
    const [first, ...rest] = steps;
    if (first === undefined || !("scenario" in first)) return steps;
    const timeoutMs = Math.max(first.timeoutMs ?? 0, this.#config.startTimeoutMs);
    return withStartTimeout([{ ...first, timeoutMs: undefined }, ...rest], timeoutMs);
  }

  /** Begins another round, in a random order. */
  #beginRound(): void {
    this.#count += 1;
    this.#begun.clear();
    this.#order = shuffled(this.#random, this.#selected);
  }

  /** Ends the rounds, and begins the scenarios that must come after them. Returns whether there are any. */
  #beginLast(): boolean {
    // A command that runs once gets further rounds if it has new traffic.
    if (this.#config.situation.isService && this.#recurringAtEnd === null) {
      const points = [...this.#selected, ...this.#last].flatMap((each) => this.#pointsOf(each));
      this.#recurringAtEnd = new Set(
        points.filter((each) => this.#recurs(each)).map(({ id }) => id),
      );
    }
    if (this.#last.length === 0) return false;
    this.#order = this.#last.splice(0);
    this.#selected.push(...this.#order);
    this.#isOver = true;
    return true;
  }

  /** Even a pause of 0 ends a point, after which the run waits until new input has come through each partition. */
  #choosePauseMs(): number {
    const { minMs, maxMs } = LATER_PAUSE;
    const { hasFeed, sink } = this.#config.situation;
    if (this.#count > 0) return minMs + randomBelow(this.#random, maxMs - minMs);
    return hasFeed && sink !== null ? 0 : TIMES.pointPauseMs;
  }

  #recurs({ id, steps: [step] }: ScenarioPoint): boolean {
    return this.#recurringAtEnd?.has(id) ?? this.#intervalOf(step)?.isSteady === true;
  }

  /** A block may end the run among the last scenarios. The others of a set are then no longer owed. */
  #withdrawLast(): void {
    this.#selected = this.#selected.filter(
      ({ name, isNamed }) =>
        isNamed || this.#scenarioOf(name).stage !== "irreversible" || this.#latest.has(name),
    );
  }

  #onMiss(name: string): void {
    const point = this.#latest.get(name);
    const step = point?.steps[0] ?? { scenario: name };
    // A write on an error path comes back with each fault, and has ceased again by the next step.
    for (const [source, lastMs] of this.#sourcesOf(step))
      this.#ceased.set(source, step.operation === undefined ? lastMs : Infinity);
    this.#areWritesIncidental ||= isForWrites(this.#scenarioOf(name)) && this.#hasBypassedWrites();
    // The traffic may only have paused: a consumer sends no fetch while it works through a long batch.
    const id = this.planned().find((each) => each.id === point?.id)?.id;
    if (id === undefined || this.#retried.has(id)) return;
    this.#retried.add(id);
    this.#begun.delete(id);
  }

  /** Whether input has gone all the way to the sinks during the latest step, and nothing was written meanwhile. */
  #hasBypassedWrites(): boolean {
    const { startMs, reachedSinks } = this.#step;
    const sinkCount = Math.max(
      1,
      this.#config.delivery.sinks.filter(({ isAlternative }) => !isAlternative).length,
    );
    return (
      reachedSinks.size >= sinkCount && (this.#traffic.intervalOf(WRITES)?.lastMs ?? 0) < startMs
    );
  }

  /** Only the first round, and the scenarios that follow the last, are played to their end after the duration. */
  #open(): ScenarioPoint[] {
    if (this.#count > 0 && !this.#isOver && this.#nowMs >= this.#endMs) return [];
    const points = this.#order.flatMap((selected) =>
      [...this.#pointsOf(selected), ...this.#errorPaths.pointsOf(selected.name)].map(
        (point, repetition) => ({ point, repetition, stage: this.#stageOf(selected) }),
      ),
    );
    // No step leaves its stage. Within one, the scenarios that the user has named keep their order. Otherwise each kind of
    // step is played once before any is repeated for another output.
    const isNamed = this.named.length > 0;
    if (this.#count === 0)
      points.sort((a, b) => a.stage - b.stage || (isNamed ? 0 : a.repetition - b.repetition));
    return points.flatMap(({ point }) =>
      this.#isAlive(point) && !this.#begun.has(point.id) ? point : [],
    );
  }

  #isAlive({ steps: [step] }: ScenarioPoint): boolean {
    return this.#sourcesOf(step).some(([name, lastMs]) => lastMs > (this.#ceased.get(name) ?? 0));
  }

  /** A command is never restarted, so it has no stages. */
  #stageOf({ name }: Selected): number {
    if (!this.#config.situation.isService) return 0;
    return STAGES.indexOf(this.#scenarioOf(name).stage ?? "ordinary");
  }

  #pointsOf(selected: Selected): ScenarioPoint[] {
    const { name, isNamed } = selected;
    const scenario = this.#scenarioOf(selected.name);
    if (!isNamed && this.#areWritesIncidental && isForWrites(scenario)) return [];
    if (selected.awaitsEarlyCommit === true && !this.#commits.hasCommittedEarly) return [];
    return aimsOf(selected, scenario, this.#traffic, this.#config.situation).map(
      ({ label, ...aim }) => ({ id: name + label, steps: [{ scenario: name, ...aim }] }),
    );
  }

  #intervalOf(step: ScenarioStep): Interval | null {
    return intervalOf(step, this.#scenarioOf(step.scenario), this.#traffic);
  }

  /** Returns the sources of the traffic at which a step aims, which are APIs or a dependency, each with the time of its last traffic. */
  #sourcesOf(step: ScenarioStep): [source: string, lastMs: number][] {
    const { apis } = this.#scenarioOf(step.scenario);
    return step.endpoint === undefined
      ? apis.map((api) => [api, this.#traffic.intervalOf([api])?.lastMs ?? 0])
      : [
          [
            `${step.operation ?? "all"} calls to ${step.endpoint}`,
            this.#intervalOf(step)?.lastMs ?? 0,
          ],
        ];
  }

  #scenarioOf(name: string): AnyScenario {
    return must(this.#config.scenarios.get(name), "the scenario must exist");
  }
}
