import { resolve } from "node:path";
import { expect, test } from "vitest";
import { errorName } from "../../../../../src/protocol/errors/kafka-error.ts";
import { alterReplicaLogDirsHandler } from "../../../../../src/server/api/handlers/34-alter-replica-log-dirs.ts";
import { uuid } from "../../controller/cluster-image.ts";
import { call, FakeContext } from "./support.ts";

test.each([1, 2])(
  "AlterReplicaLogDirs v%i moves each partition to the requested directory",
  async (version) => {
    const requestedMoves: string[] = [];
    const handler = alterReplicaLogDirsHandler({
      logs: {
        directories: ["/a", "relative/b"].map((path) => ({
          path,
          directoryId: uuid(),
          isOnline: true,
          isFull: false,
        })),
      },
      moves: {
        alter: (topic, partitionIndex, path) => {
          requestedMoves.push(`${topic}-${partitionIndex} ${path}`);
          return Promise.resolve(partitionIndex === 1 ? "REPLICA_NOT_AVAILABLE" : null);
        },
      },
    });
    const response = await call(handler, new FakeContext(version), {
      dirs: [
        {
          path: "/a",
          topics: [
            { name: "x", partitions: [0, 1] },
            { name: "y", partitions: [0] },
          ],
        },
        // The absolute path, as DescribeLogDirs reports it.
        { path: resolve("relative/b"), topics: [{ name: "x", partitions: [2] }] },
        { path: "relative/b", topics: [{ name: "x", partitions: [3] }] },
      ],
    });
    if (typeof response === "symbol") throw new Error("expected a response");
    expect(requestedMoves).toEqual(["x-0 /a", "x-1 /a", "y-0 /a", "x-2 relative/b"]);
    const reported = response.results.flatMap(({ topicName, partitions }) =>
      partitions.map((each) => [`${topicName}-${each.partitionIndex}`, errorName(each.errorCode)]),
    );
    expect(reported).toEqual([
      ["x-0", "NONE"],
      ["x-1", "REPLICA_NOT_AVAILABLE"],
      ["x-2", "NONE"],
      ["x-3", "LOG_DIR_NOT_FOUND"],
      ["y-0", "NONE"],
    ]);
  },
);
