import { describe, expect, test } from "vitest";
import { repositoryUrlOf } from "../../../../../src/kit/targets/kafka/maven-settings.ts";
import { temporaryFolder, writeFileIn } from "./fixtures.ts";

describe("repositoryUrlOf", () => {
  test.each([
    [["*"], "0"],
    [["*", "central"], "1"],
    [["snapshots", "external:*, !other"], "1"],
    [["*,!central"], "https://repo.maven.apache.org/maven2"],
  ])("chooses among Maven's mirrors of %j", (patterns, url) => {
    const HOME = temporaryFolder();
    const mirrors = patterns.map(
      (pattern, index) => `<mirror><mirrorOf>${pattern}</mirrorOf><url>${index}</url></mirror>`,
    );
    const xml = `<settings><mirrors>${mirrors.join("")}</mirrors></settings>`;
    writeFileIn(HOME, ".m2/settings.xml", xml);
    expect(repositoryUrlOf({ HOME })).toBe(url);
    expect(repositoryUrlOf({ HOME, HOLDFAST_MAVEN_MIRROR: "own" })).toBe("own");
  });
});
