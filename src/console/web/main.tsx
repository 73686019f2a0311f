import { render } from "preact";
import "uplot/dist/uPlot.min.css";
import { App } from "./app.tsx";
import { LateResults } from "./components/late-results.tsx";
import "./styles/base.css";
import "./styles/shell.css";
import "./styles/components.css";
import "./styles/pages.css";

document.addEventListener("keydown", focusSearch);
render([<App key="app" />, <LateResults key="results" />], document.body);

/** The key "/" moves the focus to the page's filter, unless the user is typing. */
function focusSearch(event: KeyboardEvent): void {
  const isTyping = document.activeElement?.closest("input, textarea, select, dialog") !== null;
  const search = document.querySelector<HTMLElement>("input[type=search]");
  if (event.key !== "/" || isTyping || search === null) return;
  event.preventDefault();
  search.focus();
}
