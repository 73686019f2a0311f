/** The templates of an input, in which `{id}` stands for its id. */
export interface Templates {
  /** Null for one key per partition. */
  readonly key: string | null;
  readonly value: string;
  readonly headers: Readonly<Record<string, string>>;
}

export const ID = "{id}";

/** Replaces each `{id}` in a template. */
export function render(template: string, id: string): string {
  return template.replaceAll(ID, id);
}
