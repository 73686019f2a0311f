import { describe, expect, test } from "vitest";
import { DiskError } from "../../../../../src/base/disk.ts";
import type { DescribeLogDirsRequest } from "../../../../../src/protocol/messages/35-describe-log-dirs.ts";
import { describeLogDirsHandler } from "../../../../../src/server/api/handlers/35-describe-log-dirs.ts";
import type { StoredLog } from "../../../../../src/storage/manager/options.ts";
import { uuid } from "../../controller/cluster-image.ts";
import { call, FakeContext } from "./support.ts";

const stored = (topic: string, partitionIndex: number, sizeBytes: number): StoredLog => ({
  topic,
  partitionIndex,
  sizeBytes,
  offsetLag: 0,
  isFuture: false,
});

const LOGS: Readonly<Record<string, readonly StoredLog[]>> = {
  "/a": [stored("x", 0, 10), stored("y", 0, 30), stored("x", 2, 12)],
  "/b": [stored("x", 1, 11), { ...stored("y", 0, 20), offsetLag: 5, isFuture: true }],
  "/c": [stored("z", 0, 1)],
};

async function send(topics: DescribeLogDirsRequest["topics"], version = 5) {
  const handler = describeLogDirsHandler({
    logs: {
      directories: [
        { path: "/a", directoryId: uuid(), isOnline: true, isFull: false },
        { path: "/b", directoryId: uuid(), isOnline: true, isFull: false },
        { path: "/c", directoryId: uuid(), isOnline: false, isFull: false },
        { path: "/d", directoryId: uuid(), isOnline: true, isFull: false },
      ],
      storedLogs: (path) => LOGS[path] ?? [],
    },
    disk: {
      statfs: (path) =>
        path === "/d"
          ? Promise.reject(new DiskError("EIO", path, "statfs"))
          : Promise.resolve({ totalBytes: 1000, usableBytes: path === "/a" ? 400 : 300 }),
    },
  });
  const response = await call(handler, new FakeContext(version), { topics });
  if (typeof response === "symbol") throw new Error("expected a response");
  return response;
}

describe("DescribeLogDirs", () => {
  test.each([1, 2, 3, 4, 5])(
    "v%i lists the replicas in each directory with their sizes",
    async (version) => {
      const { results } = await send(null, version);
      expect(results[0]).toMatchObject({
        errorCode: 0,
        logDir: "/a",
        topics: [
          {
            name: "x",
            partitions: [
              { partitionIndex: 0, partitionSize: 10, offsetLag: 0, isFutureKey: false },
              { partitionIndex: 2, partitionSize: 12, offsetLag: 0, isFutureKey: false },
            ],
          },
          { name: "y", partitions: [{ partitionIndex: 0, partitionSize: 30 }] },
        ],
        totalBytes: version >= 4 ? 1000 : -1,
        usableBytes: version >= 4 ? 400 : -1,
      });
      expect(results[1]!.topics[1]).toEqual({
        name: "y",
        partitions: [{ partitionIndex: 0, partitionSize: 20, offsetLag: 5, isFutureKey: true }],
      });
    },
  );

  test("reports a storage error for a directory that is offline or fails statfs", async () => {
    const { results } = await send(null);
    expect(results.map(({ logDir, errorCode }) => [logDir, errorCode])).toEqual([
      ["/a", 0],
      ["/b", 0],
      ["/c", 56],
      ["/d", 56],
    ]);
    expect(results[2]).toMatchObject({ topics: [], totalBytes: -1, usableBytes: -1 });
  });

  test("lists only the requested partitions", async () => {
    const { results } = await send([
      { topic: "x", partitions: [1, 2] },
      { topic: "nope", partitions: [0] },
      { topic: "x", partitions: [7] },
    ]);
    const reported = results.flatMap(({ logDir, topics }) =>
      topics.flatMap(({ name, partitions }) =>
        partitions.map(({ partitionIndex }) => `${logDir}/${name}-${partitionIndex}`),
      ),
    );
    expect(reported).toEqual(["/a/x-2", "/b/x-1"]);
  });
});
