import { readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";

const FILES = [
  "action.yml",
  ...readdirSync(".github", { recursive: true, encoding: "utf8" })
    .filter((path) => path.endsWith(".yml"))
    .map((path) => `.github/${path}`),
];

// The owner of an action can move its tags to code that reads our secrets. Dependabot updates both the hash and the comment.
test("every action of another repository is pinned to a commit, with its version in a comment", () => {
  const actions = FILES.flatMap(
    (file) => readFileSync(file, "utf8").match(/(?<=\buses: +)[^.\s].*/g) ?? [],
  );
  expect(actions).not.toEqual([]);
  expect(actions.filter((each) => !/@[\da-f]{40} # v\d+\.\d+\.\d+$/.test(each))).toEqual([]);
});

// GitHub moves `ubuntu-latest` to a new release, with other packages and another sudo, without a commit of ours.
test("every job on Ubuntu names its version", () => {
  expect(FILES.filter((file) => readFileSync(file, "utf8").includes("ubuntu-latest"))).toEqual([]);
});
