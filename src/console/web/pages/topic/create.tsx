import { DialogButton, FormDialog } from "../../components/dialog.tsx";
import { Input, TextArea } from "../../components/field.tsx";
import { call } from "../../data/client.ts";
import { optionalNumberOf, pairsOf, textOf } from "../../text/form.ts";
import { linkTo } from "../../text/links.ts";

export function CreateTopicButton() {
  return (
    <DialogButton label="Create topic" class="primary">
      {(close) => (
        <FormDialog
          title="Create a topic"
          submitLabel="Create"
          onSubmit={create}
          nextLink={(form) => linkTo("topics", textOf(form, "topic").trim())}
          onClose={close}
        >
          <Input label="Name" name="topic" isRequired />
          <div class="fields">
            <Input
              label="Partitions"
              name="partitions"
              type="number"
              placeholder="Broker default"
            />
            <Input
              label="Replication factor"
              name="replicationFactor"
              type="number"
              placeholder="Broker default"
            />
            <TextArea
              label="Configs"
              name="config"
              placeholder="min.insync.replicas=2"
              hint="One name=value per line"
            />
          </div>
        </FormDialog>
      )}
    </DialogButton>
  );
}

async function create(form: FormData): Promise<void> {
  const topic = textOf(form, "topic").trim();
  await call("createTopic", {
    topic,
    partitions: optionalNumberOf(form, "partitions"),
    replicationFactor: optionalNumberOf(form, "replicationFactor"),
    config: Object.fromEntries(pairsOf(form, "config")),
  });
}
