import { useRef } from "preact/hooks";
import { isCrashScenario, SCENARIO_NAMES } from "../../../../faults/scenarios/table.ts";
import type { StartedScenario } from "../../../../kit/control/api/active-faults.ts";
import { ActionButton } from "../../components/action-button.tsx";
import { Card } from "../../components/card.tsx";
import { Input, Select } from "../../components/field.tsx";
import { ErrorNotice, Notice } from "../../components/notice.tsx";
import { call, control } from "../../data/client.ts";
import { useAction } from "../../data/use-action.ts";
import { choiceOf, optionalNumberOf, optionalTextOf } from "../../text/form.ts";

/** Only the process that runs the application can crash it. */
const NAMES = SCENARIO_NAMES.filter((name) => !isCrashScenario(name));
const WAITING = "In progress. Its faults start with the next request that it can aim at.";

/** Runs a sequence of faults that is aimed at the clients' traffic. */
export function ScenarioCard({ scenarios }: { scenarios: readonly StartedScenario[] }) {
  const action = useAction();
  const outcomes = useRef<HTMLDivElement>(null);
  return (
    <Card title="Scenario">
      <form
        class="inline-form"
        onSubmit={(event) => {
          event.preventDefault();
          const form = new FormData(event.currentTarget);
          // The focus leaves the form, so that a second Enter starts no second scenario.
          action.run(() => start(form).then(() => outcomes.current?.focus()));
        }}
      >
        <Select label="Name" name="name" choices={NAMES} />
        <Input label="Topic" name="topic" placeholder="Any" />
        <Input label="Group" name="group" placeholder="Any" />
        <Input label="Timeout (ms)" name="timeoutMs" type="number" placeholder="Default" />
        <div class="row">
          <button
            aria-disabled={action.isRunning}
            // Ignores the second click of a double click, which would start a second scenario.
            onClick={(event) => event.detail > 1 && event.preventDefault()}
          >
            Run
          </button>
          <ActionButton
            label="Cancel"
            subject="scenarios"
            isEnabled={scenarios.some(({ result, error }) => (result ?? error) === undefined)}
            run={() => control("cancelScenarios", {})}
          />
        </div>
      </form>
      <p class="muted small">
        A scenario on nodes, disks or the network ends by healing the network and starting all
        nodes. That ends your own faults on them too. Cancel takes back only the scenario's faults.
      </p>
      <ErrorNotice message={action.error} />
      <div ref={outcomes} tabIndex={-1} class="stack">
        {scenarios.map((scenario, index) => (
          <div key={index} class="stack">
            <h3>{[scenario.name, scenario.topic, scenario.group].filter(Boolean).join(", ")}</h3>
            <Outcome {...scenario} />
          </div>
        ))}
      </div>
    </Card>
  );
}

async function start(form: FormData): Promise<void> {
  const name = choiceOf(form, "name", NAMES) ?? "lost-ack";
  const topic = optionalTextOf(form, "topic")?.trim();
  const group = optionalTextOf(form, "group");
  // These reads reject an unknown topic or group. `startScenario` accepts one, because a test may create it later.
  if (topic !== undefined) await call("partitions", { topic, limit: 0 });
  if (group !== undefined) await call("groupPartitions", { group, limit: 0 });
  await control("startScenario", {
    name,
    topic,
    group,
    timeoutMs: optionalNumberOf(form, "timeoutMs"),
  });
}

function Outcome({ faults, isCancelled, result, error }: StartedScenario) {
  if (error !== undefined) return <ErrorNotice message={error} />;
  const steps = result?.steps ?? faults;
  if (result?.steps.length === 0)
    return <Notice tone="warning">The scenario was cancelled, so nothing was injected.</Notice>;
  const status = isCancelled ? "Cancelling." : "In progress.";
  if (steps.length === 0) return <p class="muted">{isCancelled ? status : WAITING}</p>;
  return (
    <>
      {result === undefined && <p class="muted">{status} So far:</p>}
      <ol>
        {steps.map((step, index) => (
          <li key={index}>{step}</li>
        ))}
      </ol>
    </>
  );
}
