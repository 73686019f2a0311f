import { existsSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { parseXml, XmlElement } from "@rgrove/parse-xml";
import { ClusterError } from "../../../client/errors.ts";

export const MAVEN_CENTRAL = "https://repo.maven.apache.org/maven2";

/** Returns the URL in HOLDFAST_MAVEN_MIRROR, or that of Maven's own mirror of Maven Central, or Maven Central's. */
export function repositoryUrlOf(environment: NodeJS.ProcessEnv): string {
  const { HOLDFAST_MAVEN_MIRROR: own = "", HOME: home = homedir() } = environment;
  if (own !== "") return own;
  const path = join(home, ".m2", "settings.xml");
  const mirrors = existsSync(path) ? mirrorsIn(path) : [];
  const mirror =
    mirrors.find(({ patterns }) => patterns.includes("central")) ??
    mirrors.find(
      ({ patterns }) =>
        !patterns.includes("!central") &&
        (patterns.includes("*") || patterns.includes("external:*")),
    );
  return mirror?.url ?? MAVEN_CENTRAL;
}

function mirrorsIn(path: string): { url: string | undefined; patterns: string[] }[] {
  const childrenOf = (parent: XmlElement | null | undefined, name: string): XmlElement[] =>
    (parent?.children ?? [])
      .filter((each) => each instanceof XmlElement)
      .filter((each) => each.name === name);
  try {
    const { root } = parseXml(readFileSync(path, "utf8"), { ignoreUndefinedEntities: true });
    return childrenOf(childrenOf(root, "mirrors")[0], "mirror").map((mirror) => ({
      url: childrenOf(mirror, "url")[0]?.text.trim(),
      patterns:
        childrenOf(mirror, "mirrorOf")[0]
          ?.text.trim()
          .split(/\s*,\s*/) ?? [],
    }));
  } catch {
    // The parser's message is left out, because it quotes the file, which may hold passwords.
    throw new ClusterError(
      "START_FAILED",
      `Cannot read the Maven mirrors in ${path}. Correct the file, or set HOLDFAST_MAVEN_MIRROR.`,
    );
  }
}
