// Runs the scripts of the release workflow against local registries, and then installs from those as a new user.
import { readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { parseXml, XmlElement } from "@rgrove/parse-xml";
import { afterAll, beforeAll, describe, expect, inject, onTestFinished, test } from "vitest";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { codeBlocksOf } from "../../support/markdown.ts";
import { outputOf } from "../../support/programs.ts";
import { until } from "../../support/until.ts";
import { expectExcerpts } from "../docs/excerpts.ts";
import { follow } from "../docs/follow.ts";
import { type Rehearsal, REPOSITORY_URL, startRehearsal } from "./rehearsal.ts";

const { version } = JSON.parse(readFileSync("package.json", "utf8")) as { version: string };

let rehearsal: Rehearsal;

beforeAll(async () => {
  rehearsal = await startRehearsal();
  const reserveName = codeBlocksOf("RELEASING.md").find(({ text }) => text.includes("npm publish"));
  await rehearsal.asOwner(reserveName!.text, { TMPDIR: rehearsal.folder });
});
afterAll(() => rehearsal.stop());

test("the release scripts have no network but loopback", async () => {
  expect(await rehearsal.asOwner("ip -brief link show up")).toMatch(/^lo .*\n$/);
});

describe("the check before a release", () => {
  const check = (variables = {}) =>
    rehearsal.asOwner('bash scripts/release/check.sh "$TAG"', variables);

  test("passes with all of the owner's values", async () => {
    expect(await check()).toContain(`Ready to release holdfast-kafka ${version}`);
  });

  test.each([
    [{ PYPI_TOKEN: "", MAVEN_DEVELOPER: "" }, "Not set: PYPI_TOKEN MAVEN_DEVELOPER."],
    [{ TAG: "v0.0.1" }, `The tag is v0.0.1, but package.json has version ${version}.`],
    [{ MAVEN_NAMESPACE: "org.example" }, "MAVEN_NAMESPACE is org.example, but the group id is"],
    [{ OCI_NAMESPACE: "oci.example/Owner" }, "in lower case"],
    [{ GPG_PRIVATE_KEY: "wrong" }, "GPG_PRIVATE_KEY is not a key"],
    [{ GPG_PASSPHRASE: "wrong" }, "Check GPG_PASSPHRASE"],
    [{ npm_config_offline: "true", npm_config_cache: "~/empty" }, "Reserve the name"],
    [{ OCI_PASSWORD: "wrong" }, "Check OCI_USERNAME and OCI_PASSWORD"],
    [{ MAVEN_PASSWORD: "wrong" }, "Check MAVEN_USERNAME and MAVEN_PASSWORD"],
  ])("rejects %o", async (variables, message) => {
    await expect(check(variables)).rejects.toThrow(message);
  });
});

describe.runIf(inject("dockerProblem") === "")("a release", () => {
  /** Publishes to every target but `github`, which has no local counterpart. Returns what was skipped. */
  async function publish(): Promise<string[]> {
    const command = "bash scripts/release/publish.sh ~/release maven pypi npm image chart action";
    // The Docker engine is outside of the network namespace, so an upload must not go through it.
    const output = await rehearsal.asOwner(command, { DOCKER_HOST: "unix:///dev/null" });
    return output.match(/(?<=^Already published: the )\w+/gm) ?? [];
  }

  beforeAll(async () => {
    const ARTIFACTS = inject("artifactsDirectory");
    await rehearsal.asOwner('bash scripts/release/prepare.sh ~/release "$ARTIFACTS"', {
      ARTIFACTS,
    });
    await publish();
  });

  test("can be run again, and then uploads nothing", async () => {
    expect(await publish()).toEqual(["Maven", "wheel", "npm", "image", "chart"]);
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

  test("points the Action's major tag to the commit", async () => {
    const tag = `refs/tags/v${Number.parseInt(version, 10)}`;
    const commit = (await outputOf("git", ["rev-parse", "HEAD"])).trim();
    expect(await rehearsal.asOwner(`git ls-remote ${REPOSITORY_URL} ${tag}`)).toContain(commit);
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

    test.each(["node", "python", "java"])("the start for %s works as shown", async (language) => {
      const blocks = codeBlocksOf(`docs/testing/start-${language}.md`);
      const prefix = join(rehearsal.folder, language);
      await withTemporaryFolder(async (project) => {
        const output = await follow(blocks, project, {
          ...rehearsal.user,
          npm_config_prefix: prefix,
          PATH: `${prefix}/bin:${process.env["PATH"]}`,
          HOLDFAST_CACHE_DIR: join(prefix, "cache"),
        });
        // The log is the source of the output that the page shows.
        console.log(output);
        expect(output).toMatch(/^FAILED: [^]*^PASSED: /m);
        for (const block of blocks) if (block.language === "text") expectExcerpts(output, block);
      });
    });
  });
});
