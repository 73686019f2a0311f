import { useState } from "preact/hooks";
import type { RequestAction } from "../../../../intercept/faults/action-types.ts";
import { Input, Select } from "../../components/field.tsx";
import { control } from "../../data/client.ts";
import { choiceOf, numberOf, optionalNumberOf, optionalTextOf, textOf } from "../../text/form.ts";
import type { FaultForm } from "./fault-form.ts";
import { NodeSelect } from "./node-select.tsx";

const PLAIN_ACTIONS = ["drop-response", "drop-request", "blackhole", "kill", "power-off"] as const;
const ERROR_ACTIONS = ["error", "error-after-effect"] as const;
const TIMED_ACTIONS = ["delay-request", "delay-response", "throttle"] as const;

const HINTS: Readonly<Record<RequestAction["action"], string>> = {
  "drop-response": "Takes effect, then the connection closes",
  "drop-request": "No effect; the connection closes",
  blackhole: "No effect and no response",
  kill: "The node crashes after it responds",
  "power-off": "The node loses power after it responds",
  error: "No effect; responds with an error",
  "error-after-effect": "Takes effect, but responds with an error",
  "delay-request": "Takes effect after the delay",
  "delay-response": "Takes effect at once, and responds late",
  throttle: "Responds with a throttle time",
};

const COMMON_APIS = [
  "Produce",
  "Fetch",
  "Metadata",
  "OffsetCommit",
  "Heartbeat",
  "JoinGroup",
  "ConsumerGroupHeartbeat",
  "EndTxn",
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
      api: optionalTextOf(form, "api"),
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
  const [action, setAction] = useState<RequestAction["action"]>(PLAIN_ACTIONS[0]);
  return (
    <>
      <Select
        label="Action"
        name="action"
        choices={[...PLAIN_ACTIONS, ...ERROR_ACTIONS, ...TIMED_ACTIONS]}
        hint={HINTS[action]}
        onChange={setAction}
      />
      {ERROR_ACTIONS.some((each) => each === action) && (
        <Input label="Error" name="error" suggestions={COMMON_ERRORS} isRequired />
      )}
      {TIMED_ACTIONS.some((each) => each === action) && (
        <Input label="Delay (ms)" name="delayMs" type="number" initial={1000} isRequired />
      )}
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

function actionOf(form: FormData): RequestAction {
  const errorAction = choiceOf(form, "action", ERROR_ACTIONS);
  if (errorAction !== undefined) return { action: errorAction, error: textOf(form, "error") };
  const timedAction = choiceOf(form, "action", TIMED_ACTIONS);
  if (timedAction !== undefined) return { action: timedAction, delayMs: numberOf(form, "delayMs") };
  return { action: choiceOf(form, "action", PLAIN_ACTIONS) ?? PLAIN_ACTIONS[0] };
}
