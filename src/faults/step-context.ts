import type { ApplicationControl } from "./model/application.ts";
import type { Phase } from "./model/plan.ts";
import type { Strength } from "./model/types.ts";
import type { HeldRequest, TargetSession } from "./model/fault-target.ts";

/** The session and the application into which a step of a plan injects its faults, and its log. */
export interface StepContext {
  readonly session: TargetSession;
  /** Null if the caller crashes the application itself, as soon as the scenario has ended. */
  readonly application: ApplicationControl | null;
  /** The test that plays the scenario, if `application` is null. */
  readonly caller?: {
    /** Gets the request whose sender it is to kill. */
    readonly onCrash: (request: HeldRequest) => void;
    /** Resolves when a node that has led these partitions may return. */
    readonly whileDown: ((led: readonly string[], timeoutMs: number) => Promise<void>) | undefined;
  };
  /** `isSkipped` is true for the sentence that says why a scenario has nothing to test. */
  readonly log: (sentence: string, isSkipped?: boolean) => void;
  /** Called with the scenario that a replay must play instead of this step. See `ScenarioRun.skip`. */
  readonly onPlayedAs?: ((scenario: string, strength?: Strength) => void) | undefined;
  /** See `ScenarioRun.noteStrength`. */
  readonly onStrength?: ((strength: Strength) => void) | undefined;
  /** Awaited just before a phase begins, with the name of the instance that stops or starts. */
  readonly beforePhase?: ((phase: Phase, instance?: string) => Promise<void>) | undefined;
}
