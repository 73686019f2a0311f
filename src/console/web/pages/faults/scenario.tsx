import { isCrashScenario, SCENARIO_NAMES } from "../../../../faults/scenarios/table.ts";
import type { StartedScenario } from "../../../../kit/control/api/active-faults.ts";
import { ActionButton } from "../../components/action-button.tsx";
import { Card } from "../../components/card.tsx";
import { Input, Select } from "../../components/field.tsx";
import { ErrorNotice, Notice } from "../../components/notice.tsx";
import { control } from "../../data/client.ts";
import { useAction } from "../../data/use-action.ts";
import { choiceOf, optionalTextOf } from "../../text/form.ts";

/** Only the process that runs the application can crash it. */
const NAMES = SCENARIO_NAMES.filter((name) => !isCrashScenario(name));

/** Runs a sequence of faults that is aimed at the clients' traffic. */
export function ScenarioCard({ scenarios }: { scenarios: readonly StartedScenario[] }) {
  const action = useAction();
  const run = (form: FormData): Promise<unknown> => {
    const name = choiceOf(form, "name", NAMES) ?? "lost-ack";
    const aim = { topic: optionalTextOf(form, "topic"), group: optionalTextOf(form, "group") };
    return control("startScenario", { name, ...aim });
  };
  return (
    <Card title="Scenario">
      <form
        class="inline-form"
        onSubmit={(event) => {
          event.preventDefault();
          const form = new FormData(event.currentTarget);
          action.run(() => run(form));
        }}
      >
        <Select label="Name" name="name" choices={NAMES} />
        <Input label="Topic" name="topic" placeholder="Any" />
        <Input label="Group" name="group" placeholder="Any" />
        <div class="row">
          <button aria-disabled={action.isRunning}>Run</button>
          <ActionButton
            label="Cancel"
            subject="scenarios"
            isEnabled={scenarios.some(({ result, error }) => (result ?? error) === undefined)}
            run={() => control("cancelScenarios", {})}
          />
        </div>
      </form>
      <ErrorNotice message={action.error} />
      {scenarios.map((scenario, index) => (
        <div key={index} class="stack">
          <h3>{[scenario.name, scenario.topic, scenario.group].filter(Boolean).join(", ")}</h3>
          <Outcome {...scenario} />
        </div>
      ))}
    </Card>
  );
}

function Outcome({ result, error }: StartedScenario) {
  if (error !== undefined) return <ErrorNotice message={error} />;
  if (result === undefined)
    return (
      <p class="muted">In progress. Its faults start with the next request that it can aim at.</p>
    );
  if (result.steps.length === 0)
    return <Notice tone="warning">The scenario was cancelled, so nothing was injected.</Notice>;
  return (
    <ol>
      {result.steps.map((step, index) => (
        <li key={index}>{step}</li>
      ))}
    </ol>
  );
}
