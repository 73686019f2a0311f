import { useState } from "preact/hooks";
import type { ParameterName } from "../../../../intercept/faults/action-definition.ts";
import type { RequestAction } from "../../../../intercept/faults/action-types.ts";
import {
  ACTION_NAMES,
  type ActionName,
  ACTIONS,
  PARAMETERS,
} from "../../../../intercept/faults/actions.ts";
import type { ApiName } from "../../../../protocol/apis.ts";
import { Input, Select } from "../../components/field.tsx";
import { control } from "../../data/client.ts";
import { choiceOf, numberOf, optionalNumberOf, optionalTextOf, textOf } from "../../text/form.ts";
import type { FaultForm } from "./fault-form.ts";
import { NodeSelect } from "./node-select.tsx";

/** A `Select` starts with its first choice. */
const [INITIAL_ACTION = "drop-response"] = ACTION_NAMES;

const COMMON_APIS = [
  "Produce",
  "Fetch",
  "Metadata",
  "OffsetCommit",
  "Heartbeat",
  "JoinGroup",
  "ConsumerGroupHeartbeat",
  "EndTxn",
  "ShareFetch",
  "ShareAcknowledge",
  "ShareGroupHeartbeat",
];
const COMMON_ERRORS = [
  "NOT_LEADER_OR_FOLLOWER",
  "NOT_ENOUGH_REPLICAS",
  "REQUEST_TIMED_OUT",
  "NOT_COORDINATOR",
  "REBALANCE_IN_PROGRESS",
];

export const REQUEST_FAULT: FaultForm = {
  label: "Inject a request fault",
  description: "Fails, drops or delays the client requests that match all given fields.",
  Fields: RequestFaultFields,
  submit: (form) =>
    control("injectRequestFault", {
      ...actionOf(form),
      api: optionalTextOf(form, "api") as ApiName | undefined,
      topic: optionalTextOf(form, "topic"),
      partition: optionalNumberOf(form, "partition"),
      group: optionalTextOf(form, "group"),
      transactionalId: optionalTextOf(form, "transactionalId"),
      clientId: optionalTextOf(form, "clientId"),
      node: optionalNumberOf(form, "node"),
      skip: optionalNumberOf(form, "skip"),
      times: optionalNumberOf(form, "times"),
      probability: optionalNumberOf(form, "probability"),
    }),
};

function RequestFaultFields() {
  const [action, setAction] = useState<ActionName>(INITIAL_ACTION);
  return (
    <>
      <Select
        label="Action"
        name="action"
        choices={ACTION_NAMES}
        hint={ACTIONS[action].summary}
        onChange={setAction}
      />
      {ACTIONS[action].parameters.map((name) => (
        <ParameterInput key={name} name={name} />
      ))}
      <Input label="API" name="api" initial="Produce" placeholder="Any" suggestions={COMMON_APIS} />
      <Input label="Topic" name="topic" placeholder="Any" />
      <Input label="Partition" name="partition" type="number" placeholder="Any" />
      <Input label="Group" name="group" placeholder="Any" />
      <Input label="Transactional id" name="transactionalId" placeholder="Any" />
      <Input label="Client id" name="clientId" placeholder="Any" />
      <NodeSelect label="Node" name="node" none="Any" />
      <Input label="Requests to skip first" name="skip" type="number" placeholder="0" />
      <Input label="Times" name="times" type="number" placeholder="Until removed" />
      <Input label="Probability" name="probability" type="number" placeholder="1" />
    </>
  );
}

function ParameterInput({ name }: { name: ParameterName }) {
  const parameter = PARAMETERS[name];
  const field = { label: parameter.label, name, isRequired: true };
  return parameter.type === "count" ? (
    <Input {...field} type="number" initial={parameter.initial} />
  ) : (
    <Input {...field} suggestions={COMMON_ERRORS} />
  );
}

function actionOf(form: FormData): RequestAction {
  const action = choiceOf(form, "action", ACTION_NAMES) ?? INITIAL_ACTION;
  const parameters = ACTIONS[action].parameters.map((name) => {
    const read = PARAMETERS[name].type === "count" ? numberOf : textOf;
    return [name, read(form, name)] as const;
  });
  // These are the parameters that the action's definition lists, and the cluster validates them.
  return { action, ...Object.fromEntries(parameters) } as RequestAction;
}
