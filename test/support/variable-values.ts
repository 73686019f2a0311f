/** Texts of a `KAFKA_*` variable, and the values that Kafka reads. test/compat/config/variables.test.ts checks them. */
export const VARIABLE_VALUES = [
  ["surrounding whitespace", " \t a b \n", "a b"],
  ["nothing", "", ""],
  ["continued lines", 'M required \\\n   a="1" \\\n\tb="2";\n', 'M required a="1" b="2";'],
  ["continued lines of Windows", "a,\\\r\n  b\r\n", "a,b"],
  ["a continued first line", "\\\n  a", "a"],
  ["a continued last line", "a \\\nb \\\n", "a b"],
  ["continued lines that YAML has folded", "a \\ b", "a  b"],
  ["a continued line that starts like a comment", "a\\\n#b", "a#b"],
  ["a comment and empty lines after the value", "a\n\n# b\n", "a"],
  ["escapes", String.raw`a\nb\tc\u00e9\:\=`, "a\nb\tcé:="],
  ["escaped whitespace around the value", String.raw`\ a\n`, "a"],
  ["doubled backslashes", String.raw`(\\w+)\\`, "(\\w+)\\"],
  ["a backslash before an ordinary character", String.raw`(\w+)\"`, '(w+)"'],
  ["separators and comment signs", "=a: #b !c", "=a: #b !c"],
] as const;

/** Texts that Kafka does not read as one value, and what our error says. */
export const AMBIGUOUS_VALUES = [
  ["a line break", "hunter2\nhunter2", "a line break ends the value before line 2"],
  ["a leading line break", "\nhunter2", "a line break ends the value before line 2"],
  ["a space after a backslash", "a \\\nb \\ \nhunter2", "ends the value before line 3"],
  ["a doubled backslash before a line break", "a\\\\\nhunter2", "ends the value before line 2"],
  ["a backslash at the end", "hunter2\\", "it ends with a backslash"],
  ["a malformed escape", String.raw`hunter2\user`, "four hexadecimal digits"],
] as const;
