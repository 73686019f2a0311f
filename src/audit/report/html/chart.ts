import { type Markup, markup } from "../text/markup.ts";

/** A rate over time. All times are in ms from the start of the chart. */
export interface Chart {
  /** The name of the series, such as "Acks per second". */
  readonly label: string;
  readonly durationMs: number;
  readonly bucketMs: number;
  /** The number of events in each bucket. The chart shows them per second. */
  readonly counts: readonly number[];
  /** Intervals to shade. */
  readonly bands: readonly {
    readonly kind: "fault" | "error";
    readonly startMs: number;
    readonly endMs: number;
  }[];
}

/** Renders the element in which {@link CHART_SCRIPT} draws the chart. */
export function renderChart(chart: Chart): Markup {
  // An escape from `markup` inside the JSON would be invalid, so the label is an attribute of its own.
  const { label, ...data } = chart;
  return markup`<div class="chart" role="img" aria-label="${label}" data-chart="${JSON.stringify(data)}"><b>${label}</b></div>`;
}

/**
 * The browser code that draws the charts of a page. It draws a chart once it has a width, so charts
 * inside a closed `<details>` cost nothing. The y axis is as wide as the labels of a timeline's rows,
 * so that both share the time axis.
 */
export const CHART_SCRIPT = `
for (const element of document.querySelectorAll("[data-chart]")) {
  const { durationMs, bucketMs, counts, bands } = JSON.parse(element.dataset.chart);
  const css = (name) => getComputedStyle(element).getPropertyValue("--" + name).trim();
  const color = (name) => () => css(name);
  const axis = {
    stroke: color("muted"),
    font: "12px system-ui, sans-serif",
    grid: { stroke: color("grid"), width: 1 },
    ticks: { show: false },
  };
  const drawBands = (kind, fill) => (plot) => {
    plot.ctx.fillStyle = css(fill);
    // One path, so that overlapping bands do not add up to an opaque color.
    plot.ctx.beginPath();
    for (const band of bands.filter((each) => each.kind === kind)) {
      const [left, right] = [band.startMs, band.endMs].map((ms) => plot.valToPos(ms / 1000, "x", true));
      plot.ctx.rect(left, plot.bbox.top, Math.max(right - left, 2 * devicePixelRatio), plot.bbox.height);
    }
    plot.ctx.fill();
  };
  const options = {
    padding: [8, parseFloat(css("axis-overhang")), 0, 0],
    cursor: { y: false, drag: { x: false } },
    scales: {
      x: { time: false, range: [0, durationMs / 1000] },
      y: { range: (_plot, _min, max) => [0, Math.max(max * 1.1, 1)] },
    },
    axes: [
      { ...axis, size: 28, space: 70, values: (_plot, ticks) => ticks.map((tick) => tick + " s") },
      { ...axis, size: () => parseFloat(css("label-width")) },
    ],
    series: [
      { label: "Time", value: (_plot, seconds) => (seconds === null ? "-" : seconds.toFixed(1) + " s") },
      {
        label: "Per second",
        value: (_plot, rate) => rate?.toLocaleString("en-US") ?? "-",
        stroke: color("accent"),
        fill: color("accent-fill"),
        width: 1.5,
        points: { show: false },
        paths: uPlot.paths.stepped({ align: 1 }),
      },
    ],
    hooks: { drawClear: [drawBands("fault", "fault-fill"), drawBands("error", "error-fill")] },
  };
  // A step runs to the next point, so the last bucket needs a point at its end.
  const rates = [...counts, counts.at(-1) ?? 0].map((count) => Math.round((count * 1000) / bucketMs));
  const data = [rates.map((_, index) => (index * bucketMs) / 1000), rates];
  let plot;
  new ResizeObserver(() => {
    const size = { width: element.clientWidth, height: 150 };
    if (size.width === 0 || size.width === plot?.width) return;
    if (plot === undefined) plot = new uPlot({ ...options, ...size }, data, element);
    else plot.setSize(size);
  }).observe(element);
  matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => plot?.redraw());
}
`;
