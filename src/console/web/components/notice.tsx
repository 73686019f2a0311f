import type { ComponentChildren } from "preact";
import type { Tone } from "./badge.tsx";

interface NoticeProps {
  readonly tone: Tone;
  readonly title?: string;
  readonly children?: ComponentChildren;
}

/** A conclusion or a problem that the reader should see first. */
export function Notice({ tone, title, children }: NoticeProps) {
  return (
    <div class={`notice ${tone}`}>
      {title !== undefined && <strong>{title}</strong>}
      {children}
    </div>
  );
}

/** The message of a failed request, which screen readers announce. Nothing if there is none. */
export function ErrorNotice({ message }: { message: string | null }) {
  if (message === null) return null;
  return (
    <p class="notice error" role="alert">
      {withLabels(message)}
    </p>
  );
}

/** The start of a problem with an input, such as "createTopic: partitions: ", or ". headers[0].name: " for a later one. */
const PROPERTY = /(?:^\w+: |(?<=\. ))([\w.]+)(?:\[\S*)?: /g;

/** Replaces the properties that the server names with the labels of their fields, and drops the operation's name. */
function withLabels(message: string): string {
  const scope = document.querySelector("dialog[open]") ?? document;
  const labeled = message.replaceAll(PROPERTY, (property, path: string) => {
    const fields = path.split(".").map((name) => `[name="${name}"]`);
    const label = scope.querySelector<HTMLInputElement>(fields.join())?.labels?.[0];
    return label === undefined ? property : `${label.textContent}: `;
  });
  return labeled.replace(/^[a-z]\w*: /, "");
}
