import type { ActionParameters } from "./action-definition.ts";
import type { ActionName, ACTIONS } from "./actions.ts";

/**
 * The effect of a request fault on a matching request: the name of an action, and that action's parameters.
 * `error` is a name in the Kafka protocol guide, such as `"NOT_LEADER_OR_FOLLOWER"`. docs/testing/faults.md
 * describes each action.
 *
 * @useDeclaredType
 */
export type RequestAction = EachAction[ActionName] extends infer Action ? Action : never;

// The `infer` above changes nothing, but makes the API reference spell out the union.
type EachAction = {
  [Name in ActionName]: {
    readonly [Key in "action" | ParameterOf<Name>]: ({ action: Name } & ActionParameters)[Key];
  };
};

type ParameterOf<Name extends ActionName> = (typeof ACTIONS)[Name]["parameters"][number];
