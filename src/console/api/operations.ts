// The HTTP API behind the console's pages. This folder has no Node imports, so the pages can use it.
//
// - Each operation is `POST /v1/console/NAME` (see `consolePathOf`) with a JSON object as its body.
// - A failure has a 4xx or 5xx status and a `ClusterErrorBody`, as in the control API. `CLOSED` (503)
//   means that no broker can be reached, and `TIMEOUT` (504) that the cluster did not complete the call.
// - A call needs the path prefix `/TOKEN` or `Authorization: Bearer TOKEN`, or else gets `FORBIDDEN` (403).
//   The pages themselves, `GET /` and `GET /assets/*`, need no token.
// - If `Session.hasControlApi` is true, the same origin also serves the control API: faults, `status`,
//   `logs` and `audit` (src/kit/control/api/operations.ts).
// - The pages poll. The server samples the cluster once for all of them, so a call every second is cheap.
import type { TopicExplanation } from "../../lab/matrix/topic-explanation.ts";
import type { NewRecord, ProducedRecord, RecordPage, RecordQuery } from "./records.ts";
import type {
  ActiveFaults,
  GroupDetails,
  GroupSummary,
  OpenTransaction,
  Overview,
  Page,
  PageQuery,
  PartitionDetails,
  PartitionLag,
  PartitionProblem,
  PartitionSummary,
  Rated,
  Sampled,
  Session,
  Timeline,
  TopicDetails,
  TopicSummary,
} from "./types.ts";

/** Enough for a record of the default max size as hex, or for the cursor of 100,000 partitions. */
export const MAX_CONSOLE_BODY_BYTES = 2 * 1024 * 1024;

type Empty = Readonly<Record<string, never>>;
type Topic = { readonly topic: string };
type Group = { readonly group: string };
/** Selects the names that contain this text, ignoring case. */
type Search = { readonly search?: string | undefined };

/** Everything that the pages can request. Each operation takes and returns one JSON object. */
export interface ConsoleOperations {
  /** Responds without contacting the cluster. */
  session(input: Empty): Promise<Session>;
  /** Also responds at once, whereas the control API's `status` reads and lists every partition. */
  activeFaults(input: Empty): Promise<ActiveFaults>;

  // Reads of the latest sample. They succeed while the cluster is unreachable; see `Sampled`.
  overview(input: Empty): Promise<Sampled<Overview>>;
  /** Sorted by name. Internal topics are left out unless `includesInternal` is true. */
  topics(
    input: PageQuery & Search & { readonly includesInternal?: boolean | undefined },
  ): Promise<Sampled<Page<Rated<TopicSummary>>>>;
  /** The partitions of one topic or of all, sorted by topic and index. */
  partitions(
    input: PageQuery & {
      readonly topic?: string | undefined;
      /** Only partitions with this problem. `"any"` selects all that have one. */
      readonly problem?: PartitionProblem | "any" | undefined;
    },
  ): Promise<Sampled<Page<Rated<PartitionSummary>>>>;
  /** Sorted by group id. With `topic`, only the groups that have committed an offset for it, and the share groups that read it. */
  groups(
    input: PageQuery & Search & { readonly topic?: string | undefined },
  ): Promise<Sampled<Page<Rated<GroupSummary>>>>;
  /** All partitions of the topics that a group has committed or is assigned, sorted by topic and index. */
  groupPartitions(input: Group & PageQuery): Promise<Sampled<Page<PartitionLag>>>;
  group(input: Group): Promise<Sampled<Rated<GroupDetails>>>;
  /** Oldest first. */
  transactions(input: PageQuery): Promise<Sampled<Page<Rated<OpenTransaction>>>>;
  timeline(input: Empty): Promise<Sampled<Timeline>>;
  /** Asks each replica for its offsets now. One that does not respond within a second has none. */
  partition(
    input: Topic & { readonly partition: number },
  ): Promise<Sampled<Rated<PartitionDetails>>>;

  // Requests to the cluster. They reject while it is unreachable.
  topic(input: Topic): Promise<TopicDetails>;
  /** The result of `holdfast explain`. `FAULTS` in src/lab/matrix/cells.ts describes each fault. */
  explain(
    input: Topic & { /** Default: "all". */ readonly acks?: "all" | 1 | 0 | undefined },
  ): Promise<TopicExplanation>;
  /** Browses or tails a topic. */
  records(input: RecordQuery): Promise<RecordPage>;

  // Changes. The next read reflects them.
  createTopic(
    input: Topic & {
      /** Default: the brokers' `num.partitions`. */
      readonly partitions?: number | undefined;
      /** Default: the brokers' `default.replication.factor`. */
      readonly replicationFactor?: number | undefined;
      readonly config?: Readonly<Record<string, string>> | undefined;
    },
  ): Promise<Empty>;
  /** Sets the given configs and leaves the others alone. Null resets a config to its default. */
  configureTopic(
    input: Topic & { readonly config: Readonly<Record<string, string | null>> },
  ): Promise<Empty>;
  /** Rejects an internal topic. */
  deleteTopic(input: Topic): Promise<Empty>;
  produce(input: NewRecord): Promise<ProducedRecord>;
}

export type ConsoleOperationName = keyof ConsoleOperations;
export type ConsoleInput<Name extends ConsoleOperationName> = Parameters<
  ConsoleOperations[Name]
>[0];
export type ConsoleOutput<Name extends ConsoleOperationName> = Awaited<
  ReturnType<ConsoleOperations[Name]>
>;

/** Returns an operation's path, such as `/v1/console/create-topic` for `createTopic`. */
export function consolePathOf(name: ConsoleOperationName): string {
  return `/v1/console/${name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
}
