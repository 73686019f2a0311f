import { describe, expect, test } from "vitest";
import { MavenResolver, pathOf } from "../../../../../src/harness/targets/kafka/maven-resolver.ts";
import { coordinates, dependencies } from "./fixtures.ts";

/** Resolves g:root:1. `poms` has the contents of each POM by `artifactId-version`; the others are empty. */
async function resolve(poms: Readonly<Record<string, string>>): Promise<string[]> {
  const resolver = new MavenResolver((path) => {
    const contents = poms[/([^/]+)\.pom$/.exec(path)![1]!] ?? "";
    return Promise.resolve(Buffer.from(`<project>${contents}</project>`));
  });
  const jars = await resolver.resolve({ groupId: "g", artifactId: "root", version: "1" });
  return jars.slice(1).map((jar) => /([^/]+)\.jar$/.exec(pathOf(jar, "jar"))![1]!);
}

const excluding = (name: string) =>
  `<exclusions><exclusion>${coordinates(name)}</exclusion></exclusions>`;
const managing = (...entries: string[]) =>
  `<dependencyManagement>${dependencies(...entries)}</dependencyManagement>`;

describe("MavenResolver", () => {
  test("takes only the dependencies that are needed at run time", async () => {
    const root = dependencies(
      "g:a:1",
      "g:b:1 <scope>runtime</scope>",
      "g:b:1 <classifier>linux</classifier>",
      "g:c:1 <scope>test</scope>",
      "g:d:1 <scope>provided</scope>",
      "g:e:1 <optional>true</optional>",
    );
    expect(await resolve({ "root-1": root })).toEqual(["a-1", "b-1", "b-1-linux"]);
  });

  test("prefers the nearest version, then the first, and ends at a cycle", async () => {
    const jars = await resolve({
      "root-1": dependencies("g:a:1", "g:b:1"),
      "a-1": dependencies("g:b:2", "g:c:1", "g:root:1"),
      "b-1": dependencies("g:c:2"),
      "b-2": dependencies("g:unused:1"),
    });
    expect(jars).toEqual(["a-1", "b-1", "c-1"]);
  });

  test.each(["g:c", "*:c", "g:*", "*:*"])("applies the exclusion %s at any depth", async (name) => {
    const jars = await resolve({
      "root-1": dependencies(`g:a:1 ${excluding(name)}`),
      "a-1": dependencies("other:b:1"),
      "b-1": dependencies("g:c:1"),
    });
    expect(jars).toEqual(name === "*:*" ? ["a-1"] : ["a-1", "b-1"]);
  });

  test("takes versions, scopes and dependencies from properties, parents and BOMs", async () => {
    const jars = await resolve({
      "root-1": `<parent>${coordinates("g:parent:7")}</parent>
        <properties><a.version>2</a.version></properties>
        ${dependencies("g:a", "g:b", "g:c", "${project.groupId}:d:${project.version}")}`,
      "parent-7": `<properties><a.version>1</a.version><alias>\${a.version}</alias></properties>
        ${managing("g:a:${alias}", "g:c:1 <scope>test</scope>", "g:bom:1 <type>pom</type><scope>import</scope>")}
        ${dependencies("g:inherited:1")}`,
      "bom-1": managing("g:a:9", "g:b:3"),
    });
    expect(jars).toEqual(["a-2", "b-3", "d-1", "inherited-1"]);
  });

  test.each([
    ["a version range", dependencies("g:a:[1,2)"), '"g:a:[1,2)" does not name one version'],
    ["an unknown property", dependencies("g:a:${v}"), '"g:a:${v}" does not name one version'],
    ["a path as a name", dependencies("g:../../a:1"), '"g:../../a:1" does not name one version'],
    ["a cycle of parents", `<parent>${coordinates("g:root:1")}</parent>`, "form a cycle"],
    ["malformed XML", "<dependencies>", "its POM is not XML"],
  ])("rejects %s", async (_name, root, message) => {
    await expect(resolve({ "root-1": root })).rejects.toThrow(message);
  });
});
