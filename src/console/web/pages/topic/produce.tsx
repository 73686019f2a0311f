import { useState } from "preact/hooks";
import { ClusterError, messageOf } from "../../../../client/errors.ts";
import { partitionName } from "../../../../audit/report/text/values.ts";
import { isInternalTopic } from "../../../../protocol/topic-names.ts";
import { MAX_CONSOLE_BODY_BYTES } from "../../../api/operations.ts";
import type { NewRecord, ProducedRecord } from "../../../api/records.ts";
import { DialogButton, FormDialog } from "../../components/dialog.tsx";
import { Input, Select, TextArea } from "../../components/field.tsx";
import { call } from "../../data/client.ts";
import {
  choiceOf,
  exactPairsOf,
  optionalNumberOf,
  optionalTextOf,
  textOf,
} from "../../text/form.ts";

const ACKS = ["all", 1] as const;
const ENCODINGS = ["utf8", "hex"] as const;
const FORMATS = { utf8: "Text (UTF-8)", hex: "Hex", tombstone: "Tombstone (null value)" } as const;
const nameOf = (format: keyof typeof FORMATS) => FORMATS[format];

/** The button that produces one record, beside the position of the last one. */
export function ProduceButton({ topic, partition }: { topic: string; partition?: number }) {
  const [result, setResult] = useState("");
  if (isInternalTopic(topic)) return null;
  const produce = async (form: FormData): Promise<string> => {
    setResult("");
    const produced = await send(topic, form);
    const text = `Produced to ${partitionName({ topic, ...produced })} at offset ${produced.offset}`;
    setResult(text);
    return text;
  };
  return (
    <>
      <span class="produced good toned small" role="status">
        {result}
      </span>
      <DialogButton label="Produce a record" class="primary">
        {(close) => (
          <FormDialog
            title={`Produce to ${topic}`}
            submitLabel="Produce"
            onSubmit={produce}
            onClose={close}
          >
            <div class="fields">
              <Input label="Key" name="key" placeholder="null" />
              <Input
                label="Partition"
                name="partition"
                type="number"
                initial={partition ?? ""}
                placeholder="Chosen by the key"
              />
              <TextArea label="Value" name="value" rows={5} />
              <TextArea
                label="Headers"
                name="headers"
                rows={2}
                hint="One name=value per line, stored as typed"
              />
              <Select label="Key format" name="keyFormat" choices={ENCODINGS} textOf={nameOf} />
              <Select
                label="Value format"
                name="format"
                choices={["utf8", "hex", "tombstone"]}
                textOf={nameOf}
              />
              <Select label="acks" name="acks" choices={ACKS} />
            </div>
          </FormDialog>
        )}
      </DialogButton>
    </>
  );
}

async function send(topic: string, form: FormData): Promise<ProducedRecord> {
  const format = textOf(form, "format");
  const record: NewRecord = {
    topic,
    partition: optionalNumberOf(form, "partition"),
    key: optionalTextOf(form, "key"),
    value: format === "tombstone" ? null : textOf(form, "value"),
    headers: exactPairsOf(form, "headers").map(([name, value]) => ({ name, value })),
    keyEncoding: choiceOf(form, "keyFormat", ENCODINGS),
    encoding: format === "hex" ? "hex" : "utf8",
    acks: choiceOf(form, "acks", ACKS),
  };
  if (new Blob([JSON.stringify(record)]).size > MAX_CONSOLE_BODY_BYTES) {
    const { configs } = await call("topic", { topic });
    const limit = configs.find(({ name }) => name === "max.message.bytes")?.value;
    throw new Error(
      `Value: the record is too large. The topic's max.message.bytes is ${limit}, and the console sends at most ${MAX_CONSOLE_BODY_BYTES} bytes as JSON.`,
    );
  }
  return call("produce", record).catch((cause: unknown) => {
    // The server's own errors say what has become of the record.
    if (cause instanceof ClusterError) throw cause;
    throw new Error(`The record may have been stored. ${messageOf(cause)}`, { cause });
  });
}
