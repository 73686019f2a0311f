import { useState } from "preact/hooks";
import { partitionName } from "../../../../harness/report/text.ts";
import { DialogButton, FormDialog } from "../../components/dialog.tsx";
import { Input, Select, TextArea } from "../../components/field.tsx";
import { call } from "../../data/client.ts";
import { choiceOf, optionalNumberOf, optionalTextOf, pairsOf, textOf } from "../../text/form.ts";

const ACKS = ["all", 1] as const;
const FORMATS = { utf8: "Text (UTF-8)", hex: "Hex", tombstone: "Tombstone (null value)" } as const;

/** The button that produces one record, beside the position of the last one. */
export function ProduceButton({ topic, partition }: { topic: string; partition?: number }) {
  const [result, setResult] = useState("");
  const produce = async (form: FormData): Promise<void> => {
    const format = textOf(form, "format");
    const produced = await call("produce", {
      topic,
      partition: optionalNumberOf(form, "partition"),
      key: optionalTextOf(form, "key"),
      value: format === "tombstone" ? null : textOf(form, "value"),
      headers: pairsOf(form, "headers").map(([name, value]) => ({ name, value })),
      encoding: format === "hex" ? "hex" : "utf8",
      acks: choiceOf(form, "acks", ACKS),
    });
    setResult(`Produced to ${partitionName({ topic, ...produced })} at offset ${produced.offset}`);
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
              <TextArea label="Headers" name="headers" rows={2} hint="One name=value per line" />
              <Select
                label="Format"
                name="format"
                choices={["utf8", "hex", "tombstone"]}
                textOf={(format) => FORMATS[format]}
              />
              <Select label="acks" name="acks" choices={ACKS} />
            </div>
          </FormDialog>
        )}
      </DialogButton>
    </>
  );
}
