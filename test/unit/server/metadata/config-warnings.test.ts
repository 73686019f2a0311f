import { expect, test } from "vitest";
import { resolveConfig } from "../../../../src/server/config/config.ts";
import { STANDARD_AUTHORIZER } from "../../../../src/server/config/keys-authorizer.ts";
import { configWarningsOf } from "../../../../src/server/metadata/config-warnings.ts";
import { clusterOf, topic, withTopics } from "../controller/cluster-image.ts";

const IMAGE = withTopics(
  clusterOf(1, 2, 3),
  topic("__transaction_state", { replicationFactor: 1 }),
  topic("__share_group_state", { replicationFactor: 1 }),
);

test.each<[Record<string, string>, string[]]>([
  [{}, []],
  [{ "transaction.state.log.replication.factor": "3" }, ["__transaction_state has fewer replicas"]],
  [
    { "share.coordinator.state.topic.replication.factor": "3" },
    ["raise the topic's min.insync.replicas"],
  ],
  [{ "offsets.topic.replication.factor": "3" }, []],
  [{ "super.users": "User:admin" }, ["this broker has no authorizer"]],
  [{ "super.users": "User:admin", "authorizer.class.name": STANDARD_AUTHORIZER }, []],
])("with %j, a starting broker warns about %j", (values, expected) => {
  const entries = Object.entries({ "node.id": "1", ...values });
  const { config } = resolveConfig(entries.map(([key, value]) => ({ key, value, where: "test" })));
  expect(configWarningsOf(IMAGE, config)).toEqual(
    expected.map((text): unknown => expect.stringContaining(text)),
  );
});
