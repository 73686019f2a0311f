import { printable } from "./printable.ts";

/** HTML that is safe to insert into a page. Create it with {@link markup}. */
export interface Markup {
  readonly html: string;
}

/** A value in a template. `null` and `false` insert nothing, which suits optional parts. */
export type Content = Markup | string | number | null | false | readonly Content[];

/**
 * A template tag for HTML. It escapes every inserted string, so text from a client cannot become
 * markup. Attribute values must be quoted. It is not named `html` because the formatter would then
 * add whitespace to the templates.
 */
export function markup(parts: TemplateStringsArray, ...values: readonly Content[]): Markup {
  return { html: String.raw({ raw: parts }, ...values.map(htmlOf)) };
}

function htmlOf(content: Content): string {
  if (content === null || content === false) return "";
  if (typeof content !== "object") return escapeMarkup(String(content));
  return "html" in content ? content.html : content.map(htmlOf).join("");
}

/** Sets the configs and options in a sentence, such as "acks=all", as code. */
export function prose(text: string): Content {
  const parts = text.split(/(\b[A-Za-z][\w.]{0,60}=[-"]?\w+(?:\.\w+|\(\)|")*|--[a-z][a-z-]{1,30})/);
  return parts.map((part, index) => (index % 2 === 0 ? part : markup`<code>${part}</code>`));
}

export function card(content: Content): Markup {
  return markup`<div class="card">${content}</div>`;
}

export function section(heading: string, cards: readonly Markup[]): Content {
  return cards.length > 0 && markup`<section><h2>${heading}</h2>\n${cards}</section>`;
}

/** Makes text safe as the content of an HTML or XML element, or as a quoted attribute value. */
export function escapeMarkup(text: string): string {
  return printable(text).replace(/[&<>"']/g, (character) => `&#${character.charCodeAt(0)};`);
}
