// npm run generate: writes NAME.generated.ts beside each NAME.proto in src.
// With --check it writes nothing, and exits with 1 if a generated file is out of date.
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import protobuf from "protobufjs";

const RUNTIME = "src/rpc/protobuf.ts";

/** The scalar types that the runtime can validate, and their TypeScript types. */
const SCALARS = {
  uint32: "number",
  uint64: "number",
  bool: "boolean",
  string: "string",
  bytes: "Buffer",
};

for (const name of readdirSync("src", { recursive: true })) {
  if (!name.endsWith(".proto")) continue;
  const protoPath = join("src", name);
  const path = protoPath.replace(/\.proto$/, ".generated.ts");
  const text = generate(protoPath);
  if (!process.argv.includes("--check")) {
    writeFileSync(path, text);
  } else if (!existsSync(path) || readFileSync(path, "utf8") !== text) {
    console.error(`${path} is out of date. Run \`npm run generate\`.`);
    process.exitCode = 1;
  }
}

/** Returns a module with the schema, an interface per message, and a codec per top-level message. */
function generate(protoPath) {
  const namespace = protobuf.loadSync(protoPath).resolveAll().lookup("holdfast");
  const types = namespace.nestedArray.filter((item) => item instanceof protobuf.Type);
  const embedded = new Set(types.flatMap((type) => type.fieldsArray.map((f) => f.resolvedType)));
  const runtime = relative(dirname(protoPath), RUNTIME);
  return [
    `// Generated from ${basename(protoPath)} by \`npm run generate\`. Do not edit.`,
    `import { codecFactory } from "${runtime.startsWith(".") ? runtime : `./${runtime}`}";`,
    "",
    ...types.map(
      (type) => `export interface ${type.name} { ${type.fieldsArray.map(property).join(" ")} }`,
    ),
    "",
    "const codec = codecFactory({ nested: {",
    ...types.map((type) => `  ${type.name}: ${JSON.stringify(type.toJSON(), withoutProtoName)},`),
    "} });",
    "",
    ...types
      .filter((type) => !embedded.has(type))
      .map(({ name }) => `export const ${name} = codec<${name}>("${name}");`),
    "",
  ].join("\n");
}

/** Only the text formats need the name that a field has in the file. */
function withoutProtoName(key, value) {
  return key === "protoName" ? undefined : value;
}

function property(field) {
  const isMessage = field.resolvedType instanceof protobuf.Type;
  const type = isMessage ? field.type : SCALARS[field.type];
  if (type === undefined || field.map) {
    throw new Error(`${field.fullName} has a type that ${RUNTIME} cannot validate`);
  }
  if (field.repeated) return `readonly ${field.name}: readonly ${type}[];`;
  // A member of a oneof, or an `optional` field, is missing from a decoded message if it was not sent.
  if (field.partOf) return `readonly ${field.name}?: ${type} | null;`;
  return `readonly ${field.name}: ${type}${isMessage ? " | null" : ""};`;
}
