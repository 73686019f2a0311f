// Finds the application's own code in the stack traces of Java, Python, Node and Go.

/** A line of the application's source code. */
export interface StackFrame {
  /** The path as the runtime has printed it. For the JVM it follows from the package, as in `com/shop/Billing.java`. */
  readonly file: string;
  readonly line: number;
}

/** `at app//com.shop.Billing.charge(Billing.java:42)` */
const JVM_FRAME =
  /^\s+at (?:\S*\/)?(?<scope>(?:[\w$]+\.)*)[\w$]+\.[\w$<>-]+\((?<file>[\w$-]+\.\w+):(?<line>\d+)\)/;
/** A frame of the JVM has no path, so only its package shows that it is a library's. */
const JVM_LIBRARY = new RegExp(
  `^(?:${[
    "javax?|jakarta|jdk|sun|kotlinx?|scala|clojure|groovy|akka|reactor|feign|okhttp3|okio|retrofit2|kafka|oracle|redis",
    "org.(?:apache|springframework|hibernate|postgresql|mariadb|h2|sqlite|jooq|jdbi|eclipse|jboss|glassfish|junit|slf4j|json|rocksdb|xerial)",
    "com.(?:sun|fasterxml|google|zaxxer|mysql|mongodb|datastax|amazonaws)|software.amazon|tools.jackson|ch.qos",
    "io.(?:confluent|netty|vertx|smallrye|quarkus|micronaut|micrometer|opentelemetry|grpc|reactivex|lettuce|r2dbc|github.resilience4j)",
  ].join("|")})\\.`,
);

/** `File "/app/billing.py", line 42, in charge`. An exception group puts bars before it. */
const PYTHON_FRAME = /^[\s|]+File "(?<file>[^"]+)", line (?<line>\d+)/;
/** Matches the path of a library's frame. Cython frames lack a `site-packages` directory, so `.pyx` identifies them. */
const PYTHON_LIBRARY = /(?:site|dist)-packages\/|\/lib(?:64)?\/python\d|^<|\.pyx$/;

/** `at charge (/app/billing.js:42:7)` or `at async file:///app/billing.js:42:7` */
const NODE_FRAME = /^\s+at (?:async )?(?:[^(]*\()?(?:file:\/\/)?(?<file>[^()]+):(?<line>\d+):\d+/;
const NODE_LIBRARY = /node_modules\/|^node:|^[<[]/;

/** `/app/billing.go:42 +0x1d`, after a tab. The line before it has the function. */
const GO_FRAME = /^\t(?<file>.+\.go):(?<line>\d+)/;
const GO_MODULE = /@v\d|(?:^|\/)vendor\//;
/** With `-trimpath`, only the function shows that a frame is in the standard library. */
const GO_STANDARD_FUNCTION =
  /^(?:created by )?(?:panic|runtime|internal|bufio|bytes|compress|container|context|crypto|database|encoding|fmt|io|log|maps|math|net|os|reflect|regexp|slices|sort|strconv|strings|sync|syscall|testing|text|time)[./(]/;

/**
 * Matches the line of a stack trace after which the frames of the original error begin. In Go, the frames before it are
 * those of the panic's handler.
 */
const CAUSE = /^Caused by: |^\s+\[cause\]: |^panic\(/;
/** The max length of a line that is parsed as a stack frame. */
const MAX_FRAME_LENGTH = 500;

/** Returns the innermost frame in the application's own code. In a chain of exceptions, it prefers the root cause. */
export function ownFrameIn(lines: readonly string[]): StackFrame | undefined {
  let innermost: StackFrame | undefined;
  let isDeeper = true;
  for (const [index, text] of lines.entries()) {
    // Python prints the cause first.
    if (innermost !== undefined && text.startsWith("The above exception")) break;
    isDeeper ||= CAUSE.test(text);
    const frame = text.length > MAX_FRAME_LENGTH ? undefined : ownFrameOf(text, lines[index - 1]);
    if (frame === undefined || !isDeeper) continue;
    innermost = frame;
    // Only Python prints the innermost frame last.
    isDeeper = PYTHON_FRAME.test(text);
  }
  return innermost;
}

function ownFrameOf(text: string, previous = ""): StackFrame | undefined {
  const read = (pattern: RegExp, library: RegExp): StackFrame | undefined => {
    const { scope, file, line } = pattern.exec(text)?.groups ?? {};
    if (file === undefined || library.test(scope ?? file)) return undefined;
    return { file: (scope ?? "").replaceAll(".", "/") + file, line: Number(line) };
  };
  return (
    read(JVM_FRAME, JVM_LIBRARY) ??
    read(PYTHON_FRAME, PYTHON_LIBRARY) ??
    read(NODE_FRAME, NODE_LIBRARY) ??
    (GO_STANDARD_FUNCTION.test(previous) ? undefined : read(GO_FRAME, GO_MODULE))
  );
}
