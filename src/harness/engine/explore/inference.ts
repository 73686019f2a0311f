// Which results follow from others. Outcomes after which a client sends the same requests are one class, and the search
// tries one of each class first. Only the outcomes that wait for a client's timeout are inferred from their class. An
// error code never is: a client that mishandles one code of a class is what many reported bugs come down to.
import type { PointState } from "../../report/exploration/types.ts";
import type { SearchPoint } from "./point.ts";
import type { State } from "./state.ts";
import { isSteadyApi } from "./survey.ts";

/** The APIs whose late response leaves no output in doubt. */
const WITHOUT_OUTPUT: ReadonlySet<string> = new Set(["Fetch", "OffsetCommit"]);

/** Gives each point the premises that it has among these. */
export function withPremises(points: readonly SearchPoint[]): SearchPoint[] {
  return points.map((point) => {
    const premises = premisesOf(point, points);
    return premises.length === 0 ? point : { ...point, premises };
  });
}

/** Returns `inferred` for a point that has never been played, and whose premises have all survived. */
export function stateOf({ id, premises = [] }: SearchPoint, { results }: State): PointState {
  const follows =
    premises.length > 0 && premises.every((each) => results[each]?.state === "survived");
  return results[id]?.state ?? (follows ? "inferred" : "untried");
}

function premisesOf(
  { subject, outcome, traits }: SearchPoint,
  points: readonly SearchPoint[],
): string[] {
  if (traits === null) return [];
  // Once the client has noticed the silence, it closes the connection, and goes on as after a lost request.
  if (outcome === "silent-connection" && !isSteadyApi(traits.api)) {
    const silences = points.flatMap((each) =>
      each.outcome === outcome && each.traits !== null && isSteadyApi(each.traits.api)
        ? each.id
        : [],
    );
    return silences.length === 0 ? [] : [`${subject}: lost-request`, ...silences];
  }
  // The client either waits for the response, or gives up on a request that may have taken effect.
  if (outcome === "late-response" && WITHOUT_OUTPUT.has(traits.api)) {
    const lost = traits.api === "Fetch" ? "lost-request" : "lost-response";
    return ["slow-response", "silent-connection", lost].map((name) => `${subject}: ${name}`);
  }
  return [];
}
