import type { ComponentChildren } from "preact";
import { useId } from "preact/hooks";

interface FieldProps {
  readonly label: string;
  /** The name under which text/form.ts reads the value. */
  readonly name: string;
  readonly hint?: string;
}

interface InputProps extends FieldProps {
  readonly type?: "text" | "search" | "number" | "password" | "datetime-local";
  readonly isRequired?: boolean;
  readonly initial?: string | number;
  readonly placeholder?: string;
  /** A regular expression that the whole value must match. */
  readonly pattern?: string;
  /** Values that the browser offers. Others are accepted too. */
  readonly suggestions?: readonly string[];
}

export function Input(props: InputProps) {
  const { name, type = "text", isRequired = false, initial = "", placeholder, suggestions } = props;
  const listId = useId();
  // Preact's types accept only a `type` that is one literal, so this object hides the union.
  const kind: Record<string, string> = suggestions === undefined ? { type } : { list: listId };
  return (
    <Field {...props}>
      {(attributes) => (
        <>
          <input
            {...attributes}
            name={name}
            {...kind}
            step="any"
            max={type === "datetime-local" ? "9999-12-31T23:59:59" : undefined}
            required={isRequired}
            pattern={props.pattern}
            defaultValue={initial}
            placeholder={placeholder}
            autocomplete="off"
            spellcheck={false}
          />
          {suggestions !== undefined && (
            <datalist id={listId}>
              {suggestions.map((value) => (
                <option key={value} value={value} />
              ))}
            </datalist>
          )}
        </>
      )}
    </Field>
  );
}

export function TextArea(props: FieldProps & { rows?: number; placeholder?: string }) {
  const { name, rows = 3, placeholder } = props;
  return (
    <Field {...props}>
      {(attributes) => (
        <textarea
          {...attributes}
          name={name}
          rows={rows}
          placeholder={placeholder}
          spellcheck={false}
        />
      )}
    </Field>
  );
}

interface SelectProps<Value> extends FieldProps {
  /** The first is selected at the start. */
  readonly choices: readonly Value[];
  readonly textOf?: (value: Value) => string;
  readonly onChange?: (value: Value) => void;
}

export function Select<const Value extends string | number>(props: SelectProps<Value>) {
  const { name, choices, textOf = String, onChange } = props;
  const select = (index: number): void => {
    const value = choices[index];
    if (value !== undefined) onChange?.(value);
  };
  return (
    <Field {...props}>
      {(attributes) => (
        <select
          {...attributes}
          name={name}
          onChange={({ currentTarget }) => select(currentTarget.selectedIndex)}
        >
          {choices.map((value) => (
            <option key={value} value={value}>
              {textOf(value)}
            </option>
          ))}
        </select>
      )}
    </Field>
  );
}

/** The attributes that connect a control with its label and hint. */
type ControlAttributes = { id: string; "aria-describedby": string | undefined };

function Field({
  label,
  hint,
  children,
}: FieldProps & { children: (attributes: ControlAttributes) => ComponentChildren }) {
  const id = useId();
  const hintId = hint === undefined ? undefined : `${id}-hint`;
  return (
    <div class="field">
      <label for={id}>{label}</label>
      {children({ id, "aria-describedby": hintId })}
      {hint !== undefined && <small id={hintId}>{hint}</small>}
    </div>
  );
}
