import type { Situation } from "../../../src/faults/model/types.ts";

/** The situation of a run with only a command. */
export const COMMAND: Situation = {
  profile: "durable",
  isService: false,
  instanceCount: 1,
  survivesKill: false,
  brokerCount: 3,
  hasFeed: false,
  canVaryInput: false,
  isIdempotent: false,
  hasTopicFeed: false,
  sink: null,
  sinkTopics: [],
  hasCheck: false,
  allowsUncleanElection: false,
  hasFixedAddresses: false,
  hasSasl: false,
  hasDependencies: false,
};
