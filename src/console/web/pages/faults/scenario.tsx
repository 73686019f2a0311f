import { useState } from "preact/hooks";
import { isCrashScenario, SCENARIO_NAMES } from "../../../../harness/faults/scenarios/table.ts";
import type { ScenarioResult } from "../../../../harness/faults/types.ts";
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
export function ScenarioCard() {
  const action = useAction();
  const [result, setResult] = useState<ScenarioResult | null>(null);
  const run = async (form: FormData): Promise<void> => {
    setResult(null);
    const name = choiceOf(form, "name", NAMES) ?? "lost-ack";
    const aim = { topic: optionalTextOf(form, "topic"), group: optionalTextOf(form, "group") };
    setResult(await control("scenario", { name, ...aim }));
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
            isEnabled={action.isRunning}
            run={() => control("cancelScenarios", {})}
          />
        </div>
      </form>
      {action.isRunning && (
        <p class="muted">The scenario starts with the next request that it can aim at.</p>
      )}
      <ErrorNotice message={action.error} />
      {result !== null && <Result {...result} />}
    </Card>
  );
}

function Result({ metTraffic, steps }: ScenarioResult) {
  if (!metTraffic) {
    return <Notice tone="warning">The scenario was cancelled, so nothing was injected.</Notice>;
  }
  return (
    <ol>
      {steps.map((step, index) => (
        <li key={index}>{step}</li>
      ))}
    </ol>
  );
}
