import type { PlantedBug } from "../../model/sim/planted-quorum-bugs.ts";

/** The bug that kill-leader.test.ts must find. */
export const EARLY_ACK: PlantedBug = {
  name: "commit-on-full-isr: an acks=all write waits in the queue of acks=1",
  file: "replica/partition/acks.ts",
  from: "this.#all.add(waiter);",
  to: "this.#leader.add(waiter);",
};
