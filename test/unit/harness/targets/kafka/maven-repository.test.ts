import { describe, expect, test } from "vitest";
import {
  MavenRepository,
  repositoryUrlOf,
} from "../../../../../src/harness/targets/kafka/maven-repository.ts";
import { startRepository, temporaryFolder, writeFileIn } from "./fixtures.ts";

const download = async (url: string): Promise<string> =>
  String(await new MavenRepository({ url, retryDelayMs: 0 }).download("a.jar"));

describe("MavenRepository", () => {
  test("retries server errors and corrupt downloads", async () => {
    const { url, publish, responses } = await startRepository();
    publish("a.jar", "classes");
    responses.set("a.jar", [503, 429, "clas", "classes"]);
    expect(await download(url)).toBe("classes");
  });

  test("verifies the strongest checksum", async () => {
    const { url, publish } = await startRepository();
    publish("a.jar", "classes", "sha512");
    publish("a.jar", "tampered", "sha1");
    await expect(download(url)).rejects.toThrow("does not match its published sha512 checksum");
  });

  test("rejects a file without a checksum", async () => {
    const { url, responses } = await startRepository();
    responses.set("a.jar", ["classes"]);
    await expect(download(url)).rejects.toThrow("publishes no checksum");
  });

  test("names the URL, the cause and the remedy if the repository is unreachable", async () => {
    const { url, close } = await startRepository();
    close();
    await expect(download(url)).rejects.toThrow(
      new RegExp(`^Failed to download ${url}/a.jar: connect ECONNREFUSED .*HOLDFAST_MAVEN_MIRROR`),
    );
  });

  test("sends the credentials in its URL, does not retry a rejection, and never prints them", async () => {
    const { url, responses, requests } = await startRepository();
    responses.set("a.jar", [401]);
    await expect(download(url.replace("//", "//ann:s%40cret@"))).rejects.toThrow(
      `Failed to download ${url}/a.jar: HTTP 401`,
    );
    expect(requests.map(({ headers }) => headers.authorization)).toEqual([
      `Basic ${btoa("ann:s@cret")}`,
    ]);
    await expect(download("ann:secret@nexus")).rejects.toThrow(/^(?!.*secret).*not an http/);
  });
});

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
