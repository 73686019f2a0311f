// Runs the scripts of the release workflow for an owner who has configured every target, and then installs as a new user.
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { parseXml, XmlElement } from "@rgrove/parse-xml";
import { afterAll, beforeAll, describe, expect, inject, onTestFinished, test } from "vitest";
import { outputOf } from "../../support/programs.ts";
import { until } from "../../support/until.ts";
import {
  startDockerRegistry,
  startMavenDirectory,
  startPypiserver,
  startVerdaccio,
  TOOLS,
} from "./registries.ts";
import { type Rehearsal, startRehearsal, version } from "./rehearsal.ts";
import { expectStartPageToWork } from "./start-page.ts";

let rehearsal: Rehearsal;

beforeAll(async () => {
  await outputOf("bash", ["test/e2e/rehearsal/install-tools.sh", TOOLS]);
  const registries = [startVerdaccio, startPypiserver, startMavenDirectory, startDockerRegistry];
  rehearsal = await startRehearsal(registries, {
    PATH: `${TOOLS}/bin:${process.env["PATH"]}`,
    RELEASE_ON_GITHUB: "true",
  });
});
afterAll(() => rehearsal.stop());

test("the trial builds all artifacts, on four platforms", async () => {
  const plan = await rehearsal.asOwner("bash scripts/release/plan.sh");
  expect(plan).toContain("artifacts=all\n");
  expect(plan.match(/"platform"/g)).toHaveLength(4);
});

describe("the check before a release", () => {
  const check = (variables = {}) => rehearsal.asOwner("bash scripts/release/check.sh", variables);

  test("passes with all of the owner's values", async () => {
    expect(await check()).toContain(
      `Ready to release holdfast-kafka ${version} to: npm pypi image github maven`,
    );
  });

  test("leaves out a target that has none of its values", async () => {
    expect(await check({ PYPI_TOKEN: "" })).toContain("to: npm image github maven");
  });

  test.each([
    [{ MAVEN_DEVELOPER: "" }, "The target maven lacks MAVEN_DEVELOPER."],
    [{ MAVEN_NAMESPACE: "org.example" }, "MAVEN_NAMESPACE is org.example, but the group id is"],
    [{ OCI_NAMESPACE: "oci.example/Owner" }, "in lower case"],
    [{ GPG_PRIVATE_KEY: "wrong" }, "GPG_PRIVATE_KEY is not a key"],
    [{ GPG_PASSPHRASE: "wrong" }, "Check GPG_PASSPHRASE"],
    [{ OCI_PASSWORD: "wrong" }, "Check OCI_USERNAME and OCI_PASSWORD"],
    [{ MAVEN_PASSWORD: "wrong" }, "Check MAVEN_USERNAME and MAVEN_PASSWORD"],
  ])("rejects %o", async (variables, message) => {
    await expect(check(variables)).rejects.toThrow(message);
  });
});

describe.runIf(inject("dockerProblem") === "")("a release", () => {
  const skippedIn = (output: string) => output.match(/(?<=^Already published: the )\w+/gm);
  let wasOnMavenAfterFailure: boolean;
  let output: string;

  beforeAll(async () => {
    await rehearsal.runTrial();
    // pypiserver closes the connection without reading the wheel, so twine may or may not see the 403.
    await expect(rehearsal.runTag({ PYPI_TOKEN: "expired" })).rejects.toThrow(
      /403|Connection aborted/,
    );
    wasOnMavenAfterFailure = existsSync(join(rehearsal.folder, "maven"));
    output = await rehearsal.runTag();
  });

  test("goes to Maven Central last, and not at all after a failed upload", () => {
    expect(wasOnMavenAfterFailure).toBe(false);
    expect(output.match(/(?<=^Publishing .*: )\w+/gm)?.at(-1)).toBe("maven");
  });

  test("continues with the upload that failed", () => {
    expect(skippedIn(output)).toEqual(["npm"]);
  });

  test("can be run again, and then uploads nothing", async () => {
    expect(skippedIn(await rehearsal.runTag())).toEqual([
      "npm",
      "wheel",
      "image",
      "chart",
      "GitHub",
      "Maven",
    ]);
  });

  test("has the files, signatures and metadata that Maven Central requires", async () => {
    const directory = join(rehearsal.folder, "maven");
    const files = readdirSync(directory, { recursive: true, encoding: "utf8" })
      .filter((path) => /\.(pom|jar)$/.test(path))
      .map((path) => join(directory, path));
    expect(files.map((file) => basename(file).replace(`-${version}`, "")).toSorted()).toEqual([
      `holdfast-engine-linux-${process.arch}.jar`,
      "holdfast-engine.pom",
      "holdfast-junit-javadoc.jar",
      "holdfast-junit-sources.jar",
      "holdfast-junit.jar",
      "holdfast-junit.pom",
    ]);
    for (const file of files) {
      await outputOf("gpg", [`--homedir=${rehearsal.folder}`, "--verify", `${file}.asc`, file]);
      for (const hash of ["md5", "sha1"]) {
        const checksum = readFileSync(`${file}.${hash}`, "utf8");
        expect(await outputOf(`${hash}sum`, [file])).toBe(`${checksum}  ${file}\n`);
      }
    }
    for (const pom of files.filter((file) => file.endsWith(".pom"))) {
      const { children } = parseXml(readFileSync(pom, "utf8")).root!;
      expect(children.filter((each) => each instanceof XmlElement).map(({ name }) => name)).toEqual(
        expect.arrayContaining(["name", "description", "url", "licenses", "developers", "scm"]),
      );
    }
  });

  test("has the archive and its checksum on GitHub, with notes that name the image", async () => {
    const release = `~/releases/v${version}`;
    expect(await rehearsal.asOwner(`cd ${release}/files; sha256sum --check SHA256SUMS`)).toContain(
      `holdfast-${version}-linux-${process.arch}.tar.gz: OK`,
    );
    expect(await rehearsal.asOwner(`cat ${release}/notes.md`)).toContain(
      `${rehearsal.user["OCI_NAMESPACE"]}/holdfast:${version}`,
    );
  });

  test("has a chart that names the published image", async () => {
    const command = 'helm template "oci://$OCI_NAMESPACE/charts/holdfast"';
    expect(await rehearsal.asOwner(command, rehearsal.user)).toContain(
      `image: "${rehearsal.user["OCI_NAMESPACE"]}/holdfast:${version}"`,
    );
  });

  describe("installed by name", () => {
    test("the image runs a cluster", async () => {
      const image = `${rehearsal.user["OCI_NAMESPACE"]}/holdfast`;
      const docker = async (...args: string[]) =>
        (await outputOf("docker", [`--config=${rehearsal.user["DOCKER_CONFIG"]}`, ...args])).trim();
      const container = await docker("run", "--detach", "--pull=always", image, "cluster");
      onTestFinished(async () => {
        await docker("rm", "--force", "--volumes", container);
        await docker("image", "rm", image);
      });
      const logs = () => docker("logs", container);
      await until(async () => (await logs()).includes("The cluster is ready"), "it is ready", logs);
      expect(await docker("exec", container, "holdfast", "--version")).toContain(version);
    });

    test.each(["node", "python", "java"])("the start for %s works as shown", (language) =>
      expectStartPageToWork(rehearsal, language),
    );
  });
});
