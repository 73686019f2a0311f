import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { build } from "esbuild";
import { PEERS_FOLDER } from "../support/python.ts";
import type { Release } from "./classes.ts";

const POM = join(import.meta.dirname, "pom.xml");
const SOURCES = join(import.meta.dirname, "adapter/holdfast");
const RESOURCES = join(import.meta.dirname, "adapter/resources");

/** Returns the version of Apache Kafka in a release's profile. */
export function versionOf(release: Release): string {
  const pattern = new RegExp(`<id>${release}</id>.*?<kafka\\.version>(.+?)<`, "s");
  return pattern.exec(readFileSync(POM, "utf8"))![1]!;
}

export interface Installation {
  /** The JVM options that locate Kafka's jars, the adapter and its log config. */
  readonly javaOptions: readonly string[];
  /** The path of the bundled host.ts. */
  readonly hostProgram: string;
}

/**
 * Downloads a release's jars if they are missing, and builds both halves of the adapter. For the
 * control, Kafka's servers stay as they are.
 */
export async function install(release: Release, isControl: boolean): Promise<Installation> {
  run("bash", "test/support/kafka/setup.sh");
  const jarFolder = cached(`jars-${release}`, [POM], (folder) => {
    run(
      "mvn",
      "-B",
      "-q",
      "-f",
      POM,
      `-P${release}`,
      "dependency:copy-dependencies",
      `-DoutputDirectory=${folder}`,
    );
  });
  const jars = join(jarFolder, "*");
  const sources = readdirSync(SOURCES).map((name) => join(SOURCES, name));
  const classes = cached(`adapter-${release}`, [POM, ...sources], (folder) => {
    run("javac", "-J-XX:TieredStopAtLevel=1", "-cp", jars, "-d", folder, ...sources);
    run("java", "-cp", `${folder}:${jars}`, "holdfast.Patcher", folder, join(folder, "servers"));
  });
  const classPath = [...(isControl ? [] : [join(classes, "servers")]), classes, RESOURCES, jars];
  const logConfig = join(RESOURCES, "log4j2.properties");
  return {
    javaOptions: ["-cp", classPath.join(":"), `-Dlog4j2.configurationFile=${logConfig}`],
    hostProgram: await bundleHost(),
  };
}

/** Returns a folder in the cache, which `fill` creates once for each content of the input files. */
function cached(name: string, inputs: readonly string[], fill: (folder: string) => void): string {
  const hash = createHash("sha256");
  for (const input of inputs) hash.update(readFileSync(input));
  const folder = join(PEERS_FOLDER, "kafka", `tests-${name}-${hash.digest("hex").slice(0, 12)}`);
  if (existsSync(folder)) return folder;
  const unfinished = mkdtempSync(`${folder}-`);
  try {
    fill(unfinished);
    renameSync(unfinished, folder);
  } finally {
    rmSync(unfinished, { recursive: true, force: true });
  }
  return folder;
}

/** Bundles the host once, which saves each job from compiling the broker's sources. */
async function bundleHost(): Promise<string> {
  const outfile = join(import.meta.dirname, "../../dist/kafka-tests/host.js");
  await build({
    entryPoints: [join(import.meta.dirname, "host.ts")],
    outfile,
    bundle: true,
    packages: "external",
    platform: "node",
    format: "esm",
    target: "node26",
  });
  return outfile;
}

function run(command: string, ...args: string[]): void {
  execFileSync(command, args, { stdio: "inherit" });
}
