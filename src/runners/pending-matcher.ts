// Fails a test that ends while its matcher is still at work. Both runners would drop the result of a matcher that is not awaited.

/** The fields that a matcher reads from the `this` that its runner gives it. */
export interface MatcherContext {
  readonly isNot?: boolean | undefined;
  /** Vitest's current test. */
  readonly task?:
    | {
        readonly concurrent?: boolean;
        readonly context: { onTestFinished(check: () => void): void };
      }
    | undefined;
  /** Returns Jest's current test, which fails if it has errors when it ends. */
  readonly currentTestIdentity?: (() => { readonly errors?: unknown[] } | undefined) | undefined;
}

/** Returns the result of a matcher, and fails the current test if that ends first. */
export function tiedToTest<T>(context: MatcherContext, result: Promise<T>): Promise<T> {
  const error = new Error(
    "The test has ended before toHaveNoDataLoss() had its result. Write `await` before the expect(), and give the test a timeout that is longer than the matcher's wait.",
  );
  const pending = context.currentTestIdentity?.()?.errors ?? [];
  pending.push(error);
  try {
    // Among concurrent tests, Vitest's global `expect` may name another test than the caller.
    if (context.task?.concurrent !== true)
      context.task?.context.onTestFinished(() => {
        if (pending.includes(error)) throw error;
      });
  } catch {
    // The caller is itself a hook of `onTestFinished`, in which Vitest takes no further one.
  }
  return result.finally(() => void pending.splice(pending.indexOf(error), 1));
}
