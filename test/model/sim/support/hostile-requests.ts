import type { Api } from "../../../../src/protocol/apis.ts";
import { type FieldPlan, planMessage, type TypePlan } from "../../../../src/protocol/codec/plan.ts";
import type { Struct } from "../../../../src/protocol/requests/layout.ts";

export interface HostileRequest {
  readonly api: Api;
  readonly version: number;
  readonly body: Struct;
  readonly description: string;
  /** Whether the broker must close the connection. */
  readonly exceedsLimit: boolean;
}

/** The fields that lead from a request to one of its arrays. */
type Path = readonly FieldPlan[];

const LONG_NAME = "x".repeat(32_000);
/** The largest partition count that a single topic may be created with. */
const LARGE_COUNT = 9_999;

/**
 * Derives requests from an API's schema, by enlarging each of its arrays in several ways. `build`
 * returns an ordinary request in which the given arrays have an entry.
 */
export function* hostileRequests(
  api: Api,
  version: number,
  build: (arrays: readonly string[]) => Struct,
  { many, tooMany }: { readonly many: number; readonly tooMany: number },
): Generator<HostileRequest> {
  const plan = planMessage(api.request, version, "shipped");
  const request = (description: string, body: unknown, exceedsLimit = false): HostileRequest => ({
    api,
    version,
    body: body as Struct,
    description: `v${version} ${description}`,
    exceedsLimit,
  });
  for (const path of arraysIn(plan)) {
    const names = path.map(({ name }) => name);
    const ordinary = build(names);
    const element = elementOf(path.at(-1)!.type);
    const entry = firstEntry(ordinary, path) ?? blank(element);
    const filled = (entryAt: (index: number) => unknown, length = many, base = ordinary) =>
      withEntries(
        base,
        path,
        Array.from({ length }, (_, index) => entryAt(index)),
      );
    const distinct = (index: number) => numbered(element, entry, index);
    const array = names.join(".");
    yield request(
      `${array}: repeated`,
      filled(() => entry),
    );
    // A null array stands for all topics, partitions or keys.
    const wildcard = replaced(
      element,
      entry,
      (field) => field.type.kind === "array" && field.isNullable,
      null,
    );
    if (wildcard !== entry)
      yield request(
        `${array}: wildcards`,
        filled(() => wildcard),
      );
    const large = replaced(element, entry, ({ type }) => type.kind === "int32", LARGE_COUNT);
    if (large !== entry) {
      yield request(
        `${array}: large counts`,
        filled((index) => numbered(element, large, index)),
      );
    }
    yield request(`${array}: distinct`, filled(distinct));
    const named = withLongNames(plan, ordinary, path);
    if (named !== ordinary)
      yield request(`${array}: long names`, filled(distinct, many, named), true);
    const empty = blank(element);
    yield request(
      `${array}: too many`,
      filled(() => empty, tooMany),
      true,
    );
  }
  yield request("long names", replaced(plan, build([]), isString, LONG_NAME));
  yield request("large counts", replaced(plan, build([]), isCount, 2 ** 31 - 1));
}

const isString = ({ type }: FieldPlan) => type.kind === "string";
const isCount = ({ type, name }: FieldPlan) => type.kind === "int32" && !name.endsWith("Ms");
const elementOf = (type: TypePlan) => (type.kind === "array" ? type.element : type);
const fieldsOf = (type: TypePlan) => (type.kind === "struct" ? type.ordinary : []);

function arraysIn(type: TypePlan): Path[] {
  return fieldsOf(type)
    .filter((field) => field.type.kind === "array")
    .flatMap((field) => [
      [field],
      ...arraysIn(elementOf(field.type)).map((rest) => [field, ...rest]),
    ]);
}

function firstEntry(value: Struct, path: Path): Struct | undefined {
  return path.reduce<Struct | undefined>(
    (outer, { name }) => (outer?.[name] as Struct[] | null)?.[0],
    value,
  );
}

/** Replaces the array at `path`. */
function withEntries(value: Struct, [field, ...rest]: Path, entries: unknown[]): Struct {
  if (rest.length === 0) return { ...value, [field!.name]: entries };
  const inner = firstEntry(value, [field!]) ?? (blank(elementOf(field!.type)) as Struct);
  return { ...value, [field!.name]: [withEntries(inner, rest, entries)] };
}

/** Lengthens the strings of the innermost struct that encloses the array at `path` and has any. */
function withLongNames(type: TypePlan, value: Struct, [field, ...rest]: Path): Struct {
  const inner = firstEntry(value, [field!]);
  if (rest.length > 0 && inner !== undefined) {
    const named = withLongNames(elementOf(field!.type), inner, rest);
    if (named !== inner) return { ...value, [field!.name]: [named] };
  }
  return replaced(type, value, isString, LONG_NAME) as Struct;
}

/** Sets the matching fields of a struct. Returns `value` itself if there are none. */
function replaced(
  type: TypePlan,
  value: unknown,
  matches: (field: FieldPlan) => boolean,
  by: unknown,
): unknown {
  return fieldsOf(type)
    .filter(matches)
    .reduce((struct, { name }) => ({ ...(struct as Struct), [name]: by }), value);
}

/** Makes an entry unique through its first name or index. */
function numbered(type: TypePlan, value: unknown, index: number): unknown {
  if (type.kind === "string") return `name-${index}`;
  if (type.kind === "int32") return index;
  const key = fieldsOf(type).find((field) => isString(field) || isCount(field));
  if (key === undefined) return value;
  return { ...(value as Struct), [key.name]: numbered(key.type, null, index) };
}

/** Returns the smallest value of a type. */
function blank(type: TypePlan): unknown {
  if (type.kind === "struct") {
    return Object.fromEntries(
      type.ordinary.map((field) => [field.name, field.defaultValue ?? blank(field.type)]),
    );
  }
  const byKind: Struct = { string: "", array: [], bytes: Buffer.alloc(0) };
  return byKind[type.kind] ?? 0;
}
