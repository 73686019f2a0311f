/** Parses JSON, and returns undefined for other text. Long integers become strings, because a double would round a 64-bit id. */
export function parseJson(text: string): unknown {
  const exact = text.replaceAll(/"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g, (token) =>
    /^-?\d{16,}$/.test(token) ? `"${token}"` : token,
  );
  try {
    return JSON.parse(exact);
  } catch {
    return undefined;
  }
}
