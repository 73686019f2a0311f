// The requests of an application, as an exploration has observed them. A survey is plain JSON, and part of the saved state.
import { Occurrences } from "../../../audit/checks/common/occurrences.ts";
import { TIMES } from "../../../audit/checks/common/times.ts";
import type { ObservedTraffic } from "../../../audit/checks/processes/process-traffic.ts";
import type { RunEvent } from "../../../timeline/run-events.ts";
import type { EventReader } from "../../../timeline/writer.ts";
import type { Capability } from "../../../faults/model/faults.ts";
import type { RequestTraits } from "../../outcomes/types.ts";
import { DEFAULT_OUTAGE_MS } from "../../../faults/play.ts";
import {
  type AnyScenario,
  aimsOf,
  estimatedMsOf,
  intervalOf,
  isDefaultIn,
  isForSchemaRegistry,
  requestTimeoutOf,
  timeoutOf,
  type TrafficView,
} from "../../../faults/selection.ts";
import { TRIGGER_APIS, type TriggerApi } from "../../../faults/model/fault-target.ts";
import type { Situation } from "../../../faults/model/types.ts";
import type { RequestLogEntry } from "../../../intercept/supervised/request-log.ts";
import type { RunConfig } from "../config/config.ts";

/** The APIs that a client sends for as long as it works. */
const STEADY_APIS: ReadonlySet<TriggerApi> = new Set([
  "Produce",
  "Fetch",
  "OffsetCommit",
  "Heartbeat",
  "ConsumerGroupHeartbeat",
  "AddPartitionsToTxn",
  "AddOffsetsToTxn",
  "TxnOffsetCommit",
  "EndTxn",
]);
/** The max number of topics or groups that get their own points for one API. */
const MAX_NAMES_PER_API = 4;
/** How far an outage goes past a timeout, so that the client notices it. */
const PAST_TIMEOUT_MS = 2_000;

/** The application's behaviour in the run without faults. */
export interface Survey {
  readonly situation: Situation;
  readonly capabilities: readonly Capability[];
  readonly steady: readonly SteadyRequest[];
  /** The other requests before the application was stopped, which are those of its first start. */
  readonly atFirstStart: readonly RequestTraits[];
  readonly atShutdown: readonly RequestTraits[];
  /** The scenarios that apply to it. */
  readonly scenarios: readonly SurveyedScenario[];
}

/** A kind of request that recurs. It has a topic or a group only if the application uses several. */
export interface SteadyRequest {
  readonly traits: RequestTraits;
  readonly topic?: string | undefined;
  readonly group?: string | undefined;
  /** The typical time between two requests, in milliseconds. */
  readonly intervalMs: number;
  /** How long to wait for one, in milliseconds. */
  readonly timeoutMs: number;
}

/** A scenario and its aim. */
export interface SurveyedScenario {
  readonly name: string;
  readonly description: string;
  readonly topic?: string | undefined;
  /** The name of the dependency, for a scenario on one. */
  readonly endpoint?: string | undefined;
  /** One of several kinds of write to that dependency. */
  readonly operation?: string | undefined;
  /** The name of the program, for a crash of one among several. */
  readonly process?: string | undefined;
  /** Whether the calls that it aims at may be those of a start or of an error path, so that it need not hit. */
  readonly isOptional?: boolean | undefined;
  /** Set for a longer outage than usual, which ends just past one of the clients' timeouts. */
  readonly outageMs?: number | undefined;
  readonly isDefault: boolean;
  readonly hitsApplication: boolean;
  readonly estimatedMs: number;
  readonly timeoutMs: number;
}

/** The requests of some period, reduced to their traits. Its size does not grow with their number. */
export class RequestSample {
  readonly #kinds = new Map<string, SampledKind>();

  /** Ignores the entry of a response. */
  add(request: RequestLogEntry): void {
    const traits = traitsOf(request);
    if (traits === null || request.errors !== null) return;
    // A consumer fetches all of its topics in one request, so only writes are told apart by topic.
    const topics =
      traits.api === "Produce" ? request.topics.map(({ topic }) => topic) : [undefined];
    const group = TRIGGER_APIS[traits.api] === "group" ? request.groups[0] : undefined;
    for (const topic of topics) {
      const key = JSON.stringify([traits.api, topic, group]);
      const kind = this.#kinds.get(key) ?? {
        traits,
        topic,
        group,
        count: 0,
        firstMs: request.timestampMs,
        lastMs: 0,
      };
      this.#kinds.set(key, {
        ...kind,
        traits: mergeTraits(kind.traits, traits),
        count: kind.count + 1,
        lastMs: request.timestampMs,
      });
    }
  }

  /** The requests that clients send only on occasion, such as Metadata or JoinGroup, with one element per API. */
  get occasional(): RequestTraits[] {
    return this.all.filter(({ api }) => !STEADY_APIS.has(api));
  }

  /** One element per API. */
  get all(): RequestTraits[] {
    const byApi = Map.groupBy(this.#kinds.values(), ({ traits }) => traits.api);
    return Array.from(byApi.values(), (kinds) =>
      kinds.map(({ traits }) => traits).reduce(mergeTraits),
    );
  }

  /** Returns the kinds of request that recur, in the order of `STEADY_APIS`. */
  steady(traffic: TrafficView): SteadyRequest[] {
    return [...STEADY_APIS].flatMap((api) => {
      const kinds = [...this.#kinds.values()].filter(({ traits }) => traits.api === api);
      // With one topic or group, the trigger does not name it, because the application may generate the name in each run.
      const hasSeveral = kinds.length > 1;
      return kinds
        .sort((a, b) => b.count - a.count)
        .slice(0, MAX_NAMES_PER_API)
        .map(({ traits, topic, group, count, firstMs, lastMs }) => ({
          traits,
          ...(hasSeveral && { topic, group }),
          intervalMs:
            count > 1
              ? (lastMs - firstMs) / (count - 1)
              : (traffic.intervalOf([api])?.maxGapMs ?? 0),
          timeoutMs: requestTimeoutOf(traffic, [api]),
        }));
    });
  }
}

interface SampledKind extends Pick<SteadyRequest, "traits" | "topic" | "group"> {
  readonly count: number;
  readonly firstMs: number;
  readonly lastMs: number;
}

/** Whether a client sends requests of this API for as long as it works. */
export function isSteadyApi(api: TriggerApi): boolean {
  return STEADY_APIS.has(api);
}

/** Sums up the timeline of a trial without faults. */
export class SurveyReader implements EventReader {
  readonly #traffic: ObservedTraffic;
  /** The requests before and after the application was told to stop. */
  readonly #running = new RequestSample();
  readonly #stopping = new RequestSample();
  /** The calls to each dependency. The trial ends with its baseline, so only their span shows that calls without an id recur. */
  readonly #calls = new Map<string | undefined, Occurrences>();
  #stopMs = Infinity;

  constructor(traffic: ObservedTraffic) {
    this.#traffic = traffic;
  }

  read(event: RunEvent): void {
    if (event.kind === "phase" && event.phase === "stopping") this.#stopMs = event.timeMs;
    if (event.kind === "dependency-call")
      this.#calls.getOrInsertComputed(event.endpoint, () => new Occurrences()).add(event.startMs);
    if (event.kind !== "request") return;
    (event.request.timestampMs < this.#stopMs ? this.#running : this.#stopping).add(event.request);
  }

  /** A scenario that the user has `named` is included even if an exploration leaves it out by default. */
  surveyOf(
    { situation, scenarios, skip, outageMs = DEFAULT_OUTAGE_MS }: RunConfig,
    ofTarget: readonly Capability[],
    named: readonly string[],
  ): Survey {
    const capabilities: Capability[] = [...ofTarget, "application"];
    const steady = this.#running.steady(this.#traffic);
    const outagesMs = [outageMs, ...longerOutagesOf(steady, this.#traffic, outageMs)];
    return {
      situation,
      capabilities,
      steady,
      atFirstStart: this.#running.occasional,
      atShutdown: this.#stopping.all,
      scenarios: [...scenarios]
        .filter(([, scenario]) => scenario.needs.every((each) => capabilities.includes(each)))
        .filter(
          ([, { apis }]) =>
            apis.length === 0 || steady.some(({ traits }) => apis.includes(traits.api)),
        )
        .filter(([name]) => !skip.includes(name))
        .filter(([, { appliesTo }]) => appliesTo?.(situation) !== false)
        .filter(([name, scenario]) => named.includes(name) || isExplored(scenario, situation))
        .flatMap(([name, scenario]) => stepsOf(name, scenario, this.#traffic, situation, outagesMs))
        .filter(
          ({ isOptional, endpoint }) =>
            isOptional !== true || this.#calls.get(endpoint)?.isSteady === true,
        ),
    };
  }
}

function isExplored({ isExplored: option = true }: AnyScenario, situation: Situation): boolean {
  return typeof option === "boolean" ? option : option(situation);
}

/** Returns the outages that end just past each timeout which a client has announced, and past Java's delivery timeout. */
function longerOutagesOf(
  steady: readonly SteadyRequest[],
  { maxTimeoutMs, memberTimeouts }: ObservedTraffic,
  outageMs: number,
): number[] {
  const timeoutsMs = [
    ...steady.map(({ traits }) => traits.timeoutMs),
    ...Object.values(memberTimeouts),
    maxTimeoutMs,
    TIMES.deliveryTimeoutMs,
  ];
  return [...new Set(timeoutsMs)]
    .filter((timeoutMs) => timeoutMs >= outageMs && timeoutMs <= TIMES.maxRecoveryMs)
    .sort((a, b) => a - b)
    .map((timeoutMs) => timeoutMs + PAST_TIMEOUT_MS);
}

/** Returns a step for each aim of a scenario. An outage gets one for each of `outagesMs`, of which the first is the usual one. */
function stepsOf(
  name: string,
  scenario: AnyScenario,
  traffic: TrafficView,
  situation: Situation,
  outagesMs: readonly number[],
): SurveyedScenario[] {
  const { isDefaultForTopic: topicFilter } = scenario;
  const aims = aimsOf({ name, ...(topicFilter && { topicFilter }) }, scenario, traffic, situation);
  // The application may generate the name of its only topic in each run.
  const namesTopic = aims.length > 1 || topicFilter !== undefined;
  const lengths = outagesMs
    .slice(0, typeof scenario.estimatedMs === "function" ? undefined : 1)
    .map((ms, index) => ({
      estimatedMs: estimatedMsOf(scenario, ms),
      outageMs: index > 0 ? ms : undefined,
    }));
  return aims.flatMap(({ label: _label, topic, ...aim }) => {
    const interval = intervalOf(aim, scenario, traffic);
    const isRare =
      aim.endpoint !== undefined && interval?.isSteady !== true && !isForSchemaRegistry(scenario);
    return lengths.map((length) => ({
      name,
      description: scenario.description ?? `The scenario ${name}.`,
      isDefault: isDefaultIn(scenario, situation) && length.outageMs === undefined,
      hitsApplication: scenario.needs.includes("application"),
      topic: namesTopic ? topic : undefined,
      isOptional: aim.operation !== undefined || isRare,
      timeoutMs: timeoutOf(interval),
      ...length,
      ...aim,
    }));
  });
}

/** Returns null for a request that cannot trigger a fault. */
function traitsOf({
  api,
  apiVersion,
  sender,
  topics,
  transactionalIds,
}: RequestLogEntry): RequestTraits | null {
  if (!Object.hasOwn(TRIGGER_APIS, api)) return null;
  return {
    // The line above has checked the name.
    api: api as TriggerApi,
    apiVersion,
    acks: sender.acks,
    isIdempotent: sender.isIdempotent === true,
    isTransactional: transactionalIds.length > 0,
    hasSeveralPartitions: topics.flatMap(({ partitions }) => partitions).length > 1,
    timeoutMs: sender.timeoutMs,
  };
}

/** Returns the traits that allow only the outcomes which both requests can have, except for a partial error. */
export function mergeTraits(a: RequestTraits, b: RequestTraits): RequestTraits {
  return {
    ...a,
    apiVersion: Math.min(a.apiVersion, b.apiVersion),
    isIdempotent: a.isIdempotent && b.isIdempotent,
    isTransactional: a.isTransactional && b.isTransactional,
    hasSeveralPartitions: a.hasSeveralPartitions || b.hasSeveralPartitions,
    timeoutMs: Math.max(a.timeoutMs, b.timeoutMs),
  };
}
