import { expect, test } from "vitest";
import type { Backend } from "../../../../../src/kit/targets/nodes/backend.ts";
import type { SupervisedNode } from "../../../../../src/kit/targets/nodes/node.ts";
import { HANDLERS } from "../../../../../src/kit/targets/supervisor/operations/handlers.ts";
import {
  Supervisor,
  type SupervisorHost,
} from "../../../../../src/kit/targets/supervisor/supervisor.ts";
import { withTemporaryFolder } from "../../../../support/broker-process.ts";

/** A node that never finishes starting. */
const node: Partial<SupervisedNode> = {
  id: 1,
  state: "starting",
  hasProcess: true,
  view: () => Promise.resolve(null),
  describeState: () => "Node 1 is starting.",
};

const backend: Backend = {
  info: { kind: "kafka", name: "Apache Kafka" },
  profile: "kafka",
  security: null,
  startTimeoutMs: 7,
  start({ onAdd }) {
    onAdd(node as SupervisedNode);
    return Promise.resolve();
  },
};

test("a later start gets the backend's time limit, unless the caller sets one", async () => {
  await withTemporaryFolder(async (dataDir) => {
    const host = { dataDir, signal: new AbortController().signal } as SupervisorHost;
    const supervisor = new Supervisor(host, backend, { ledger: false }, HANDLERS);
    await supervisor.launch({});
    const { start } = supervisor.operations;

    await expect(start({ nodes: [1] })).rejects.toThrow("after 7 ms waiting for node 1");
    await expect(start({ nodes: [1], timeoutMs: 3 })).rejects.toThrow("after 3 ms");
  });
});
