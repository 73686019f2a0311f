// The image's bill of materials, and the licenses and notices of its jars and its Java runtime.
import { Spec, Validation } from "@cyclonedx/cyclonedx-library";
import { beforeAll, describe, expect, inject, test } from "vitest";
import { docker } from "./containers.ts";

const DOC = "/usr/share/doc/holdfast";

interface Component {
  readonly name: string;
  readonly version: string;
  readonly purl: string;
  readonly hashes?: readonly { readonly content: string }[];
  readonly licenses: readonly { readonly expression?: string; readonly license?: { id: string } }[];
}

/** Runs a script in a new container, as the image's user, and returns its stdout. */
async function inImage(script: string): Promise<string> {
  return (await docker("run", "--rm", "--entrypoint", "sh", "holdfast", "-ec", script)).trim();
}

function licenseIdsIn(expression: string): string[] {
  return expression.split(/ AND | OR |[()]/).filter((id) => id !== "");
}

describe.skipIf(inject("dockerProblem") !== "")("the image's licenses", () => {
  let sbom: string;
  let components: Component[];
  let jars: Component[];

  beforeAll(async () => {
    sbom = await inImage("cat /opt/holdfast/sbom.cdx.json");
    ({ components } = JSON.parse(sbom) as { components: Component[] });
    jars = components.filter(({ purl }) => purl.startsWith("pkg:maven/"));
  });

  test("the SBOM is valid CycloneDX", async () => {
    expect(await new Validation.JsonStrictValidator(Spec.Version.v1dot6).validate(sbom)).toBeNull();
  });

  test("the SBOM lists exactly the jars, with their checksums", async () => {
    const shipped = await inImage("cd /opt/kafka/libs; sha256sum *");
    const listed = jars.map(
      ({ name, version, hashes }) => `${hashes?.[0]?.content}  ${name}-${version}.jar`,
    );
    expect(listed.toSorted()).toEqual(shipped.split("\n").toSorted());
  });

  test("the SBOM lists the image's Java, its Node and the npm packages", async () => {
    const versions = new Map(components.map(({ name, version }) => [name, version]));
    const [, java] = /^openjdk (\S+)/.exec(await inImage("java --version"))!;
    expect(versions.get("openjdk-25")?.split("+")[0]).toBe(java);
    expect(versions.get("node")).toBe(await inImage("node -p process.versions.node"));
    expect([...versions.keys()]).toEqual(expect.arrayContaining(["fastify", "lz4-napi"]));
  });

  test("the label names exactly the licenses in the SBOM", async () => {
    const format = '{{index .Config.Labels "org.opencontainers.image.licenses"}}';
    const label = await docker("image", "inspect", "--format", format, "holdfast");
    const listed = components
      .flatMap(({ licenses }) => licenses)
      .flatMap(({ expression, license }) => licenseIdsIn(expression ?? license!.id));
    expect(new Set(licenseIdsIn(label.trim()))).toEqual(new Set(listed));
  });

  test("each jar has a license text", async () => {
    const files = await inImage(`cd ${DOC}/jars; grep -ilE 'licen[cs]e|permission' */*`);
    expect(new Set(files.split("\n").map((path) => path.split("/")[0]))).toEqual(
      new Set(jars.map(({ name, version }) => `${name}-${version}`)),
    );
  });

  test.for([
    ["jars/kafka-clients-*/NOTICE", "The Apache Software Foundation"],
    ["jars/log4j-core-*/NOTICE", "Log4j"],
    ["jars/snakeyaml-*/Apache-2.0", "Apache License"],
    ["jars/slf4j-api-*/LICENSE", "QOS.ch"],
    ["jars/zstd-jni-*/zstd-LICENSE", "Zstandard"],
    ["java/copyright", "Classpath"],
    ["java/GPL-2", "GNU GENERAL PUBLIC LICENSE"],
    ["java/legal/java.base/icu.md", "Unicode"],
    ["java/SOURCE", "/openjdk-25/25."],
  ] as const)("%s is readable", async ([path, text]) => {
    expect(await inImage(`cat ${DOC}/${path}`)).toContain(text);
  });
});
