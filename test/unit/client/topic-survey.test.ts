import { describe, expect, test } from "vitest";
import { ZERO_UUID } from "../../../src/base/ids.ts";
import type { SendRequest } from "../../../src/client/send-request.ts";
import { type BrokerResponse, TopicSurvey } from "../../../src/client/topic-survey.ts";
import { Pending } from "../../../src/client/wait.ts";
import { errorCode, type ErrorName } from "../../../src/protocol/errors/kafka-error.ts";

const BROKERS = [1, 2, 3];
const send: SendRequest = () => Promise.reject(new Error("A survey sends nothing."));

interface View {
  readonly leader?: number;
  readonly epoch?: number;
  readonly isr?: number[];
  readonly replicas?: number[];
  readonly error?: ErrorName;
  readonly topicId?: string;
  readonly listed?: number[];
}

/** Returns a broker's response. By default, node 1 leads in epoch 0, and all brokers are in sync. */
function from(nodeId: number | null, view: View = {}): BrokerResponse {
  const { leader = 1, epoch = 0, replicas = BROKERS, isr = replicas, listed = BROKERS } = view;
  const partition = {
    errorCode: 0,
    partitionIndex: 0,
    leaderId: leader,
    leaderEpoch: epoch,
    replicaNodes: replicas,
    isrNodes: isr,
    offlineReplicas: [],
  };
  const topic = {
    errorCode: errorCode(view.error ?? "NONE"),
    name: "orders",
    topicId: (view.topicId ?? ZERO_UUID) as typeof ZERO_UUID,
    isInternal: false,
    partitions: view.error === undefined ? [partition] : [],
    topicAuthorizedOperations: 0,
  };
  const brokers = listed.map((id) => ({ nodeId: id, host: "localhost", port: id, rack: null }));
  return { nodeId, send, metadata: { brokers, topics: [topic] } };
}

const surveyOf = (responses: readonly BrokerResponse[]) => new TopicSurvey("orders", responses, []);
const UNKNOWN = { error: "UNKNOWN_TOPIC_OR_PARTITION" } as const;
const ELECTED = { leader: 2, epoch: 1, isr: [2, 3] };

describe("the leader", () => {
  test.for([
    ["has the highest epoch", [from(1), from(2, ELECTED), from(3, ELECTED)], 2, [2, 3]],
    ["gives the ISR", [from(3), from(1, { isr: [1, 3] }), from(2)], 1, [1, 3]],
    [
      "is found once a silent replica has left the ISR",
      [from(1, { isr: [1, 3] }), from(3)],
      1,
      [1, 3],
    ],
    ["is found without a majority if it is the whole ISR", [from(1, { isr: [1] })], 1, [1]],
  ] as const)("%s", ([, responses, leader, isr]) => {
    expect(surveyOf(responses).findLeader(0)).toMatchObject({ partition: { leader, isr } });
  });

  test.for([
    ["is silent", [from(2), from(3)], "leader node 1, which does not respond"],
    ["is silent, and its predecessor responds", [from(1), from(3, ELECTED)], "leader node 2"],
    ["has not learned that it leads", [from(2), from(3, ELECTED)], "leader node 2"],
    [
      "has been replaced, as only a bootstrap address knows",
      [from(1), from(3), from(null, ELECTED)],
      "leader node 2",
    ],
    ["has no successor yet", [from(1), from(2, { leader: -1, epoch: 1 })], "has no leader"],
    [
      "and a majority may have missed the election of a silent replica",
      [from(1), from(3)],
      "node 2 is in the ISR",
    ],
    ["responds alone", [from(1)], "node 2 or 3 is in the ISR, does not respond"],
    ["responds alone, at two addresses", [from(1), from(1), from(null)], "could have replaced it"],
    [
      "alone has the topic",
      [from(1), from(2, UNKNOWN), from(3, UNKNOWN)],
      "could have replaced it",
    ],
  ] as const)("is awaited if it %s", ([, responses, reason]) => {
    expect(surveyOf(responses).findLeader(0)).toEqual(
      new Pending(expect.stringContaining(reason) as string),
    );
  });
});

describe("the topic", () => {
  test("exists if one broker has it, and does not if all unfenced brokers lack it", () => {
    expect(surveyOf([from(1, UNKNOWN), from(2, UNKNOWN), from(3)]).exists()).toBe(true);
    expect(surveyOf([1, 2].map((id) => from(id, { listed: [1, 2], ...UNKNOWN }))).exists()).toBe(
      false,
    );
  });

  test.for([
    ["an unfenced broker is silent", [from(1, UNKNOWN), from(2, UNKNOWN)]],
    [
      "the brokers that lack it are starting",
      BROKERS.map((id) => from(id, { listed: [], ...UNKNOWN })),
    ],
    ["a broker has an earlier topic of that name", [from(1, { topicId: "old" }), from(2), from(3)]],
  ] as const)("is awaited if %s", ([, responses]) => {
    expect(surveyOf(responses).exists()).toBeInstanceOf(Pending);
  });

  test("is not taken for unknown if the client may not describe it", () => {
    expect(() => surveyOf([from(1, { error: "TOPIC_AUTHORIZATION_FAILED" })])).toThrow(/authoriz/i);
  });
});
