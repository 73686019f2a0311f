// The state that Reload, Back and a link must keep is in the address: #/topics?search=orders&page=2
import { useEffect, useState } from "preact/hooks";

/** The parameters that hold a page number. */
const PAGE_PARAMETER = /(^|-)page$/;

/** The fragment of the browser's address. */
export function useLink(): string {
  const [, setLink] = useState(location.hash);
  useEffect(() => {
    const update = (): void => setLink(location.hash);
    update();
    addEventListener("hashchange", update);
    return () => removeEventListener("hashchange", update);
  }, []);
  return location.hash;
}

/** A parameter of the address, which is empty if it is absent, and the function that sets it. */
export function useParameter(name: string): readonly [string, (value: string) => void] {
  const value = parametersOf(useLink()).get(name) ?? "";
  return [value, (next) => setParameters({ [name]: next })];
}

/** Like `useParameter`, for one of `choices`. The first is the default. */
export function useChoice<Choices extends readonly [string, ...(string | number)[]]>(
  name: string,
  choices: Choices,
): readonly [Choices[number], (choice: Choices[number]) => void] {
  const [text, setText] = useParameter(name);
  const choice = choices.find((each) => String(each) === text) ?? choices[0];
  return [choice, (next) => setText(next === choices[0] ? "" : String(next))];
}

/** Changes parameters without a new entry in the history. */
export function setParameters(changes: Readonly<Record<string, string>>): void {
  history.replaceState(null, "", linkWith(changes));
  dispatchEvent(new Event("hashchange"));
}

/** Changes parameters so that Back returns to the present ones. */
export function pushParameters(changes: Readonly<Record<string, string>>): void {
  location.hash = linkWith(changes);
}

/** A change of a filter returns each list to its first page. */
function linkWith(changes: Readonly<Record<string, string>>): string {
  const isPaging = Object.keys(changes).every((name) => PAGE_PARAMETER.test(name));
  const kept = [...parametersOf(location.hash)].filter(
    ([name]) => isPaging || !PAGE_PARAMETER.test(name),
  );
  const all = Object.entries({ ...Object.fromEntries(kept), ...changes });
  const query = String(new URLSearchParams(all.filter(([, value]) => value !== "")));
  const path = location.hash.replace(/\?.*/s, "") || "#/";
  return query === "" ? path : `${path}?${query}`;
}

export function parametersOf(link: string): URLSearchParams {
  return new URLSearchParams(/\?.*/s.exec(link)?.[0]);
}
