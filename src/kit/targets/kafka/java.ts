import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { ClusterError, messageOf } from "../../../client/errors.ts";

/** The variables that add options to every JVM. An agent or a second collector would break the node. */
const HIDDEN_VARIABLES = /^(JAVA_TOOL_OPTIONS|JDK_JAVA_OPTIONS|_JAVA_OPTIONS|CLASSPATH)$/;

/**
 * Returns the `java` program in JAVA_HOME, or else the one on the PATH. Rejects with START_FAILED if it is missing
 * or too old.
 */
export async function findJava(
  kafkaVersion: string,
  environment: NodeJS.ProcessEnv = process.env,
): Promise<string> {
  const minMajor = Number.parseInt(kafkaVersion) >= 4 ? 17 : 8;
  const home = environment["JAVA_HOME"] ?? "";
  const program = home === "" ? "java" : join(home, "bin", "java");
  const name = home === "" ? "java on the PATH" : `${program} (from JAVA_HOME)`;
  const failure = (reason: string): ClusterError =>
    new ClusterError(
      "START_FAILED",
      `Apache Kafka ${kafkaVersion} needs Java ${minMajor} or later, but ${reason}. ` +
        "Install Java, and put it on the PATH or set JAVA_HOME.",
    );
  const { stderr } = await promisify(execFile)(program, ["-version"], {
    env: javaEnvironmentOf(environment),
  }).catch((error: unknown) => {
    const isMissing = Reflect.get(new Object(error), "code") === "ENOENT";
    throw failure(isMissing ? `there is no ${name}` : `${name} failed: ${messageOf(error).trim()}`);
  });
  // Java 8 reports "1.8.0_402", and later releases "17.0.15".
  const major = Number(/version "(?:1\.)?(\d+)/.exec(stderr)?.[1]);
  if (Number.isNaN(major)) throw failure(`${name} does not report its version`);
  if (major < minMajor) throw failure(`${name} is Java ${major}`);
  return program;
}

/** Returns the environment for a JVM, without the variables that would make it behave differently for each user. */
export function javaEnvironmentOf(environment = process.env): NodeJS.ProcessEnv {
  return Object.fromEntries(
    Object.entries(environment).filter(([name]) => !HIDDEN_VARIABLES.test(name)),
  );
}
