/**
 * The styles that all pages share. The classes `passed`, `failed`, `inconclusive`, `error` and `warning`
 * set `--tone` and `--tone-background` for the element and its children.
 */
export const STYLES = `
:root {
  color-scheme: light dark;
  --background: #f6f8fa; --surface: #ffffff; --border: #d8dee4; --grid: #eaeef2;
  --text: #1f2328; --muted: #59636e;
  --accent: #0b62c4; --accent-fill: #0b62c426; --in-sync: #b9d6f5; --unclean: #8250df;
  --good: #116329; --good-background: #e3f8e8;
  --error: #b91c28; --error-background: #ffeeec; --error-fill: #d1242f55;
  --warning: #7d4e00; --warning-background: #fff6d6;
  --fault: #f5c15c; --fault-fill: #f5c15c30;
  --label-width: 200px; --axis-overhang: 16px;
}
@media (prefers-color-scheme: dark) {
  :root {
    --background: #0d1117; --surface: #151b23; --border: #333b45; --grid: #232a33;
    --text: #e6edf3; --muted: #9ea7b3;
    --accent: #58a6ff; --accent-fill: #58a6ff2e; --in-sync: #24456b; --unclean: #bc8cff;
    --good: #56d364; --good-background: #12261a;
    --error: #ff8a80; --error-background: #2f1618; --error-fill: #ff6a6066;
    --warning: #e3b341; --warning-background: #2a2111;
    --fault: #d9a441; --fault-fill: #d9a44122;
  }
}
.passed { --tone: var(--good); --tone-background: var(--good-background); }
.failed, .error { --tone: var(--error); --tone-background: var(--error-background); }
.inconclusive, .known, .warning { --tone: var(--warning); --tone-background: var(--warning-background); }

* { box-sizing: border-box; }
body { margin: 0; background: var(--background); color: var(--text); font: 15px/1.5 system-ui, sans-serif; }
main { max-width: 1120px; margin: 0 auto; padding: 24px 20px 48px; overflow-wrap: anywhere; }
h1 { margin: 6px 0 0; font-size: 28px; line-height: 1.25; }
h2 { margin: 28px 0 10px; font-size: 19px; }
h3 { margin: 0; font-size: 16px; }
p, ul { margin: 8px 0 0; }
ul { padding-left: 20px; }
a { color: var(--accent); }
code { padding: 1px 5px; border-radius: 4px; background: var(--grid); color: var(--text); font: 13px ui-monospace, monospace; }
pre { white-space: pre-wrap; }
summary { margin-top: 10px; color: var(--accent); cursor: pointer; }
footer { margin-top: 32px; }
.muted, footer { color: var(--muted); font-size: 13px; }

table { width: 100%; margin-top: 10px; border-collapse: collapse; font-size: 14px; }
th, td { padding: 6px 16px 6px 0; text-align: left; vertical-align: top; }
th { color: var(--muted); font-size: 13px; font-weight: 600; overflow-wrap: normal; }
td { border-top: 1px solid var(--border); }
.number { font-variant-numeric: tabular-nums; white-space: nowrap; }
.fields { display: grid; grid-template-columns: 100px 1fr; gap: 4px 12px; margin: 8px 0 0; }
.fields dt { color: var(--muted); }
.fields dd, .fields ul { margin: 0; }

.card, .verdict { padding: 16px 20px; border: 1px solid var(--border); border-radius: 8px; background: var(--surface); }
.card + .card { margin-top: 12px; }
.card > :first-child { margin-top: 0; }
.verdict { border-color: var(--tone); border-left-width: 6px; background: var(--tone-background); }
.badge {
  display: inline-block; margin-right: 6px; padding: 1px 9px; border-radius: 10px; vertical-align: 1px;
  background: var(--tone); color: var(--surface);
  font-size: 12px; font-weight: 700; letter-spacing: 0.04em; text-transform: uppercase;
}
.totals { display: grid; grid-template-columns: repeat(auto-fit, minmax(120px, 1fr)); gap: 12px; margin: 12px 0 0; }
.totals > div { display: grid; align-content: space-between; padding: 8px 12px; border: 1px solid var(--border); border-radius: 8px; background: var(--surface); }
.totals dt { color: var(--muted); font-size: 13px; }
.totals dd { margin: 0; font-size: 21px; font-weight: 600; font-variant-numeric: tabular-nums; }
.fix { margin-top: 12px; padding: 8px 12px; border-radius: 6px; background: var(--good-background); }
.fix strong { color: var(--good); }
.fix code, .verdict code { background: var(--surface); }
.finding { margin-top: 12px; padding-top: 4px; border-top: 1px solid var(--border); }
.finding .fields { font-size: 14px; }
.trace td, .quotes td { padding: 4px 8px; }
.trace td:first-child, .quotes td:first-child { width: 1%; text-align: right; }
.trace td:nth-child(2):not(:last-child) { width: 1%; color: var(--muted); white-space: nowrap; }
.trace .step-fault, .trace .step-election { background: var(--fault-fill); }
.quotes td:last-child { overflow-wrap: anywhere; font: 12px/21px ui-monospace, monospace; }
.trace .outcome { background: var(--tone-background); font-weight: 600; }
.trace .outcome td:first-child { text-align: left; white-space: nowrap; }

.chart { position: relative; height: 172px; }
.chart > b { display: block; font-size: 13px; line-height: 20px; }
.chart:not(:hover) .u-legend { visibility: hidden; }
.chart .uplot { font-family: inherit; }
.chart .u-legend { position: absolute; top: -2px; right: 0; width: auto; margin: 0; background: var(--surface); }
.chart .u-legend :is(th, td) { padding: 0 4px; border: 0; font-size: 12px; }
.lane { padding: 5px 0; border-top: 1px solid var(--border); }
.row { display: grid; grid-template-columns: var(--label-width) minmax(0, 1fr) var(--axis-overhang); align-items: center; }
.row > span { padding: 1px 8px 1px 0; color: var(--muted); font-size: 12px; line-height: 13px; overflow-wrap: anywhere; }
.row > span > b { color: var(--text); font-size: 13px; }
.row > svg { display: block; width: 100%; height: 11px; }
.row.tall > svg { height: 18px; margin: 1px 0; }
.row text { fill: #1f2328; font-size: 11px; font-weight: 600; pointer-events: none; }
.row text.offsets { fill: var(--tone); }
.bar-fault { fill: var(--fault); stroke: var(--surface); }
.bar-leader { fill: var(--accent); }
.bar-unclean { fill: var(--unclean); }
.bar-in-sync { fill: var(--in-sync); }
.bar-offline { fill: var(--muted); }
.bar-out-of-sync { fill: var(--grid); }
.bar-finding { fill: var(--tone); }
.key { display: flex; flex-wrap: wrap; gap: 2px 16px; margin: 0; padding: 8px 0 0; border-top: 1px solid var(--border); color: var(--muted); font-size: 12px; list-style: none; }
.key svg { width: 14px; height: 10px; margin-right: 5px; }

.plan { margin-top: 12px; padding: 10px 14px; border-radius: 6px; background: var(--fault-fill); }
.plan ol { margin: 4px 0 0; padding-left: 22px; }
.plan summary { margin-top: 4px; font-size: 14px; }
.plan pre { margin: 6px 0 0; padding: 8px 12px; border-radius: 6px; background: var(--surface); font: 13px/1.4 ui-monospace, monospace; }
article > .fields { margin-top: 12px; font-size: 14px; line-height: 22px; }
@media (max-width: 640px) {
  :root { --label-width: 76px; }
  main { padding: 12px 8px; }
  h1 { font-size: 22px; }
  .card, .verdict { padding: 12px; }
}
`;
