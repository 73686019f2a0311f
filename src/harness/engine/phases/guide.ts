import type { PlanStep } from "../../faults/plan.ts";
import type { RequestLogEntry } from "../../../intercept/supervised/request-log.ts";

/** Extends the plan of a run while it plays, and watches the application. An exploration guides its runs. */
export interface Guide {
  /**
   * Returns steps that end with a pause, or null to end the faults. A call also shows that the application has
   * recovered from the previous steps.
   */
  nextSteps(): readonly PlanStep[] | null;
  /** Receives each request of the application when it has arrived at a broker. */
  onRequest(request: RequestLogEntry): void;
  /** A service has exited by itself with an error, and will be restarted. */
  onCrash(): void;
}
