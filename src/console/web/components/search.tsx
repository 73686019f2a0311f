import { useParameter } from "../data/address.ts";

/** The text in the page's `Search`, in the form in which it is compared. */
export function useSearch(): string {
  return useParameter("search")[0].trim().toLowerCase();
}

/** The input that filters a list. The key "/" focuses the first one on a page. */
export function Search({ label }: { label: string }) {
  const [text, setText] = useParameter("search");
  return (
    <input
      type="search"
      aria-label={label}
      aria-keyshortcuts="/"
      placeholder={label}
      value={text}
      onInput={({ currentTarget }) => setText(currentTarget.value)}
    />
  );
}
