// Loads the cases, and installs and builds their applications. README.md describes the format.
import { createHash } from "node:crypto";
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import * as z from "zod";
import { GUARANTEES } from "../../../../src/harness/checks/types.ts";
import type { RunOptions } from "../../../../src/index.ts";
import { outputOf } from "../../../support/programs.ts";
import { PEERS_FOLDER } from "../../../support/python.ts";

export const TWINS = ["buggy", "fixed"] as const;
export type Twin = (typeof TWINS)[number];

const ROOT = fileURLToPath(new URL("..", import.meta.url));
const CACHE = join(PEERS_FOLDER, "reported");
/** Many short-lived JVMs share few cores, so they use the C1 compiler only and the serial collector. */
const JVM_FLAGS = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xshare:auto", "-Xmx256m"];

/** The source file of each registry's applications, and the form of a package at an exact version. */
const REGISTRIES = {
  pypi: { source: "app.py", coordinate: /^[\w.[\],-]+==\d[\w.]*$/ },
  npm: { source: "app.cjs", coordinate: /^@?[\w./-]+@\d+\.\d+\.\d[\w.-]*$/ },
  go: { source: "main.go", coordinate: /^[\w./-]+@v\d+\.\d+\.\d[\w.+-]*$/ },
  maven: { source: "App.java", coordinate: /^[\w.-]+:[\w.-]+:\d[\w.-]*$/ },
};

/** The description of the application, as a user would give it. It has no option that chooses a fault. */
const description = z
  .strictObject({
    feed: z.string().startsWith("topic:").optional(),
    key: z.string().optional(),
    value: z.string().optional(),
    service: z.boolean().optional(),
    accepted: z.string().startsWith("stdout:").optional(),
    expect: z.preprocess(
      (value) => (typeof value === "string" ? [value] : value),
      z.array(z.string().regex(/^(topic|stdout):/)).min(1),
    ),
    topics: z.record(z.string(), z.looseObject({})).optional(),
    guarantee: z.array(z.enum(GUARANTEES)).optional(),
    instances: z.int().positive().optional(),
    rate: z.number().positive().optional(),
  })
  .refine(({ feed, accepted }) => (feed === undefined) !== (accepted === undefined), {
    error: 'Set either "feed" or "accepted"',
  });

const correctFile = z.strictObject({
  title: z.string(),
  role: z.enum(["producer", "consumer", "pipeline"]),
  registry: z.enum(["pypi", "npm", "go", "maven"]),
  fixed: z.array(z.string()).min(1),
  options: description,
});

const caseFile = correctFile.extend({
  reports: z.array(z.url()).min(1),
  origin: z.enum(["handed", "chosen"]),
  buggy: z.array(z.string()).min(1),
  fix: z.string(),
  condition: z.string(),
  missed: z.literal(true).optional(),
  reproduced: z.boolean().optional(),
  note: z.string().optional(),
});

export type Description = z.infer<typeof description>;

/** The content of a case.json. A correct application has only the twin `fixed`, and no report. */
export type Case = z.infer<typeof correctFile> &
  Partial<z.infer<typeof caseFile>> & { readonly name: string; readonly folder: string };

export interface Command {
  readonly command: string[];
  readonly env: Record<string, string>;
}

/** Returns the names of the reported bugs (`cases`) or of the correct applications. */
export function namesIn(group: "cases" | "correct"): string[] {
  return readdirSync(join(ROOT, group)).toSorted();
}

/** Reads and validates the case.json of a reported bug or of a correct application. */
export function loadCase(name: string): Case {
  const isCorrect = existsSync(join(ROOT, "correct", name));
  const folder = join(ROOT, isCorrect ? "correct" : "cases", name);
  const file = join(folder, "case.json");
  if (!existsSync(file))
    throw new Error(`${file} does not exist. The cases are: ${namesIn("cases").join(", ")}.`);
  const parsed = (isCorrect ? correctFile : caseFile).safeParse(
    JSON.parse(readFileSync(file, "utf8")),
  );
  if (!parsed.success) throw new Error(`${file} is invalid:\n${z.prettifyError(parsed.error)}`);
  const loaded: Case = { ...parsed.data, name, folder };
  const { source, coordinate } = REGISTRIES[loaded.registry];
  const inexact = [...(loaded.buggy ?? []), ...loaded.fixed].find((each) => !coordinate.test(each));
  if (inexact !== undefined)
    throw new Error(
      `${file}: "${inexact}" is not a ${loaded.registry} package at an exact version.`,
    );
  if (!existsSync(join(folder, source))) throw new Error(`${folder} has no ${source}.`);
  return loaded;
}

/** Returns the options with which `run` or `explore` starts a twin: its description and its command. */
export async function optionsOf(name: string, twin: Twin): Promise<RunOptions> {
  // `run` validates the topics' options.
  return { ...(loadCase(name).options as RunOptions), ...(await commandOf(name, twin)) };
}

/** Installs a twin's packages in the cache folder and compiles it, unless that has been done. */
export async function commandOf(name: string, twin: Twin): Promise<Command> {
  const { folder, registry, [twin]: packages } = loadCase(name);
  if (packages === undefined) throw new Error(`${name} has only the twin "fixed".`);
  const { command, env } = await buildApplication(folder, registry, packages);
  return { command, env: { ...env, TWIN: twin } };
}

/** Installs `packages` in the cache folder and compiles the application in `folder`, unless that has been done. */
export function buildApplication(
  folder: string,
  registry: Case["registry"],
  packages: readonly string[],
): Promise<Command> {
  const build = { pypi: buildPython, npm: buildNode, go: buildGo, maven: buildJava }[registry];
  return build(join(folder, REGISTRIES[registry].source), packages);
}

/** Resolves with a folder for PYTHONPATH that has these packages. */
export function installPythonPackages(packages: readonly string[]): Promise<string> {
  return cached("pypi", packages, (target) =>
    outputOf("python3", ["-m", "pip", "install", "-q", "--target", target, ...packages]),
  );
}

async function buildPython(source: string, packages: readonly string[]): Promise<Command> {
  const folder = await installPythonPackages(packages);
  return { command: ["python3", "-u", source], env: { PYTHONPATH: folder } };
}

async function buildNode(source: string, packages: readonly string[]): Promise<Command> {
  const folder = await cached("npm", packages, (target) =>
    outputOf("npm", ["install", "--prefix", target, "--no-audit", "--no-fund", ...packages]),
  );
  // In its own folder, the source would load the packages of this repository instead.
  const copy = await cached("node", [folder, readFileSync(source, "utf8")], async (target) => {
    copyFileSync(source, join(target, "app.cjs"));
    await outputOf("ln", ["-s", join(folder, "node_modules"), target]);
  });
  return { command: [process.execPath, join(copy, "app.cjs")], env: {} };
}

async function buildGo(source: string, packages: readonly string[]): Promise<Command> {
  const folder = await cached("go", [...packages, readFileSync(source, "utf8")], async (target) => {
    copyFileSync(source, join(target, "main.go"));
    const go = (...args: string[]) => outputOf("go", ["-C", target, ...args]);
    await go("mod", "init", "app");
    await go("get", ...packages);
    await go("build", "-mod=mod", "-buildvcs=false", "-o", "app", ".");
  });
  return { command: [join(folder, "app")], env: {} };
}

/** Resolves with a folder that has the jars of these packages and of their dependencies. */
export function installJars(packages: readonly string[]): Promise<string> {
  return cached("maven", packages, async (target) => {
    const pom = join(target, "pom.xml");
    writeFileSync(pom, pomOf(packages));
    await outputOf("env", [
      ...[`MAVEN_OPTS=${JVM_FLAGS.join(" ")}`, "mvn", "-B", "-q", "-f", pom],
      ...["dependency:copy-dependencies", "-DincludeScope=runtime", `-DoutputDirectory=${target}`],
    ]);
  });
}

async function buildJava(source: string, packages: readonly string[]): Promise<Command> {
  const jars = await installJars(packages);
  const text = readFileSync(source, "utf8");
  const classes = await cached("java", [jars, text], (target) =>
    outputOf("javac", [
      ...JVM_FLAGS.map((flag) => `-J${flag}`),
      ...["-parameters", "-cp", `${jars}/*`, "-d", target, source],
    ]),
  );
  const mainClass = [/^package ([\w.]+);/m.exec(text)?.[1] ?? [], "App"].flat().join(".");
  return { command: ["java", ...JVM_FLAGS, "-cp", `${classes}:${jars}/*`, mainClass], env: {} };
}

function pomOf(packages: readonly string[]): string {
  const elementsOf = (coordinate: string): string => {
    const [group, artifact, version] = coordinate.split(":");
    return `<groupId>${group}</groupId><artifactId>${artifact}</artifactId><version>${version}</version>`;
  };
  const dependencies = packages.map((each) => `<dependency>${elementsOf(each)}</dependency>`);
  return `<project><modelVersion>4.0.0</modelVersion>${elementsOf("reported:app:1")}
<dependencies>${dependencies.join("\n")}</dependencies></project>\n`;
}

/** Returns the cache folder for `inputs`. It is filled under another name, so no process sees it incomplete. */
async function cached(
  kind: string,
  inputs: readonly string[],
  fill: (target: string) => Promise<unknown>,
): Promise<string> {
  const hash = createHash("sha256").update(JSON.stringify(inputs)).digest("hex").slice(0, 16);
  const folder = join(CACHE, `${kind}-${hash}`);
  if (existsSync(folder)) return folder;
  mkdirSync(CACHE, { recursive: true });
  const target = mkdtempSync(`${folder}-`);
  try {
    await fill(target);
    renameSync(target, folder);
  } catch (error) {
    // Another process may have installed the same in the meantime.
    if (!existsSync(folder)) throw error;
  } finally {
    rmSync(target, { recursive: true, force: true });
  }
  return folder;
}
