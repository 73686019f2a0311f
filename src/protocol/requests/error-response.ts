import { ZERO_UUID } from "../../base/ids.ts";
import { type Api, APIS } from "../apis.ts";
import { type Field, type FieldKind, includesVersion } from "../codec/schema.ts";
import { errorCode, errorMessage, type ErrorName } from "../errors/kafka-error.ts";
import type { Layout, Struct } from "./layout.ts";
import { asEntry, elementsOf, type Target } from "./targets.ts";

/** An error to report for some of a request's targets. */
export interface Failure {
  readonly error: ErrorName;
  readonly apiVersion: number;
  readonly targets: readonly Target[];
  /**
   * Which error code reports the error if several levels have one. OffsetFetch, for example, has
   * one for the group and one for each partition.
   */
  readonly level: "outermost" | "innermost";
}

/** The values of a failed response's fields by type, for those without a default in the schema. */
const EMPTY_VALUES: Readonly<Record<Exclude<FieldKind, "struct">, unknown>> = {
  bool: false,
  int8: 0,
  int16: 0,
  uint16: 0,
  int32: 0,
  uint32: 0,
  float64: 0,
  int64: -1,
  wideInt64: -1,
  exactInt64: -1n,
  string: "",
  bytes: Buffer.alloc(0),
  uuid: ZERO_UUID,
  array: [],
};

/** The fields that Kafka sets to another value than that of their type. */
const UNKNOWN_VALUES: Readonly<Record<string, unknown>> = {
  nodeId: -1,
  port: -1,
  leaderId: -1,
  leaderEpoch: -1,
  producerEpoch: -1,
  metadata: "",
};

/**
 * Builds the response to a request that has failed, like `getErrorResponse` of Kafka's request
 * classes: it repeats the request's topics, partitions, groups or keys, each with the error.
 */
export function errorResponse(layout: Layout, failure: Failure): Struct {
  return withErrors(emptyStruct(layout.fields, failure.apiVersion), layout, failure);
}

/**
 * Builds the error response of an API whose results have no keys, and belong to the entries of the
 * request by position. Returns null for any other API.
 */
export function positionalErrorResponse(
  api: Api,
  request: Struct,
  error: ErrorName,
): Struct | null {
  const result = { errorCode: errorCode(error), errorMessage: errorMessage(error) };
  const oneFor = (entries: unknown, entry: Struct): Struct[] =>
    Array.isArray(entries) ? entries.map(() => entry) : [];
  if (api === APIS.createAcls)
    return { throttleTimeMs: 0, results: oneFor(request["creations"], result) };
  if (api !== APIS.deleteAcls) return null;
  return {
    throttleTimeMs: 0,
    filterResults: oneFor(request["filters"], { matchingAcls: [], ...result }),
  };
}

/** Copies a response, or one of its entries, and adds the failed targets to it. */
export function withErrors(struct: Struct, layout: Layout, failure: Failure): Struct {
  const { list, errorField } = layout;
  const entry = list?.kind === "entries" ? list.entry : null;
  const listed = failure.targets.filter((target) => entry?.keys.some(({ key }) => key in target));
  if (errorField !== null && (failure.level === "outermost" || listed.length === 0)) {
    const message = "errorMessage" in layout.fields ? errorMessage(failure.error) : undefined;
    return { ...struct, [errorField]: errorCode(failure.error), errorMessage: message };
  }
  if (list === null || entry === null) return struct;
  const entries = elementsOf(struct, list).map(asEntry);
  return {
    ...struct,
    [list.field]: withFailedEntries(entries, entry, { ...failure, targets: listed }),
  };
}

/** Adds the failed targets to a list. A topic that also has successful partitions keeps its one entry. */
function withFailedEntries(served: readonly Struct[], entry: Layout, failure: Failure): Struct[] {
  const identify = (keys: Struct): string =>
    entry.keys.map(({ field }) => keyText(keys[field])).join("\0");
  const entries = [...served];
  const indexes = new Map(entries.map((each, index) => [identify(each), index]));
  const targetsByIndex = new Map<number, Target[]>();
  const empty = emptyStruct(entry.fields, failure.apiVersion);
  for (const target of failure.targets) {
    const keys = Object.fromEntries(
      entry.keys.map(({ field, key }) => [field, target[key] ?? empty[field]]),
    );
    const index = indexes.get(identify(keys)) ?? entries.push({ ...empty, ...keys }) - 1;
    indexes.set(identify(keys), index);
    if (targetsByIndex.get(index)?.push(target) === undefined) targetsByIndex.set(index, [target]);
  }
  return entries.map((each, index) => {
    const targets = targetsByIndex.get(index);
    return targets === undefined ? each : withErrors(each, entry, { ...failure, targets });
  });
}

/** Makes a key comparable. All keys are scalars, except for the entity of a client quota. */
function keyText(key: unknown): unknown {
  return Array.isArray(key) ? JSON.stringify(key) : key;
}

function emptyStruct(fields: Layout["fields"], version: number): Struct {
  return Object.fromEntries(
    Object.entries(fields).map(([name, field]) => [name, emptyValue(name, field, version)]),
  );
}

function emptyValue(name: string, { kind, options, fields }: Field, version: number): unknown {
  if (options.default !== undefined) return options.default;
  if (options.tag !== undefined) return undefined;
  if (kind === "struct") return emptyStruct(fields ?? {}, version);
  if (name in UNKNOWN_VALUES) return UNKNOWN_VALUES[name];
  const { nullable } = options;
  const isNullable = nullable === true || (nullable && includesVersion(nullable, version));
  return kind === "string" && isNullable === true ? null : EMPTY_VALUES[kind];
}
