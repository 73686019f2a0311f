// Runs "Kill the leader" of the Docker guide, and then moves a replica. Only ports and names are replaced,
// so that a developer's own cluster is left alone.
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, inject, test } from "vitest";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { type CodeBlock, codeBlocksOf } from "../../support/markdown.ts";
import { freePorts } from "../../support/ports.ts";
import { follow } from "../docs/follow.ts";
import { docker } from "./containers.ts";

const all = codeBlocksOf("docs/broker/docker.md");
const blocks = all.slice(
  all.findIndex(({ text }) => text.includes("up --detach --wait")),
  all.findIndex(({ text }) => text.includes("max lag is 0")) + 1,
);

/** Creates a topic on nodes 3 and 1, and moves it to nodes 1 and 2 with the plan that Kafka's tool proposes. */
const MOVE_REPLICA: CodeBlock = {
  language: "sh",
  title: undefined,
  from: undefined,
  exitCode: 0,
  text: `tool kafka-topics --bootstrap-server node-1:19092 --create --topic payments --replica-assignment 3:1
seq 100 | tool kafka-console-producer --bootstrap-server node-1:19092 --topic payments
reassign() { tool kafka-reassign-partitions --bootstrap-server node-1:19092 "$@"; }
echo '{"version": 1, "topics": [{"topic": "payments"}]}' | reassign --generate --topics-to-move-json-file /dev/stdin --broker-list 1,2 | tool tee /tmp/proposal
tool sh -c 'tail -n 1 /tmp/proposal > /tmp/plan.json'
reassign --execute --reassignment-json-file /tmp/plan.json
until reassign --verify --reassignment-json-file /tmp/plan.json | grep 'is completed'; do sleep 1; done`,
};

test.runIf(inject("dockerProblem") === "")("the walk-through prints what it shows", async () => {
  const ports = await freePorts(3);
  const name = `holdfast-guide-${ports[0]!}`;
  const compose = (await readFile("docker/compose.yaml", "utf8"))
    .replace(/\b9([012])92\b/g, (_, index: string) => String(ports[Number(index)]))
    .replaceAll("name: holdfast", `name: ${name}`)
    .replace("pull_policy: build", "pull_policy: never"); // engine.ts has built the image.
  const commands = [...blocks, MOVE_REPLICA].map((block) => ({
    ...block,
    text: block.text.replaceAll("holdfast-node", `${name}-node`),
  }));

  const output = await withTemporaryFolder(async (folder) => {
    const file = join(folder, "docker/compose.yaml");
    await mkdir(join(folder, "docker"));
    await writeFile(file, compose);
    return follow(commands, folder).finally(() =>
      docker("compose", "-f", file, "down", "--volumes"),
    );
  });

  const shown = blocks.filter(({ language }) => language === "text");
  expect(shown).toHaveLength(2);
  // Every number is exact. "…" stands for omitted text.
  const spaced = (text: string) => text.replace(/\s+/g, " ").trim();
  for (const excerpt of shown.flatMap(({ text }) => text.split(/[\n…]/)))
    expect(spaced(output)).toContain(spaced(excerpt));
  expect(output).toContain("Proposed partition reassignment configuration");
  expect(output).toContain("Successfully started partition reassignment for payments-0");
  expect(output).toContain("Reassignment of partition payments-0 is completed.");
});
