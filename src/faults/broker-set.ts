/** The set `brokers`: one scenario for each way in which a broker dies or stays away. */
export const BROKER_SET = Object.freeze([
  "retriable-errors",
  "unreplicated-tail",
  "leader-stays-down",
  "coordinator-stays-down",
  "long-outage",
] as const);
