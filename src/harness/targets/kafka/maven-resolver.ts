import type { XmlElement } from "@rgrove/parse-xml";
import { ClusterError, messageOf } from "../../../client/errors.ts";
import { elementsAt, rootOf, textAt } from "./xml.ts";

/** The Maven coordinates of a jar. */
export interface Artifact {
  readonly groupId: string;
  readonly artifactId: string;
  readonly version: string;
  readonly classifier?: string | undefined;
}

/** A `<dependency>` of a POM. A field that it leaves out may come from `<dependencyManagement>`. */
interface Dependency extends Omit<Artifact, "version"> {
  readonly version: string | undefined;
  readonly type: string;
  readonly scope: string | undefined;
  readonly isOptional: boolean;
  /** Patterns `groupId:artifactId`, in which either part may be `*`. */
  readonly exclusions: readonly string[];
}

type Requirement = Artifact & Pick<Dependency, "exclusions">;

/** The limit on chains of parents, imports and properties, which ends a cycle. */
const MAX_DEPTH = 20;
/** Coordinates become parts of URLs and file names, so they must not hold a slash. */
const COORDINATE = /^\w[\w.+-]*$/;

/** Returns the path of an artifact's file in a Maven repository. */
export function pathOf(artifact: Artifact, extension: "jar" | "pom"): string {
  const { groupId, artifactId, version, classifier } = artifact;
  const suffix = extension === "jar" && classifier !== undefined ? `-${classifier}` : "";
  const name = `${artifactId}-${version}${suffix}.${extension}`;
  return [...groupId.split("."), artifactId, version, name].join("/");
}

/**
 * Resolves runtime dependencies as Maven does, with parents, properties, managed versions, imported BOMs and
 * exclusions. Kafka's dependencies need neither profiles nor version ranges, which are not supported.
 */
export class MavenResolver {
  readonly #download: (path: string) => Promise<Buffer>;
  readonly #poms = new Map<string, Promise<XmlElement | undefined>>();

  constructor(download: (path: string) => Promise<Buffer>) {
    this.#download = download;
  }

  /** Returns `root` and the jars that it needs at run time. Of two versions, the one nearer to `root` wins. */
  async resolve(root: Artifact, exclusions: readonly string[] = []): Promise<Artifact[]> {
    const chosen = new Map<string, Artifact>();
    let level: Requirement[] = [{ exclusions, ...root }];
    while (level.length > 0) {
      const added = level.filter(
        (each) => !chosen.has(keyOf(each)) && chosen.set(keyOf(each), each),
      );
      level = (await Promise.all(added.map((each) => this.#requirementsOf(each)))).flat();
    }
    return [...chosen.values()];
  }

  async #requirementsOf(owner: Requirement): Promise<Requirement[]> {
    const { declared, managed } = await this.#modelOf(owner, 0);
    return declared.flatMap((dependency) => {
      const defaults = managed.find(
        (each) => keyOf(each) === keyOf(dependency) && each.type === dependency.type,
      );
      const scope = dependency.scope ?? defaults?.scope ?? "compile";
      if (!isNeeded(dependency, scope, owner.exclusions)) return [];
      const exclusions = [owner, dependency, defaults].flatMap((each) => each?.exclusions ?? []);
      return [{ exclusions, ...artifactOf(owner, dependency, defaults?.version) }];
    });
  }

  /** Returns the dependencies of a POM and its parents. In each list, the first match takes precedence. */
  async #modelOf(
    artifact: Artifact,
    depth: number,
  ): Promise<{ declared: Dependency[]; managed: Dependency[] }> {
    const lineage = await this.#lineageOf(artifact, depth);
    const properties = propertiesOf(artifact, lineage);
    const dependenciesAt = (...path: string[]): Dependency[] =>
      lineage
        .flatMap((pom) => elementsAt(pom, ...path, "dependencies", "dependency"))
        .map((element) => dependencyOf(element, properties));
    const declared = dependenciesAt();
    const managed = dependenciesAt("dependencyManagement");
    const isManaged = (dependency: Dependency): boolean =>
      managed.some((each) => keyOf(each) === keyOf(dependency));
    // A BOM costs several requests, so it is read only while a version is still unknown.
    for (const bom of managed.filter(({ scope }) => scope === "import")) {
      const isComplete = declared.every(
        (each) => each.version !== undefined || each.scope === "test" || isManaged(each),
      );
      if (isComplete) break;
      managed.push(...(await this.#modelOf(artifactOf(artifact, bom), depth + 1)).managed);
    }
    return { declared, managed };
  }

  /** Returns the POM of an artifact, followed by its parents. */
  async #lineageOf(artifact: Artifact, depth: number): Promise<(XmlElement | undefined)[]> {
    if (depth > MAX_DEPTH) throw unresolvable(artifact, "its parents or imports form a cycle");
    const pom = await this.#pomOf(artifact);
    const [parent] = elementsAt(pom, "parent");
    if (parent === undefined) return [pom];
    const parentArtifact = artifactOf(artifact, dependencyOf(parent, new Map()));
    return [pom, ...(await this.#lineageOf(parentArtifact, depth + 1))];
  }

  #pomOf(artifact: Artifact): Promise<XmlElement | undefined> {
    const path = pathOf(artifact, "pom");
    const pom =
      this.#poms.get(path) ??
      this.#download(path).then((bytes) => {
        try {
          return rootOf(bytes.toString());
        } catch (error) {
          throw unresolvable(artifact, `its POM is not XML (${messageOf(error).split("\n")[0]})`);
        }
      });
    this.#poms.set(path, pom);
    return pom;
  }
}

function keyOf({ groupId, artifactId, classifier = "" }: Omit<Artifact, "version">): string {
  return `${groupId}:${artifactId}:${classifier}`;
}

function isNeeded(dependency: Dependency, scope: string, exclusions: readonly string[]): boolean {
  const { groupId, artifactId, type, isOptional } = dependency;
  const patterns = [`${groupId}:${artifactId}`, `${groupId}:*`, `*:${artifactId}`, "*:*"];
  return (
    ["compile", "runtime"].includes(scope) &&
    ["jar", "bundle"].includes(type) &&
    !isOptional &&
    !patterns.some((pattern) => exclusions.includes(pattern))
  );
}

function propertiesOf(
  { groupId, artifactId, version }: Artifact,
  lineage: readonly (XmlElement | undefined)[],
): ReadonlyMap<string, string> {
  return new Map([
    ...lineage
      .toReversed()
      .flatMap((pom) => elementsAt(pom, "properties", "*"))
      .map(({ name, text }) => [name, text.trim()] as const),
    ["project.groupId", groupId],
    ["project.artifactId", artifactId],
    ["project.version", version],
    ["project.parent.version", textAt(lineage[0], "parent", "version") ?? ""],
  ]);
}

function dependencyOf(element: XmlElement, properties: ReadonlyMap<string, string>): Dependency {
  const field = (name: string, parent = element): string | undefined => {
    let text = textAt(parent, name);
    for (let depth = 0; depth < MAX_DEPTH && text?.includes("${") === true; depth += 1) {
      text = text.replaceAll(/\$\{([^}]*)\}/g, (all, key: string) => properties.get(key) ?? all);
    }
    return text === "" ? undefined : text;
  };
  return {
    groupId: field("groupId") ?? "",
    artifactId: field("artifactId") ?? "",
    version: field("version"),
    classifier: field("classifier"),
    type: field("type") ?? "jar",
    scope: field("scope"),
    isOptional: field("optional") === "true",
    exclusions: elementsAt(element, "exclusions", "exclusion").map(
      (exclusion) => `${field("groupId", exclusion)}:${field("artifactId", exclusion)}`,
    ),
  };
}

/** Returns the coordinates of a dependency of `owner`. Throws if they do not name exactly one artifact. */
function artifactOf(owner: Artifact, dependency: Dependency, managedVersion = ""): Artifact {
  const { groupId, artifactId, version = managedVersion, classifier } = dependency;
  const parts = [groupId, artifactId, version, ...(classifier === undefined ? [] : [classifier])];
  if (parts.every((part) => COORDINATE.test(part))) {
    return { groupId, artifactId, version, classifier };
  }
  throw unresolvable(owner, `"${parts.join(":")}" does not name one version of an artifact`);
}

function unresolvable({ groupId, artifactId, version }: Artifact, reason: string): ClusterError {
  return new ClusterError(
    "START_FAILED",
    `Cannot resolve the dependencies of ${groupId}:${artifactId}:${version}: ${reason}. ` +
      "Use an installation of Kafka with --kafka-home (kafkaHome).",
  );
}
