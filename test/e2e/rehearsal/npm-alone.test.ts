// Runs the scripts of the release workflow for an owner who has configured no other target, and then installs as a new user.
import { mkdtemp, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { matcherUsage } from "../../support/matcher-usage.ts";
import { outputOf } from "../../support/programs.ts";
import { startVerdaccio } from "./registries.ts";
import { type Rehearsal, startRehearsal, version } from "./rehearsal.ts";
import { expectStartPageToWork } from "./start-page.ts";

let rehearsal: Rehearsal;

beforeAll(async () => {
  rehearsal = await startRehearsal([startVerdaccio]);
  await rehearsal.runTrial();
});
afterAll(() => rehearsal.stop());

test("the release scripts have no network but loopback", async () => {
  expect(await rehearsal.asOwner("ip -brief link show up")).toMatch(/^lo .*\n$/);
});

test.each([
  ["npm", {}],
  ["npm image", { OCI_NAMESPACE: "oci.example/owner", OCI_USERNAME: "owner", OCI_PASSWORD: "x" }],
])("the trial for %s builds no wheel or jar, and uses one platform", async (targets, variables) => {
  const plan = await rehearsal.asOwner("bash scripts/release/plan.sh", variables);
  expect(plan).toContain(`targets=${targets}\n`);
  expect(plan).toContain("artifacts=npm\n");
  expect(plan.match(/(?<="platform":")[\w-]+/g)).toEqual(["linux-x64"]);
});

describe("nothing is published", () => {
  async function expectRejection(run: Promise<string>, message: string): Promise<void> {
    await expect(run).rejects.toThrow(message);
    expect(await rehearsal.asOwner("npm view holdfast-kafka version")).toBe("0.0.0\n");
  }

  async function commit(change: string): Promise<void> {
    await rehearsal.asOwner(`${change}; git commit --all --message "A later change"`);
    onTestFinished(async () => {
      await rehearsal.asOwner("git reset --hard HEAD~");
    });
  }

  test.each([
    [{ OCI_USERNAME: "owner" }, "The target image lacks OCI_NAMESPACE OCI_PASSWORD."],
    [{ GPG_PASSPHRASE: "secret" }, "The target maven lacks MAVEN_PORTAL_URL MAVEN_NAMESPACE"],
    [{ RELEASE_ON_GITHUB: "false" }, "Set it to true, or delete it."],
    [{ PYPI_TOKEN: "new" }, 'The trial was for the targets "npm", but "npm pypi" are configured'],
    [{ npm_config_offline: "true", npm_config_cache: "~/empty" }, "Reserve the name"],
  ])("with %o", async (variables, message) => {
    await expectRejection(rehearsal.runTag(variables), message);
  });

  test("from a commit that has had no trial", async () => {
    await commit("echo >> README.md");
    await expectRejection(rehearsal.runTag(), "No trial has passed at commit");
  });

  test("from a commit with another version than the tag", async () => {
    await commit("npm pkg set version=0.0.1");
    await expectRejection(rehearsal.runTag(), `The tag is v${version}, but package.json has`);
  });

  test("if the changelog lacks the version, which already fails the trial", async () => {
    await commit("echo > CHANGELOG.md");
    await expectRejection(rehearsal.runTrial(), `CHANGELOG.md lacks a dated entry for ${version}.`);
  });
});

describe("the tag", () => {
  let output: string;

  beforeAll(async () => {
    output = await rehearsal.runTag();
  });

  test("publishes the trial's package, and to no other target", async () => {
    expect(output.match(/(?<=^Publishing .*: )\w+/gm)).toEqual(["npm"]);
    const published = await rehearsal.asOwner(`npm view holdfast-kafka@${version} dist.shasum`);
    const built = await rehearsal.asOwner("sha1sum ~/trials/1/release/downloads/*.tgz");
    expect(built.split(" ")[0]).toBe(published.trim());
  });

  test("can be run again, and then uploads nothing", async () => {
    expect(await rehearsal.runTag()).toContain("Already published: the npm package");
  });

  test("lets a user follow the start for Node", () => expectStartPageToWork(rehearsal, "node"));

  test.each([
    ["vitest@4", "vitest", "matcher.mts"],
    ["vitest@latest", "vitest", "matcher.mts"],
    ["@jest/globals@latest", "@jest/globals", "matcher.cts"],
    ["@types/jest@latest", null, "matcher.cts"],
  ])("gives the matcher its types if only %s is installed", async (runner, module, file) => {
    const project = await mkdtemp(join(rehearsal.folder, "types-"));
    const env = Object.entries(rehearsal.user).map((pair) => pair.join("="));
    const asUser = (command: string) =>
      outputOf("env", [`--chdir=${project}`, ...env, ...command.split(" ")]);
    await writeFile(join(project, "package.json"), "{}");
    await writeFile(join(project, file), matcherUsage(module));
    await asUser(`npm install holdfast-kafka typescript @types/node ${runner}`);
    const options = "--strict --module nodenext --types node --noEmit --skipLibCheck";
    expect(await asUser(`node_modules/.bin/tsc ${options} ${file}`)).toBe("");
  });
});
