import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { CHART_SCRIPT } from "./chart.ts";
import { type Markup, markup } from "../text/markup.ts";
import { STYLES } from "./styles.ts";

export interface Page {
  readonly title: string;
  /** The content of `<main>`. The policy blocks `style` attributes and event handlers in it. */
  readonly body: Markup;
  /** CSS in addition to `STYLES`. It is not escaped, so it must be a constant. */
  readonly styles?: string;
  /** JavaScript to run after the body is parsed. It is not escaped, so it must be a constant. */
  readonly script?: string;
}

/**
 * Renders a self-contained HTML page with the shared styles and uPlot. Its Content Security Policy
 * allows only the page's own script and styles, and no network request.
 */
export function renderPage({ title, body, styles = "", script = "" }: Page): string {
  const css = [readUplot("dist/uPlot.min.css"), STYLES, styles].join("\n");
  const javascript = [
    `/*! uPlot\n\n${readUplot("LICENSE")}\n*/`,
    readUplot("dist/uPlot.iife.min.js"),
    CHART_SCRIPT,
    script,
  ].join("\n");
  const policy = [
    "default-src 'none'",
    `script-src '${hashOf(javascript)}'`,
    `style-src '${hashOf(css)}'`,
    "img-src data:",
    "base-uri 'none'",
    "form-action 'none'",
  ].join("; ");
  // The empty icon keeps the browser from requesting /favicon.ico.
  return markup`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="${{ html: policy }}">
<meta name="generator" content="Holdfast">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>${title}</title>
<link rel="icon" href="data:,">
<style>${{ html: css }}</style>
</head>
<body>
<main>
${body}
</main>
<script>${{ html: javascript }}</script>
</body>
</html>
`.html;
}

/** Reads a file of the uPlot package. Browsers turn CRLF into LF before they check a hash. */
function readUplot(file: string): string {
  const path = createRequire(import.meta.url).resolve(`uplot/${file}`);
  return readFileSync(path, "utf8").replaceAll("\r\n", "\n").trim();
}

function hashOf(source: string): string {
  return `sha256-${createHash("sha256").update(source).digest("base64")}`;
}
