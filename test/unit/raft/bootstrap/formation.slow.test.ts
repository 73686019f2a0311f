import { describe, expect, test } from "vitest";
import type { ReplicaKey } from "../../../../src/raft/core/voters.ts";
import {
  Formation,
  type FormationEffect,
  type FormationEvent,
  type FormationOptions,
} from "../../../../src/raft/bootstrap/formation.ts";
import {
  formatFormationState,
  parseFormationState,
} from "../../../../src/raft/bootstrap/formation-state.ts";
import { QuorumStateError } from "../../../../src/raft/log/quorum-state.ts";
import { type FormationFactory, runFormation } from "./formation-model.ts";

const SEEDS = 300;
/** Max seeds to try per planted bug. Some need two crashes at just the wrong time. */
const PLANTED_SEEDS = 10_000;

describe("quorum formation (quorum-bootstrap)", () => {
  test("forms at most one cluster under message loss, crashes and wipes, and exactly one without wipes", () => {
    for (let seed = 0; seed < SEEDS; seed += 1) {
      runFormation((options) => new Formation(options), seed);
    }
  });

  /**
   * Each planted bug alters a node's options, the events that it receives or the effects that it
   * emits.
   */
  const planted: readonly [string, FormationFactory, RegExp][] = [
    [
      "a restart forgets the promise",
      (options) => new Formation({ ...options, state: { kind: "empty" } }),
      /two clusters formed/,
    ],
    [
      "a promise is sent before it is durable",
      (options) => changed(options, sendBeforeDurable()),
      /two clusters formed|two writes in flight/,
    ],
    [
      "a promise to the founder's previous disk counts",
      (options) => changed(options, { event: (event) => promisedToMe(options.self, event) }),
      /two clusters formed/,
    ],
    [
      "promises from a majority suffice",
      (options) => new Formation({ ...options, voterIds: options.voterIds.slice(0, 2) }),
      /two clusters formed|voter is missing|not formed/,
    ],
    [
      "any configured voter may found the cluster",
      (options) =>
        new Formation({
          ...options,
          voterIds: [options.self.nodeId, ...options.voterIds.slice(0, 2)],
        }),
      /two clusters formed|voter is missing|not formed/,
    ],
  ];

  test.each(planted)("finds the planted bug: %s", (_name, factory, violation) => {
    const runAll = () => {
      for (let seed = 0; seed < PLANTED_SEEDS; seed += 1) runFormation(factory, seed);
    };
    expect(runAll).toThrow(violation);
  });

  test("forms immediately with a single voter", () => {
    const self = { nodeId: 4, directoryId: "rVOkE_ZvVwdXAkHJFrWK8g" as never };
    const formation = new Formation({
      self,
      clusterId: "c",
      voterIds: [4],
      state: { kind: "empty" },
    });
    const formed = { kind: "formed", quorumId: self.directoryId, voters: [self] } as const;
    expect(formation.step({ kind: "tick" })).toEqual([{ kind: "persist", state: formed }]);
    expect(formation.step({ kind: "persisted" })).toEqual([formed]);
  });

  test("the founder requests the promise of a late voter without waiting for a tick", () => {
    const self = { nodeId: 1, directoryId: "rVOkE_ZvVwdXAkHJFrWK8g" as never };
    const cluster = { clusterId: "c", voterIds: [1, 2, 3] };
    const formation = new Formation({ self, state: { kind: "empty" }, ...cluster });
    const askFormedFrom = (nodeId: number) =>
      formation.step({
        kind: "message",
        from: { ...self, nodeId },
        message: { kind: "askFormed", clusterId: "c" },
      });
    expect(askFormedFrom(3)).toEqual([
      { kind: "send", to: 3, message: { kind: "askPromise", ...cluster } },
    ]);
    expect(askFormedFrom(4)).toEqual([]);
  });

  test("detects every bit flip that would change the formation state", () => {
    const founder = { nodeId: 1, directoryId: "rVOkE_ZvVwdXAkHJFrWK8g" as never };
    for (const state of [
      { kind: "promised", founder } as const,
      { kind: "formed", quorumId: founder.directoryId, voters: [founder] } as const,
    ]) {
      const whole = Buffer.from(formatFormationState(state));
      expect(parseFormationState(whole.toString(), "file")).toEqual(state);
      for (let bit = 0; bit < 8 * whole.length; bit += 1) {
        const bytes = Buffer.from(whole);
        bytes.writeUInt8(bytes.readUInt8(bit >> 3) ^ (1 << (bit & 7)), bit >> 3);
        try {
          expect(parseFormationState(bytes.toString(), "file"), `bit ${bit}`).toEqual(state);
        } catch (error) {
          if (!(error instanceof QuorumStateError)) throw error;
        }
      }
    }
  });
});

interface Change {
  readonly event?: (event: FormationEvent) => FormationEvent;
  readonly effects?: (effects: readonly FormationEffect[]) => readonly FormationEffect[];
}

function changed(options: FormationOptions, change: Change): Pick<Formation, "step"> {
  const { event: changeEvent = same, effects: changeEffects = same } = change;
  const formation = new Formation(options);
  return { step: (event) => changeEffects(formation.step(changeEvent(event))) };
}

/** Sends each promise together with its write instead of after it. */
function sendBeforeDurable(): Change {
  return {
    effects: (effects) =>
      effects.flatMap((effect) => {
        if (effect.kind !== "persist" || effect.state.kind !== "promised") return [effect];
        const { founder } = effect.state;
        const message = { kind: "promised", clusterId: "model", founder } as const;
        return [effect, { kind: "send", to: founder.nodeId, message } as const];
      }),
  };
}

function promisedToMe(founder: ReplicaKey, event: FormationEvent): FormationEvent {
  if (event.kind !== "message" || event.message.kind !== "promised") return event;
  return { ...event, message: { ...event.message, founder } };
}

function same<T>(value: T): T {
  return value;
}
