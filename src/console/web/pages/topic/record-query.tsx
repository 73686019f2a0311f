import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { RecordQuery } from "../../../api/records.ts";
import { Input, Select } from "../../components/field.tsx";
import { pushParameters } from "../../data/address.ts";
import { refresh } from "../../data/repeat.ts";
import type { Reading } from "../../data/use-records.ts";
import { choiceOf, numberOf, optionalNumberOf, textOf } from "../../text/form.ts";
import { capitalize, formatTimestamp } from "../../text/format.ts";

const STARTS = ["newest", "oldest", "offset", "time"] as const;
const FIELDS = ["text", "key", "header", "partition", "isolation", "start", "offset", "time"];
const START_FIELDS = {
  offset: { label: "Offset", name: "offset", type: "number" },
  time: { label: "Time", name: "time", type: "datetime-local" },
} as const;
const ISOLATION_LEVELS = ["read_uncommitted", "read_committed"] as const;

/** The filters and the starting point for reading records. Each field is a parameter of the address. */
export function RecordQueryForm({ parameters }: { parameters: FormData }) {
  const ref = useRef<HTMLFormElement>(null);
  const [start, setStart] = useState<(typeof STARTS)[number]>("newest");
  const isTailing = parameters.has("tail");
  useLayoutEffect(() => {
    setStart(choiceOf(parameters, "start", STARTS) ?? "newest");
    for (const field of ref.current?.querySelectorAll<HTMLInputElement>("[name]") ?? []) {
      field.value = fieldOf(parameters, field.name) || (field.querySelector("option")?.value ?? "");
    }
  }, [parameters]);
  const submit = (shouldTail: boolean): void => {
    const form = new FormData(ref.current ?? undefined);
    const fields = Object.fromEntries(FIELDS.map((name) => [name, textOf(form, name)]));
    const time = fields["time"] ? new Date(fields["time"]).toISOString() : "";
    pushParameters({ ...fields, time, cursor: "", tail: shouldTail ? "on" : "" });
    refresh();
  };
  return (
    <form
      ref={ref}
      class="inline-form"
      onSubmit={(event) => {
        event.preventDefault();
        submit(isTailing && start === "newest");
      }}
    >
      <Input label="Text" name="text" type="search" placeholder="Anywhere" />
      <Input label="Key" name="key" placeholder="Any" />
      <Input label="Header" name="header" placeholder="name=value" />
      <Input label="Partition" name="partition" type="number" placeholder="All" />
      <Select label="Isolation" name="isolation" choices={ISOLATION_LEVELS} />
      <Select
        label="Start at"
        name="start"
        choices={STARTS}
        textOf={capitalize}
        onChange={setStart}
      />
      {(start === "offset" || start === "time") && (
        <Input
          {...START_FIELDS[start]}
          key={start}
          initial={fieldOf(parameters, start)}
          isRequired
        />
      )}
      <div class="row">
        <button>Search</button>
        <button type="button" aria-pressed={isTailing} onClick={() => submit(!isTailing)}>
          Tail
        </button>
      </div>
    </form>
  );
}

/** A time is in UTC in the address, so that a link means the same everywhere, and local in its field. */
function fieldOf(parameters: FormData, name: string): string {
  const text = textOf(parameters, name);
  if (name !== "time") return text;
  return Number.isNaN(Date.parse(text)) ? "" : formatTimestamp(Date.parse(text));
}

/** The reading that the parameters of an address describe. */
export function readingOf(topic: string, form: FormData): Reading {
  const query = {
    topic,
    partition: optionalNumberOf(form, "partition"),
    from: startOf(form),
    filter: {
      key: textOf(form, "key"),
      header: textOf(form, "header"),
      text: textOf(form, "text"),
    },
    isolation: choiceOf(form, "isolation", ISOLATION_LEVELS),
  };
  const cursor = textOf(form, "cursor");
  if (form.has("tail")) return { query, mode: "tail" };
  if (cursor === "") return { query, mode: query.from === "newest" ? "older" : "newer" };
  return {
    query: { ...query, from: { cursor } },
    mode: cursor.startsWith("older") ? "older" : "newer",
  };
}

function startOf(form: FormData): RecordQuery["from"] {
  const start = choiceOf(form, "start", STARTS) ?? "newest";
  if (start === "offset") return { offset: numberOf(form, "offset") };
  if (start === "time") return { timestampMs: Math.max(0, Date.parse(textOf(form, "time"))) };
  return start;
}
