import { DialogButton, FormDialog } from "../../components/dialog.tsx";
import { Input } from "../../components/field.tsx";
import { call } from "../../data/client.ts";
import { textOf } from "../../text/form.ts";
import { linkTo, segmentsOf } from "../../text/links.ts";

export function DeleteTopicButton({ topic }: { topic: string }) {
  const remove = async (form: FormData): Promise<void> => {
    if (textOf(form, "name") !== topic) throw new Error(`Type "${topic}" to delete the topic.`);
    await call("deleteTopic", { topic });
  };
  return (
    <DialogButton label="Delete" subject={topic} class="danger">
      {(close) => (
        <FormDialog
          title={`Delete ${topic}`}
          submitLabel="Delete"
          isDestructive
          onSubmit={remove}
          nextLink={() =>
            segmentsOf(location.hash)[1] === topic ? linkTo("topics") : location.hash
          }
          onClose={close}
        >
          <p>This deletes the topic and all its records. It cannot be undone.</p>
          <Input label="Type the topic's name to confirm" name="name" isRequired />
        </FormDialog>
      )}
    </DialogButton>
  );
}
