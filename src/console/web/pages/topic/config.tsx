import type { TopicConfig } from "../../../api/types.ts";
import { ActionButton } from "../../components/action-button.tsx";
import { Badge } from "../../components/badge.tsx";
import { DialogButton, FormDialog } from "../../components/dialog.tsx";
import { Input } from "../../components/field.tsx";
import { Loaded } from "../../components/loaded.tsx";
import { Search, useSearch } from "../../components/search.tsx";
import { type Column, Table } from "../../components/table.tsx";
import { call } from "../../data/client.ts";
import { useQuery } from "../../data/use-poll.ts";
import { textOf } from "../../text/form.ts";
import { capitalize, UNKNOWN } from "../../text/format.ts";

const INTERVAL_MS = 3000;
/** The order of the rows: the configs that someone has set come first. */
const SOURCES = ["topic", "broker", "default"] as const;

export function ConfigTab({ topic }: { topic: string }) {
  const search = useSearch();
  const details = useQuery("topic", { topic }, INTERVAL_MS);
  return (
    <div class="card stack">
      <div class="row toolbar">
        <Search label="Filter configs" />
      </div>
      <Loaded from={details}>
        {({ configs }) => (
          <Table
            label="Configs"
            rows={SOURCES.flatMap((source) =>
              configs.filter((config) => config.source === source && config.name.includes(search)),
            )}
            columns={columnsOf(topic)}
            keyOf={({ name }) => name}
            empty="No config matches the filter."
          />
        )}
      </Loaded>
    </div>
  );
}

function columnsOf(topic: string): Column<TopicConfig>[] {
  return [
    { title: "Name", layout: "prose", cell: ({ name }) => <code>{name}</code> },
    { title: "Value", layout: "prose", cell: ({ value }) => <code>{value ?? UNKNOWN}</code> },
    {
      title: "Source",
      isSecondary: true,
      cell: ({ source }) =>
        source === "default" ? (
          <span class="muted">Default</span>
        ) : (
          <Badge tone={source === "topic" ? "accent" : "neutral"}>{capitalize(source)}</Badge>
        ),
    },
    {
      title: "Actions",
      layout: "number",
      cell: (config) => <ConfigButtons topic={topic} config={config} />,
    },
  ];
}

function ConfigButtons({ topic, config }: { topic: string; config: TopicConfig }) {
  const { name, value, source, documentation } = config;
  const set = (next: string | null) => call("configureTopic", { topic, config: { [name]: next } });
  return (
    <div class="row">
      {source === "topic" && <ActionButton label="Reset" subject={name} run={() => set(null)} />}
      <DialogButton label="Edit" subject={name}>
        {(close) => (
          <FormDialog
            title={name}
            submitLabel="Save"
            onSubmit={(form) => set(textOf(form, "config"))}
            onClose={close}
          >
            {documentation !== null && <p class="muted">{withoutTags(documentation)}</p>}
            <Input label="Value" name="config" initial={value ?? ""} />
          </FormDialog>
        )}
      </DialogButton>
    </div>
  );
}

/** Kafka's descriptions of configs contain HTML. The result is still shown as text only. */
function withoutTags(text: string): string {
  return text.replace(/<\/?(a|b|i|p|br|code|ul|li)\b[^>]*>/g, "");
}
