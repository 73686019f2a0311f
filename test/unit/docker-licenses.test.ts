import { readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { DEFAULT_KAFKA_VERSION } from "../../src/kit/targets/kafka/distribution.ts";
import { KAFKA_JARS, KAFKA_TOOL_JARS } from "../../src/kit/targets/kafka/jars.generated.ts";

const artifactIds = Object.keys({ ...KAFKA_JARS[DEFAULT_KAFKA_VERSION], ...KAFKA_TOOL_JARS }).map(
  (path) => path.split("/").at(-3),
);

test("docker/licenses/jars.json has the license of exactly the image's jars", () => {
  const licenses = JSON.parse(readFileSync("docker/licenses/jars.json", "utf8")) as object;
  expect(new Set(Object.keys(licenses))).toEqual(new Set(artifactIds));
});

test("each folder of license texts belongs to a jar of the image", () => {
  const folders = readdirSync("docker/licenses", { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => name);
  expect(folders.filter((name) => !artifactIds.includes(name))).toEqual([]);
});
