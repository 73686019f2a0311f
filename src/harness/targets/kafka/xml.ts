import { parseXml, XmlElement } from "@rgrove/parse-xml";

/** Parses a document and returns its root element. Throws if it is not well-formed. */
export function rootOf(xml: string): XmlElement | undefined {
  // Old POMs use HTML entities, such as &oslash; in a developer's name.
  return parseXml(xml, { ignoreUndefinedEntities: true }).root ?? undefined;
}

/** Returns the elements at a path of names below `element`. The name `*` matches any element. */
export function elementsAt(element: XmlElement | undefined, ...path: string[]): XmlElement[] {
  return path.reduce(
    (parents, name) =>
      parents
        .flatMap(({ children }) => children)
        .filter((child) => child instanceof XmlElement)
        .filter((child) => name === "*" || child.name === name),
    element === undefined ? [] : [element],
  );
}

/** Returns the trimmed text of the first element at a path of names below `element`. */
export function textAt(element: XmlElement | undefined, ...path: string[]): string | undefined {
  return elementsAt(element, ...path)[0]?.text.trim();
}
