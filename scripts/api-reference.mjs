// npm run generate: writes docs/reference/api.md from the doc comments of the names that stability.md lists.
// With --check it writes nothing, and fails if the page is out of date.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Application, ReflectionGroup } from "typedoc";

const PAGE = "docs/reference/api.md";
const HEADER = `# API reference

<!-- Generated from the doc comments by \`npm run generate\`. Do not edit. -->

These are the [stable names](stability.md#node) of \`holdfast-kafka\`. Your editor shows the others, from the package's type declarations.
For an introduction, see [the guide to kill tests](../testing/clusters.md).

`;

/** The sections, headings and rules that only repeat a signature or a heading. */
const REDUNDANT =
  /^#+ (Parameters|Type Parameters|Returns|Overrides|Inherited from|Extends|Extended by)\n\n([^#*\n].*\n+)*|^(#+ (Get Signature|Example|Constructors|Accessors|Methods|Properties)|\*\*\*)\n\n/gm;

/** The code block of a signature, which directly follows its heading. A type keeps its block. */
const SIGNATURE = /(?<=^#+ .*\n\n)```ts\n(?!type )([^]*?);?\n```/gm;

/** The headings of a union's documented members, each above the member's type and its comment. */
const UNION_MEMBER = /^(?:#+ Union Members\n\n)?#+ Type Literal\n\n(`.*`)\n\n(.*)\n\n/gm;

/** TypeDoc spells out the union of an optional property. */
const API_NAMES = /(?<=`api\?` \| )(\\\| `"\w+"` )+/g;

/** The rows for the fields of a property, whose own row already has them in its type. */
const NESTED_FIELD = /^\| `\w+\.[\w.]+\??` \|.* \| - \|\n/gm;

/** The types that list only what they add to another type of the page. */
const EXTENDED = [
  ["RunOptions", "ClusterOptions"],
  ["RequestFilter", "RequestMatch"],
  ["StartOptions", "WaitOptions"],
  ["ReadTopicOptions", "WaitOptions"],
  ["ObserveOptions", "WaitOptions"],
];

/** TypeDoc spells out both halves of `T | readonly T[]`. */
const ONE_OR_MANY = /((?:\\\| `"\w+"` ?)+) \\\| readonly \( \1\)\[\]/g;

/** The declaration of a union of objects, whose members follow as a list. */
const LISTED_UNION = /^```ts\ntype [^`]*```\n\n(?=.*\n\n- `\{)/gm;

const markdown = (await render())
  .replaceAll(REDUNDANT, "")
  .replaceAll(NESTED_FIELD, "")
  .replaceAll(ONE_OR_MANY, "$1, or an array of them")
  .replaceAll(API_NAMES, "`ApiName` ")
  .replaceAll(SIGNATURE, (_, code) => `\`${oneLineOf(code)}\``)
  .replaceAll(UNION_MEMBER, "- $1: $2\n\n")
  .replaceAll(LISTED_UNION, "")
  .replaceAll(/^##### /gm, "#### ");
const page = `${HEADER}${markdown.trimEnd()}\n`;
if (!process.argv.includes("--check")) {
  writeFileSync(PAGE, page);
} else if (readFileSync(PAGE, "utf8") !== page) {
  console.error(`${PAGE} is out of date. Run: npm run generate`);
  process.exitCode = 1;
}

async function render() {
  const out = mkdtempSync(join(tmpdir(), "holdfast-api-"));
  try {
    const application = await Application.bootstrapWithPlugins({
      // The shipped declarations, which are a small fraction of the sources.
      entryPoints: ["dist/lib/index.d.cts"],
      tsconfig: "scripts/tsconfig.api.json",
      plugin: ["typedoc-plugin-markdown"],
      out,
      logLevel: "Warn",
      readme: "none",
      router: "module",
      disableSources: true,
      excludeExternals: true,
      sort: ["source-order"],
      hidePageHeader: true,
      hidePageTitle: true,
      useCodeBlocks: true,
      expandObjects: true,
      expandParameters: true,
      parametersFormat: "table",
      interfacePropertiesFormat: "table",
      classPropertiesFormat: "table",
      typeDeclarationFormat: "table",
      tableColumnSettings: { hideInherited: true, hideModifiers: true, hideOverrides: true },
    });
    const project = await application.convert();
    if (project === undefined) throw new Error("TypeDoc failed; see its errors above");
    keepOnly(project, stableNames());
    for (const [name, base] of EXTENDED) referToBase(project, name, base);
    await application.generateOutputs(project);
    return readFileSync(join(out, "README.md"), "utf8")
      .replaceAll("__namedParameters", "options")
      // TypeDoc numbers this anchor because of `Cluster.node`, but GitHub does not.
      .replaceAll("#clusternode-1", "#clusternode");
  } finally {
    rmSync(out, { recursive: true });
  }
}

function oneLineOf(code) {
  return code
    .replaceAll(/\s+/g, " ")
    .replaceAll(": | ", ": ")
    .replaceAll("( ", "(")
    .replaceAll(" )", ")")
    .replaceAll("; }", " }");
}

/** Returns the rows of the table of stable names. The kind of a row is a section's title, or a class or a result in code font. */
function stableNames() {
  const [, section] = readFileSync("docs/reference/stability.md", "utf8").split(/^### /m);
  const namesIn = (text) => [...text.matchAll(/`(\w+)`/g)].map(([, name]) => name);
  return [...section.matchAll(/^\| (.+?) \| (`.+) \|$/gm)].map(([, kind, names]) => ({
    kind,
    owner: namesIn(kind)[0],
    names: namesIn(names),
  }));
}

/** Removes every export and class member that the rows do not name, and gives the page the rows' sections. */
function keepOnly(project, rows) {
  const sections = new Map();
  const kept = new Set();
  const owners = new Set();
  const classes = project.groups.find(({ title }) => title === "Classes").children;
  for (const { kind, owner, names } of rows) {
    const parent = owner === undefined ? project : childOf(project, owner);
    const children = names.map((name) => childOf(parent, name));
    const section = classes.includes(parent) ? "Classes" : "Results";
    const [title, exports] = owner === undefined ? [kind, children] : [section, [parent]];
    if (owner !== undefined) owners.add(parent);
    sections.set(title, [...new Set([...(sections.get(title) ?? []), ...exports])]);
    for (const each of [...exports, ...children]) kept.add(each);
  }
  for (const parent of [...owners, project]) {
    const others = parent.children.filter((each) => !kept.has(each));
    for (const each of others) project.removeReflection(each);
    for (const group of parent.groups)
      group.children = group.children.filter((each) => kept.has(each));
  }
  project.groups = [...sections].map(([title, children]) =>
    Object.assign(new ReflectionGroup(title, project), { children }),
  );
}

/** Replaces the properties that a type has in common with `baseName` by a link to that type. */
function referToBase(project, name, baseName) {
  const [type, base] = [name, baseName].map((each) => childOf(project, each));
  const textOf = (property) => property?.comment?.summary.map(({ text }) => text).join("");
  const isShared = (property) => {
    const other = base.getChildByName([property.name]);
    return other !== undefined && textOf(other) === textOf(property);
  };
  const shared = type.children.filter(isShared);
  const others = base.children.filter((each) => !shared.some(({ name: own }) => own === each.name));
  const exceptions = others.map((each) => `\`${each.name}\``).join(", ");
  for (const each of shared) project.removeReflection(each);
  for (const group of type.groups)
    group.children = group.children.filter((each) => !shared.includes(each));
  type.comment.summary.push({
    kind: "text",
    text: ` It also has the properties of [${baseName}](#${baseName.toLowerCase()})${exceptions === "" ? "" : `, except ${exceptions}`}.`,
  });
}

function childOf(parent, name) {
  const child = parent.getChildByName([name]);
  if (child === undefined)
    throw new Error(`stability.md lists ${name}, which ${parent.name} lacks`);
  return child;
}
