import type { ComponentChildren } from "preact";
import { useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { messageOf } from "../../../client/errors.ts";
import { useAction } from "../data/use-action.ts";
import { showLateResult } from "./late-results.tsx";
import { ErrorNotice } from "./notice.tsx";

interface DialogProps {
  readonly title: string;
  readonly isWide?: boolean;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}

/** A modal dialog. The browser keeps the focus inside it, and closes it on Escape. */
export function Dialog({ title, isWide = false, onClose, children }: DialogProps) {
  const id = useId();
  const ref = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const dialog = ref.current;
    dialog?.showModal();
    // Closing, unlike removing, returns the focus to the button that opened the dialog.
    return () => dialog?.close();
  }, []);
  return (
    <dialog ref={ref} class={isWide ? "wide" : undefined} aria-labelledby={id} onClose={onClose}>
      <div class="stack">
        <h2 id={id}>{title}</h2>
        {children}
      </div>
      <button type="button" class="plain close" aria-label="Close the dialog" onClick={onClose}>
        ×
      </button>
    </dialog>
  );
}

interface FormDialogProps extends DialogProps {
  readonly submitLabel: string;
  readonly isDestructive?: boolean;
  /** The dialog closes when this resolves, and shows the error if it rejects. A string describes the success. */
  readonly onSubmit: (form: FormData) => Promise<unknown>;
  /** The link to follow after a success, unless the user has closed the dialog. */
  readonly nextLink?: (form: FormData) => string;
}

/** A dialog with a form whose fields are the children. */
export function FormDialog(props: FormDialogProps) {
  const { title, submitLabel, isDestructive = false, onSubmit, onClose, children } = props;
  const action = useAction();
  const submit = async (element: HTMLFormElement): Promise<void> => {
    const form = new FormData(element);
    try {
      const result = await onSubmit(form);
      const text = typeof result === "string" ? result : "Done.";
      if (element.isConnected) {
        onClose();
        if (props.nextLink !== undefined) location.hash = props.nextLink(form);
      } else showLateResult({ title, text, tone: "good" });
    } catch (error) {
      if (element.isConnected) throw error;
      showLateResult({ title, text: messageOf(error), tone: "error" });
    }
  };
  return (
    <Dialog title={title} onClose={onClose}>
      <form
        class="stack"
        onSubmit={(event) => {
          event.preventDefault();
          action.run(() => submit(event.currentTarget));
        }}
      >
        {children}
        <ErrorNotice message={action.error} />
        <footer class="row">
          <button type="button" onClick={onClose}>
            {action.isRunning ? "Close" : "Cancel"}
          </button>
          <button
            class={isDestructive ? "primary danger" : "primary"}
            aria-disabled={action.isRunning}
          >
            {action.isRunning ? "Working…" : submitLabel}
          </button>
        </footer>
      </form>
    </Dialog>
  );
}

interface DialogButtonProps {
  readonly label: string;
  /** The target of the button. Screen readers append it to the label. */
  readonly subject?: string;
  readonly class?: string;
  readonly children: (close: () => void) => ComponentChildren;
}

/** A button that shows the dialog that its child function renders. */
export function DialogButton({ label, subject, class: className, children }: DialogButtonProps) {
  const [isOpen, setIsOpen] = useState(false);
  return (
    <>
      <button
        class={className}
        aria-haspopup="dialog"
        aria-label={subject === undefined ? undefined : `${label} ${subject}`}
        onClick={() => setIsOpen(true)}
      >
        {label}
      </button>
      {isOpen && children(() => setIsOpen(false))}
    </>
  );
}
