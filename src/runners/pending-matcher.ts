// Fails a test that ends while its matcher is still at work. Both runners would drop the result of a matcher that is not awaited.

/** The fields that a matcher reads from the `this` that its runner gives it. */
export interface MatcherContext {
  readonly isNot?: boolean | undefined;
  /** Vitest's current test. */
  readonly task?: { readonly context: { onTestFinished(check: () => void): void } } | undefined;
  /** The errors with which Jest fails the next test that ends. */
  readonly suppressedErrors?: Error[] | undefined;
  /** Returns a name if Jest runs the test beside others. */
  readonly currentConcurrentTestName?: (() => string | undefined) | undefined;
}

/** Returns the result of a matcher, and fails the current test if that ends first. */
export function tiedToTest<T>(context: MatcherContext, result: Promise<T>): Promise<T> {
  const error = new Error(
    "The test has ended before toHaveNoDataLoss() had its result. Write `await` before the expect(), and give the test a timeout that is longer than the matcher's wait.",
  );
  const isConcurrent = context.currentConcurrentTestName?.() !== undefined;
  const pending = (isConcurrent ? undefined : context.suppressedErrors) ?? [];
  pending.push(error);
  context.task?.context.onTestFinished(() => {
    if (pending.includes(error)) throw error;
  });
  return result.finally(() => void pending.splice(pending.indexOf(error), 1));
}
