import protobuf, { type Field, type INamespace, type NamespaceBase, type Type } from "protobufjs";
import type { Schema } from "../../timeline/run-events.ts";
import { BUILT_IN_PROTOS } from "./built-in-protos.generated.ts";
import { integerOf, isObject, mapValues, Mismatch, type ParsedSchema } from "./codec.ts";
import { referencesOf } from "./references.ts";

const WRAPPER = /^\.google\.protobuf\.(Double|Float|U?Int\d+|Bool|String|Bytes)Value$/;

export function parse(schema: Schema): ParsedSchema {
  const root = new protobuf.Root();
  const imported = referencesOf(schema)
    .filter(({ name }) => protobuf.common.get(name) === null)
    .map((each) => parseProtoFile(each.schema.text, root));
  const foreign = new Set(messagesIn(root));
  const file = parseProtoFile(schema.text, root);
  const messages = messagesIn(root).filter((each) => !foreign.has(each));
  addBuiltInImports(root, [...imported, file]);
  root.resolveAll();
  /** Returns the messages that a message declares, or those of the file itself. */
  const childrenOf = (parent: Type | undefined): Type[] =>
    parent === undefined ? messages : messagesIn(parent);
  const indexesOf = (type: Type): number[] => {
    const parent = type.parent instanceof protobuf.Type ? type.parent : undefined;
    return [...(parent ? indexesOf(parent) : []), childrenOf(parent).indexOf(type)];
  };
  return {
    encoderOf(name) {
      const type = choose(messages, name);
      return {
        messageIndexes: writeIndexes(indexesOf(type)),
        encode(json) {
          const message = type.fromObject(convertMessage(type, JSON.parse(json), ""));
          return Buffer.from(type.encode(message).finish());
        },
      };
    },
    decode(bytes) {
      const reader = protobuf.Reader.create(bytes);
      // Invalid UTF-8 in one field must not hide the id in another.
      reader.stringVerify = () => reader.string();
      const count = reader.sint32();
      let type = count === 0 ? messages[0] : undefined;
      for (let level = 0; level < count; level += 1) type = childrenOf(type)[reader.sint32()];
      if (type === undefined) throw new Error("the message indexes are not those of the schema");
      return type.toObject(type.decode(reader), { longs: String, enums: String, defaults: true });
    },
  };
}

/** Parses the text of a .proto file into `root`. Throws an Error if it is invalid. */
export function parseProtoFile(text: string, root = new protobuf.Root()): protobuf.IParserResult {
  try {
    return protobuf.parse(text, root, { keepCase: true });
  } catch (cause) {
    // The library's message does not name its limits.
    if (!String(cause).endsWith("max depth exceeded")) throw cause;
    const { nestingLimit, recursionLimit } = protobuf.util;
    const limits = `${nestingLimit} levels of messages, or ${recursionLimit} of packages or options`;
    throw new Error(`Its nesting exceeds the limit of ${limits}`, { cause });
  }
}

/** Adds the types of the imports that Confluent's registry has built in, unless the parsed `files` declare them too. */
export function addBuiltInImports(
  root: protobuf.Root,
  files: readonly protobuf.IParserResult[],
): void {
  // These extend descriptor.proto with custom options, which do not affect the encoding.
  root.deferred = [];
  const names = new Set(
    files.flatMap(({ imports = [], weakImports = [] }) => [...imports, ...weakImports]),
  );
  // The iteration also visits the elements that it adds.
  for (const name of names) {
    const file = JSON.parse(BUILT_IN_PROTOS.get(name) ?? "{}") as INamespace & {
      imports?: string[];
    };
    addMissing(root, protobuf.common.get(name) ?? file);
    for (const each of file.imports ?? []) names.add(each);
  }
}

function addMissing(scope: NamespaceBase, { nested = {} }: INamespace): void {
  for (const [name, json] of Object.entries(nested)) {
    if (!("fields" in json || "values" in json)) addMissing(scope.define(name), json);
    else if (scope.get(name) === null) scope.addJSON({ [name]: json });
  }
}

// To find a repeated field number, protobufjs rebuilds a message's table of numbers for each field that it adds, which
// takes 16 s for 10,000 fields. It has no option against that, so this keeps the table. The bundles have their own copy
// of the library.
// oxlint-disable-next-line typescript/unbound-method -- It is called with its `this` below.
const { add } = protobuf.Type.prototype;
protobuf.Type.prototype.add = function (this: Type, member: protobuf.ReflectionObject): Type {
  const { fieldsById } = this;
  add.call(this, member);
  if (member instanceof protobuf.Field && this.fields[member.name] === member)
    fieldsById[member.id] = member;
  return Object.assign(this, { _fieldsById: fieldsById });
};

/** Returns the outermost messages in a package or message, in the order of their declaration. */
function messagesIn({ nestedArray }: NamespaceBase): Type[] {
  return nestedArray.flatMap((each) => {
    if (each instanceof protobuf.Type) return each;
    return each instanceof protobuf.Namespace ? messagesIn(each) : [];
  });
}

function choose(messages: readonly Type[], name: string | undefined): Type {
  const withNested = (type: Type): Type[] => [type, ...messagesIn(type).flatMap(withNested)];
  const [chosen, ...others] =
    name === undefined
      ? messages
      : [...messages, ...messages.flatMap(messagesIn).flatMap(withNested)]
          .filter(({ fullName }) => fullName.endsWith(`.${name}`))
          .slice(0, 1);
  if (chosen !== undefined && others.length === 0) return chosen;
  if (messages[0] === undefined) throw new Error("it has no message");
  const problem = name === undefined ? "it has several messages" : `it has no message ${name}`;
  const names = messages.map((each) => each.name).join(", ");
  throw new Error(`${problem}. Choose one of ${names}, as in FILE#${messages[0].name}`);
}

/** Their number and then each, as zigzag varints. The first message of the file has a zero instead. */
function writeIndexes(indexes: readonly number[]): Buffer {
  const writer = protobuf.Writer.create();
  const isFirst = indexes.length === 1 && indexes[0] === 0;
  for (const each of isFirst ? [0] : [indexes.length, ...indexes]) writer.sint32(each);
  return Buffer.from(writer.finish());
}

/** Checks JSON in Protobuf's mapping, because `fromObject` would drop or coerce whatever does not fit. */
function convertMessage(type: Type, json: unknown, path: string): Record<string, unknown> {
  const fields = type.fieldsArray;
  if (!isObject(json)) {
    if (WRAPPER.test(type.fullName) && fields[0]) return { value: convert(fields[0], json, path) };
    if (type.fullName === ".google.protobuf.Timestamp") return timestampOf(json, path);
    throw Mismatch.ofType(path, `an object of type ${type.name}`, json);
  }
  const message: Record<string, unknown> = {};
  for (const [key, value] of Object.entries(json)) {
    const field = fields.find(({ name, jsonName }) =>
      // oxlint-disable-next-line typescript/no-deprecated -- protobufjs's own classes spell `line_1_id` as `line_1Id`.
      [name, jsonName, protobuf.util.jsonName(name), protobuf.util.camelCase(name)].includes(key),
    );
    if (field === undefined) throw Mismatch.ofName(`${path}.${key}`, Object.keys(type.fields));
    if (value === null) continue;
    const rival = field.partOf?.oneof.find((name) => name in message);
    if (rival !== undefined) throw new Mismatch(`${path}.${key}`, `is in a oneof with ${rival}`);
    message[field.name] = convertField(field, value, `${path}.${key}`);
  }
  const missing = fields.find(({ name, required }) => required && !(name in message));
  if (missing !== undefined) throw new Mismatch(`${path}.${missing.name}`, "is required");
  return message;
}

function convertField(field: Field, json: unknown, path: string): unknown {
  if (field.map) {
    if (!isObject(json)) throw Mismatch.ofType(path, "an object", json);
    return mapValues(json, (each, key) => convert(field, each, `${path}.${key}`));
  }
  if (!field.repeated) return convert(field, json, path);
  if (!Array.isArray(json)) throw Mismatch.ofType(path, "an array", json);
  return json.map((each, index) => convert(field, each, `${path}[${index}]`));
}

function convert({ type, resolvedType }: Field, json: unknown, path: string): unknown {
  if (resolvedType instanceof protobuf.Type) return convertMessage(resolvedType, json, path);
  if (resolvedType === null) {
    if (fitsScalar(type, json)) return json;
    throw Mismatch.ofType(path, `of type ${type}`, json);
  }
  const names = Object.keys(resolvedType.values);
  if (Number.isInteger(json) || names.some((name) => name === json)) return json;
  throw Mismatch.ofType(path, `one of ${names.join(", ")}`, json);
}

function fitsScalar(type: string, json: unknown): boolean {
  if (type === "string" || type === "bytes") return typeof json === "string";
  if (type === "bool") return typeof json === "boolean";
  if (type === "double" || type === "float") return typeof json === "number";
  const integer = integerOf(json);
  const bits = Number(type.slice(-2));
  if (integer === undefined) return false;
  const isUnsigned = /^(uint|fixed)/.test(type);
  return integer === (isUnsigned ? BigInt.asUintN(bits, integer) : BigInt.asIntN(bits, integer));
}

/** Takes RFC 3339, and the milliseconds of `{now}`. */
function timestampOf(json: unknown, path: string): Record<string, number> {
  const timeMs = typeof json === "string" ? Date.parse(json) : json;
  if (typeof timeMs !== "number" || !Number.isInteger(timeMs))
    throw Mismatch.ofType(path, "a time in milliseconds or RFC 3339", json);
  const seconds = Math.floor(timeMs / 1_000);
  return { seconds, nanos: (timeMs - seconds * 1_000) * 1e6 };
}
