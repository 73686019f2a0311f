// Lists the fault points of an application: each kind of request that it sends, times each outcome that Kafka can
// give it. The list is a function of the state, and grows as results reveal the requests of recoveries.
// Enumeration with reduction follows Filibuster (Meiklejohn et al., SoCC 2021).
import { TIMES } from "../../../audit/checks/common/times.ts";
import { capabilitiesFor, isApplicationFault } from "../../../faults/table.ts";
import { outcomesOf } from "../../outcomes/catalogue.ts";
import type { RequestTraits } from "../../outcomes/types.ts";
import type { TriggerApi } from "../../../faults/model/fault-target.ts";
import {
  type Aim,
  type SearchPoint,
  pointOf,
  type RankedOutcome,
  scenarioPointOf,
} from "./point.ts";
import { Selection } from "./selection.ts";
import type { State } from "./state.ts";
import type { SteadyRequest, Survey } from "./survey.ts";

const RESTART_MS = 4_000;
/** The faults that every cluster has routinely, in the order in which they are preferred to provoke a request. */
const ROUTINE_FAULTS: readonly string[] = [
  "move-leader",
  "move-coordinator",
  "rebalance",
  "drop-request",
];
/** The APIs by which a shutdown can lose or repeat work. */
const SHUTDOWN_APIS: ReadonlySet<TriggerApi> = new Set([
  "Produce",
  "OffsetCommit",
  "EndTxn",
  "LeaveGroup",
]);
/** The groups of outcomes that the code which starts a client tends to handle differently from the client's own loop. */
const STARTUP_GROUPS: ReadonlySet<string> = new Set([
  "connection",
  "retriable",
  "persistent",
  "fatal",
]);

/** Returns the points that are known in this state, of all shards. The points of one subject are adjacent. */
export function pointsOf({ survey, results, settings }: State): SearchPoint[] {
  return survey === null ? [] : new Enumeration(survey, results, settings).points();
}

class Enumeration {
  readonly #survey: Survey;
  readonly #results: State["results"];
  readonly #settings: State["settings"];
  readonly #selection: Selection;

  constructor(survey: Survey, results: State["results"], settings: State["settings"]) {
    this.#survey = survey;
    this.#results = results;
    this.#settings = settings;
    this.#selection = new Selection(settings.names);
  }

  points(): SearchPoint[] {
    const direct = [
      ...this.#survey.steady.flatMap((request) => this.#steadyPoints(request)),
      ...this.#survey.scenarios.map((scenario) => scenarioPointOf(scenario, this.#settings)),
    ].filter(
      (point) =>
        this.#selection.has(point) || (point.isRoutine && this.#selection.needsRoutineEvents),
    );
    // Which event provokes a request must not depend on which job happens to finish first.
    if (
      direct.some(
        ({ id, isRoutine }) => isRoutine && (this.#results[id]?.state ?? "untried") === "untried",
      )
    )
      return direct;
    const restart = direct.find(({ outcome }) => outcome === "application-restart");
    const others = [
      ...this.#occasionalPoints(direct, restart),
      ...(restart === undefined ? [] : this.#shutdownPoints(restart)),
      ...(this.#settings.depth === 2 ? direct.flatMap((first) => this.#pairsOf(first)) : []),
    ];
    return [...direct, ...others.filter((point) => this.#selection.has(point))];
  }

  #steadyPoints({ traits, topic, group, intervalMs, timeoutMs }: SteadyRequest): SearchPoint[] {
    const aim = {
      subject: `${traits.api}${topic === undefined ? "" : ` to ${topic}`}${group === undefined ? "" : ` of ${group}`}`,
      traits,
      ways: [{ before: [], trigger: { topic, group, timeoutMs } }],
      leadMs: intervalMs,
    };
    return this.#outcomesOf(traits).map((outcome) => {
      const { fault, repeatMs } = outcome.step;
      const isRoutine =
        ROUTINE_FAULTS.includes(fault.kind) &&
        repeatMs === undefined &&
        providesRecovery(traits.api, this.#survey);
      const point = pointOf(aim, outcome, isRoutine ? TIMES.longPointPauseMs : undefined);
      // Whether one request names several partitions is a matter of timing.
      return {
        ...point,
        isRequired: outcome.step.partial !== true,
        isRoutine,
        shardKey: isRoutine ? null : point.id,
      };
    });
  }

  /** Each occasional request gets all outcomes once: in a recovery if one provokes it, or else at a start. */
  #occasionalPoints(
    direct: readonly SearchPoint[],
    restart: SearchPoint | undefined,
  ): SearchPoint[] {
    const causes = direct
      .filter(({ hitsApplication }) => !hitsApplication)
      .toSorted(byPreferenceAsCause);
    const provoked = causes.flatMap((cause) =>
      this.#provokedBy(cause).map((traits) => ({ cause, traits })),
    );
    const atStartup =
      restart === undefined
        ? []
        : this.#provokedBy(restart).filter(({ api }) => api !== "LeaveGroup");
    const isAtStartup = (api: TriggerApi): boolean => atStartup.some((each) => each.api === api);
    // A fault that makes the application exit reveals the requests of a start, not of a recovery.
    const inRecovery = Map.groupBy(
      provoked.filter(({ cause, traits }) => cause.isRoutine || !isAtStartup(traits.api)),
      ({ traits }) => traits.api,
    );
    return [
      ...[...inRecovery.values()].flatMap((each) => this.#recoveryPoints(each)),
      ...(restart === undefined
        ? []
        : atStartup.flatMap((traits) =>
            this.#startupPoints(traits, restart, inRecovery.has(traits.api)),
          )),
      // A point that has been played stays, even if a recovery turns out to provoke its request too.
      ...this.#survey.atFirstStart.flatMap((traits) => {
        const isCovered = inRecovery.has(traits.api) || isAtStartup(traits.api);
        return this.#firstStartPoints(traits).filter(({ id }) => !isCovered || id in this.#results);
      }),
    ];
  }

  #recoveryPoints(provoked: readonly [Provoked, ...Provoked[]]): SearchPoint[] {
    const [{ traits, cause }] = provoked;
    const causes = provoked.map((each) => each.cause).slice(0, 2);
    const aim = this.#aimAfter(`${traits.api} in a recovery`, traits, "recovery", causes);
    return this.#outcomesOf(traits).map((outcome) => {
      const point = pointOf(aim, outcome);
      return cause.isRoutine ? point : { ...point, shardKey: null };
    });
  }

  /** A restart costs more than a recovery. If both provoke a request, it gets fewer outcomes here, and later. */
  #startupPoints(
    traits: RequestTraits,
    restart: SearchPoint,
    isInRecovery: boolean,
  ): SearchPoint[] {
    const aim = this.#aimAfter(`${traits.api} at startup`, traits, "startup", [restart]);
    if (!isInRecovery) return this.#outcomesOf(traits).map((outcome) => pointOf(aim, outcome));
    return this.#mainOutcomesOf(traits)
      .filter(({ group }) => STARTUP_GROUPS.has(group))
      .map((outcome) => pointOf(aim, outcome))
      .map((point) => ({ ...point, rank: point.rank + 1 }));
  }

  #firstStartPoints(traits: RequestTraits): SearchPoint[] {
    const aim = {
      subject: `${traits.api} at the first start`,
      traits,
      ways: [
        { before: [], trigger: { during: "startup", timeoutMs: TIMES.provokedTimeoutMs.startup } },
      ],
      leadMs: RESTART_MS,
    } as const;
    return this.#outcomesOf(traits).map((outcome) => ({
      ...pointOf(aim, outcome, TIMES.longPointPauseMs),
      isAtFirstStart: true,
    }));
  }

  #shutdownPoints(restart: SearchPoint): SearchPoint[] {
    const { steady, atShutdown, situation } = this.#survey;
    const requests = Map.groupBy(
      [...steady.map(({ traits }) => traits), ...atShutdown],
      ({ api }) => api,
    );
    return [...requests].flatMap(([api, [traits]]) => {
      if (!SHUTDOWN_APIS.has(api)) return [];
      const aim = this.#aimAfter(`${api} at shutdown`, traits, "shutdown", [restart]);
      return this.#mainOutcomesOf(traits)
        .filter(
          ({ estimatedMs, isFatal }) =>
            estimatedMs <= TIMES.quickAtShutdownMs && (situation.survivesKill || !isFatal),
        )
        .map((outcome) => pointOf(aim, outcome));
    });
  }

  /** Returns the points that add a second fault to a likely one: for its retry, or for a request that it provokes. */
  #pairsOf(first: SearchPoint): SearchPoint[] {
    const isLikely =
      first.rank <= 0 &&
      first.estimatedMs <= TIMES.quickPointMs &&
      first.outcome !== "application-restart";
    if (!isLikely || this.#results[first.id]?.state !== "survived" || !this.#selection.has(first))
      return [];
    const requests = [first.traits ?? [], this.#provokedBy(first)].flat();
    return requests.flatMap((traits) => {
      const aim = this.#aimAfter(`${traits.api} after ${first.id}`, traits, "recovery", [first]);
      return this.#mainOutcomesOf(traits)
        .filter(({ likelihood }) => likelihood === "routine")
        .map((outcome): SearchPoint => ({
          ...pointOf(aim, outcome),
          description: `${first.description} Then, for the next ${traits.api} request: ${outcome.description}`,
          faultCount: 2,
          rank: traits === first.traits ? 0 : 1,
          shardKey: first.id,
        }));
    });
  }

  /** Aims at a request that each of `causes` provokes. */
  #aimAfter(
    subject: string,
    traits: RequestTraits,
    during: keyof typeof TIMES.provokedTimeoutMs,
    causes: readonly SearchPoint[],
  ): Aim {
    const [first] = causes;
    return {
      subject,
      traits,
      ways: causes.map(({ steps }) => ({
        before: steps.map((step) => ({ ...step, pauseMs: undefined })),
        trigger: { during, timeoutMs: TIMES.provokedTimeoutMs[during] },
      })),
      leadMs:
        first === undefined
          ? 0
          : (this.#results[first.id]?.durationMs ?? first.estimatedMs) - pauseOf(first),
    };
  }

  #provokedBy({ id }: SearchPoint): readonly RequestTraits[] {
    const result = this.#results[id];
    return result?.state === "survived" ? result.provoked : [];
  }

  #outcomesOf(traits: RequestTraits): RankedOutcome[] {
    const { situation, capabilities, steady, atFirstStart } = this.#survey;
    const applicationApis = [...steady.map((each) => each.traits), ...atFirstStart].map(
      ({ api }) => api,
    );
    const outcomes = outcomesOf({ ...traits, applicationApis }, situation).filter(({ step }) =>
      capabilitiesFor(step.fault).every((each) => capabilities.includes(each)),
    );
    return outcomes.map((outcome) => ({
      ...outcome,
      isRepresentative: outcomes.find(({ group }) => group === outcome.group) === outcome,
    }));
  }

  /** Returns one quick outcome of each group, except those that restart the application. */
  #mainOutcomesOf(traits: RequestTraits): RankedOutcome[] {
    return this.#outcomesOf(traits).filter(
      ({ isRepresentative, estimatedMs, step }) =>
        isRepresentative && estimatedMs <= TIMES.quickPointMs && !isApplicationFault(step.fault),
    );
  }
}

interface Provoked {
  readonly cause: SearchPoint;
  readonly traits: RequestTraits;
}

function pauseOf({ steps }: SearchPoint): number {
  return steps.at(-1)?.pauseMs ?? 0;
}

/** Whether routine events are aimed at this API. One API stands for each of the brokers that a client talks to. */
function providesRecovery(api: TriggerApi, { steady }: Survey): boolean {
  const hasHeartbeat = steady.some(({ traits }) => traits.api.endsWith("Heartbeat"));
  return (
    /^(Produce|Fetch|EndTxn|\w*Heartbeat)$/.test(api) || (api === "OffsetCommit" && !hasHeartbeat)
  );
}

function byPreferenceAsCause(a: SearchPoint, b: SearchPoint): number {
  const rankOf = ({ isRoutine, steps: [step] }: SearchPoint): number => {
    return isRoutine && step !== undefined && "fault" in step
      ? ROUTINE_FAULTS.indexOf(step.fault.kind)
      : ROUTINE_FAULTS.length;
  };
  return rankOf(a) - rankOf(b) || a.rank - b.rank;
}
