// A preload for fast-api-calls.test.ts, which needs --allow-natives-syntax. When the program exits, it makes a full garbage
// collection likely inside Buffer's `equals`, under optimized code that this collection discards.
/* oxlint-disable typescript/no-implied-eval -- Each round needs new functions, and V8's natives are not JavaScript. */
const ROUNDS = 40;

process.on("exit", () => {
  for (let round = 0; round < ROUNDS; round += 1) {
    const source = `return (call, small) => (call?.(), 1 + small.equals(large)) // ${round}`;
    const hot = new Function("large", source)(Buffer.alloc(64).subarray(0));
    optimizeForShortLivedCallee(hot, round);
    const smalls = Array.from({ length: 30_000 }, () => Buffer.alloc(64));
    // Each round starts at another distance from V8's limit for external memory.
    globalThis.ballast = Array.from({ length: 60 + round }, () => Buffer.allocUnsafeSlow(2 ** 20));
    for (let index = 0; index < smalls.length; index += 1) hot(null, smalls[index]);
    globalThis.ballast = null;
  }
  require("node:fs").writeSync(2, "survived");
});

function optimizeForShortLivedCallee(hot, round) {
  const callee = new Function(`return ${round}`);
  new Function("f", "%PrepareFunctionForOptimization(f)")(hot);
  for (let index = 0; index < 4000; index += 1) hot(index % 2 ? callee : null, Buffer.alloc(64));
  new Function("f", "%OptimizeFunctionOnNextCall(f)")(hot);
  hot(null, Buffer.alloc(64));
}
