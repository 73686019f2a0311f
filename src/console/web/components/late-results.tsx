import { useEffect, useState } from "preact/hooks";
import { Notice } from "./notice.tsx";

type LateResult = Readonly<{ title: string; text: string; tone: "good" | "error" }>;

let listener: ((result: LateResult) => void) | undefined;

/** Reports the result of a request whose dialog has been closed. */
export function showLateResult(result: LateResult): void {
  listener?.(result);
}

/** The late results, which stay on every page until the user dismisses them. */
export function LateResults() {
  const [results, setResults] = useState<readonly LateResult[]>([]);
  useEffect(() => {
    listener = (result) => setResults((earlier) => [...earlier, result]);
  }, []);
  return (
    <aside class="late-results stack" aria-label="Results" aria-live="polite">
      {results.map(({ title, text, tone }, index) => (
        <Notice key={index} tone={tone} title={title}>
          {text}
        </Notice>
      ))}
      {results.length > 0 && <button onClick={() => setResults([])}>Dismiss</button>}
    </aside>
  );
}
