// Converts between the two spellings of a Protobuf schema. Confluent's Java and Go clients exchange the text of a
// .proto file, and its Python, JavaScript and .NET clients a FileDescriptorProto in base64. A schema that one
// kind registers, the other must be able to read. Only the messages and enums are converted.
import protobuf from "protobufjs";
import descriptor from "protobufjs/ext/descriptor.js";
import { addBuiltInImports, parseProtoFile } from "../../../audit/codecs/protobuf.ts";

// The parts of descriptor.proto that define the encoding of a message.
interface Scope {
  readonly name?: string;
  readonly enumType: readonly { name: string; value: { name: string; number: number }[] }[];
}
interface File extends Scope {
  readonly syntax?: string;
  readonly package?: string | undefined;
  readonly dependency: readonly string[];
  readonly messageType: readonly Message[];
  readonly options?: Readonly<Record<string, unknown>> | undefined;
}
interface Message extends Scope {
  readonly field: readonly Field[];
  readonly nestedType: readonly Message[];
  readonly oneofDecl: readonly { readonly name: string }[];
  readonly options?: { readonly mapEntry?: boolean };
}
interface Field {
  readonly name: string;
  readonly number: number;
  readonly label: string;
  readonly type: string;
  readonly typeName?: string;
  readonly oneofIndex?: number | undefined;
  readonly proto3Optional?: boolean | undefined;
}
type FieldType = Pick<Field, "type" | "typeName">;

/** Each field repeats the full name of its type, so that needs a limit besides the request's. */
const MAX_NAME_LENGTH = 512;
/** The supervisor serves no call while it parses a schema. */
const MAX_DECLARATIONS = 10_000;
const BASE64 = /^[\w+/]+=*$/;
/** The options from which Java's deserializer derives the class of a message. */
const JAVA_OPTIONS = {
  java_package: "javaPackage",
  java_outer_classname: "javaOuterClassname",
  java_multiple_files: "javaMultipleFiles",
};

/** The `Format` of Protobuf. */
export function parseProtobuf(schema: string, referenced: readonly string[]) {
  const { FileDescriptorProto } = descriptor;
  if (BASE64.test(schema)) {
    const decoded = FileDescriptorProto.decode(Buffer.from(schema, "base64"));
    // The conversion fills in the lists, and names the values of enums.
    const file = FileDescriptorProto.toObject(decoded, { arrays: true, enums: String }) as File;
    return { text: textOf(file), serialized: schema, canonical: canonicalOf(file) };
  }
  const file = fileOf(schema, referenced);
  const own = { ...file, messageType: file.messageType.map(withoutExtensions) };
  const bytes = FileDescriptorProto.encode(FileDescriptorProto.fromObject(own)).finish();
  const serialized = Buffer.from(bytes).toString("base64");
  return { text: schema, serialized, canonical: canonicalOf(file) };
}

/** The library adds the fields of an `extend` to the message, under their full names. They count only for equality. */
function withoutExtensions(message: Message): Message {
  return {
    ...message,
    field: message.field.filter(({ name }) => !name.startsWith(".")),
    nestedType: message.nestedType.map(withoutExtensions),
  };
}

/** Files of earlier releases have no ids, so a change of this form can renumber their schemas. */
function canonicalOf(file: File): string {
  return textOf({ ...file, options: undefined });
}

function fileOf(text: string, referenced: readonly string[]): File {
  checkDeclarations(text.match(/[={]/g)?.length ?? 0);
  const parsed = parseProtoFile(text);
  const { root, package: name, imports = [] } = parsed;
  const scope = root.define(name?.split(".") ?? []);
  // The references come second, because they may add to the same package.
  const own = [...scope.nestedArray];
  addBuiltInImports(root, [parsed, ...referenced.map((each) => parseProtoFile(each, root))]);
  const declared = new Set(namesIn(root));
  return {
    // A registry does not know the name of a file. This is Confluent's.
    name: "default",
    syntax: /\bsyntax\s*=\s*["']proto3/.test(text) ? "proto3" : "proto2",
    package: name,
    dependency: imports,
    messageType: own
      .filter((each) => each instanceof protobuf.Type)
      .map((each) => messageOf(each, declared)),
    enumType: enumsIn(own),
  };
}

function namesIn(member: protobuf.ReflectionObject): string[] {
  const nested = member instanceof protobuf.Namespace ? member.nestedArray : [];
  return [member.name, ...nested.flatMap(namesIn)];
}

function enumsIn(members: readonly protobuf.ReflectionObject[]): Scope["enumType"] {
  return members
    .filter((each) => each instanceof protobuf.Enum)
    .map(({ name, values }) => ({
      name,
      value: Object.entries(values).map(([key, number]) => ({ name: key, number })),
    }));
}

function messageOf(type: protobuf.Type, declared: ReadonlySet<string>): Message {
  const { name, fieldsArray, nestedArray } = type;
  // An optional field of proto3 has a oneof to itself, which must follow the declared ones.
  const oneofs = type.oneofsArray.toSorted(
    (a, b) => Number(isOptional(a.fieldsArray[0])) - Number(isOptional(b.fieldsArray[0])),
  );
  const nestedType = nestedArray
    .filter((each) => each instanceof protobuf.Type)
    .map((each) => messageOf(each, declared));
  const resolve = (typeName: string): FieldType => typeOf(typeName, type, declared);
  const fieldOf = (field: protobuf.Field): Field => {
    const common = { name: field.name, number: field.id };
    if (field instanceof protobuf.MapField) {
      const entry = entryOf(field, resolve);
      nestedType.push(entry);
      const typeName = `${fullNameOf(type)}.${entry.name}`;
      return { ...common, label: "LABEL_REPEATED", type: "TYPE_MESSAGE", typeName };
    }
    const { rule = "optional" } = field.toJSON();
    return {
      ...common,
      label: `LABEL_${rule.toUpperCase()}`,
      ...resolve(field.type),
      oneofIndex: field.partOf === null ? undefined : oneofs.indexOf(field.partOf),
      proto3Optional: isOptional(field) || undefined,
    };
  };
  return {
    name,
    field: fieldsArray.map(fieldOf),
    nestedType,
    enumType: enumsIn(nestedArray),
    oneofDecl: oneofs.map((oneof) => ({ name: oneof.name })),
  };
}

function isOptional(field: protobuf.Field | undefined): boolean {
  return field?.getOption("proto3_optional") === true;
}

/** Returns the message that protoc generates for the entries of a map. */
function entryOf(
  { name, keyType, type }: protobuf.MapField,
  resolve: (name: string) => FieldType,
): Message {
  const label = "LABEL_OPTIONAL";
  return {
    name: `${name.replace(/(?:^|_)+(.)/g, (_, first: string) => first.toUpperCase())}Entry`,
    field: [
      { name: "key", number: 1, label, ...resolve(keyType) },
      { name: "value", number: 2, label, ...resolve(type) },
    ],
    nestedType: [],
    enumType: [],
    oneofDecl: [],
    options: { mapEntry: true },
  };
}

function typeOf(name: string, scope: protobuf.Type, declared: ReadonlySet<string>): FieldType {
  if (Object.hasOwn(protobuf.types.basic, name)) return { type: `TYPE_${name.toUpperCase()}` };
  // For a name that is not declared, the library would search all messages.
  const isDeclared = name.split(".").every((part) => declared.has(part));
  const found = isDeclared ? scope.lookup(name, [protobuf.Type, protobuf.Enum]) : null;
  return {
    type: found instanceof protobuf.Enum ? "TYPE_ENUM" : "TYPE_MESSAGE",
    typeName: found === null ? name.replace(/^\.?/, ".") : fullNameOf(found),
  };
}

function fullNameOf({ fullName }: protobuf.ReflectionObject): string {
  if (fullName.length <= MAX_NAME_LENGTH) return fullName;
  throw new Error(`The full name of a type exceeds ${MAX_NAME_LENGTH} characters`);
}

function checkDeclarations(count: number): void {
  if (count > MAX_DECLARATIONS) throw new Error(`It has over ${MAX_DECLARATIONS} declarations`);
}

function textOf(file: File): string {
  const isProto2 = file.syntax !== "proto3";
  const options = Object.entries(JAVA_OPTIONS).flatMap(([name, key]) => {
    const value = file.options?.[key];
    return value === undefined ? [] : `option ${name} = ${JSON.stringify(value)};`;
  });
  return [
    `syntax = "${isProto2 ? "proto2" : "proto3"}";`,
    ...((file.package ?? "") === "" ? [] : [`package ${file.package};`]),
    ...file.dependency.map((path) => `import "${path}";`),
    ...options,
    ...file.messageType.flatMap((message) => messageLinesOf(message, isProto2)),
    ...enumLinesOf(file),
    "",
  ].join("\n");
}

function messageLinesOf(message: Message, isProto2: boolean): string[] {
  checkDeclarations(message.field.length + message.nestedType.length);
  const isEntry = ({ options }: Message): boolean => options?.mapEntry === true;
  const entries = Map.groupBy(message.nestedType.filter(isEntry), ({ name }) => `.${name}`);
  const oneofOf = ({ oneofIndex = -1, proto3Optional }: Field) =>
    proto3Optional === true ? undefined : message.oneofDecl[oneofIndex];
  const lineOf = (field: Field): string => {
    const label = field.label.replace("LABEL_", "").toLowerCase();
    const entry = entries.get(field.typeName?.slice(field.typeName.lastIndexOf(".")) ?? "")?.[0];
    const isLabelled = label === "repeated" || isProto2 || field.proto3Optional === true;
    const prefix = isLabelled && oneofOf(field) === undefined ? `${label} ` : "";
    const type =
      entry === undefined
        ? prefix + typeNameOf(field)
        : `map<${entry.field.map(typeNameOf).join(", ")}>`;
    return `${type} ${field.name} = ${field.number};`;
  };
  const oneofs = Map.groupBy(message.field, oneofOf);
  return block(`message ${message.name}`, [
    ...message.field.flatMap((field) => {
      const oneof = oneofOf(field);
      if (oneof === undefined) return lineOf(field);
      const members = oneofs.get(oneof) ?? [];
      return field === members[0] ? block(`oneof ${oneof.name}`, members.map(lineOf)) : [];
    }),
    ...message.nestedType
      .filter((nested) => !isEntry(nested))
      .flatMap((nested) => messageLinesOf(nested, isProto2)),
    ...enumLinesOf(message),
  ]);
}

function typeNameOf({ type, typeName }: Field): string {
  return typeName ?? type.replace("TYPE_", "").toLowerCase();
}

function enumLinesOf({ enumType }: Scope): string[] {
  return enumType.flatMap(({ name, value }) =>
    block(`enum ${name}`, [
      ...(new Set(value.map(({ number }) => number)).size < value.length
        ? ["option allow_alias = true;"]
        : []),
      ...value.map((each) => `${each.name} = ${each.number};`),
    ]),
  );
}

function block(head: string, lines: readonly string[]): string[] {
  return [`${head} {`, ...lines.map((line) => `  ${line}`), "}"];
}
