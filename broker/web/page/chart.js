// Lines over time, with the present numbers as their legend.

import {html, useEffect, useRef, useState} from './libraries.js';
import {UNKNOWN, clock, number, rate, short} from './format.js';
import {Plot} from './plot.js';

/** @import * as Api from './rows.js' */

/**
 * Newest first, as the HTTP API has them.
 * @typedef {{timestamp: number, sample: number}[]} Samples
 * One line: what it is called, its colour (a variable of style.css), and the numbers that it shows.
 * @typedef {{label: string, colour: string, samples?: Samples}} Line
 */

/**
 * @param {Api.Counters | undefined} from an object with `name` and its details
 * @param {string} name
 * @returns {Samples | undefined}
 */
export const samplesOf = (from, name) => from?.[`${name}_details`]?.samples;

const HEIGHT = 168;
// Between lines of the grid: whole messages.
const STEPS =
  Array.from({length: 13}, (_, zeros) => [1, 2, 5].map(one => one * 10 ** zeros)).flat();

/**
 * Returns seconds and values, oldest first. With `perSecond` the values are rates of growth.
 * Values from before `since` (milliseconds) are null, so that no line is drawn for them.
 * @param {Line[]} lines
 * @param {boolean} perSecond
 * @param {number} since
 * @returns {[number[], ...(number | null)[][]]}
 */
export function columnsOf(lines, perSecond, since) {
  const first = (lines.find(line => line.samples)?.samples ?? []).slice().reverse();
  const times = first.map(one => one.timestamp / 1000);
  const shown = perSecond ? times.slice(1) : times;
  const columns = lines.map(line => {
    const values = (line.samples ?? []).map(one => one.sample).reverse();
    const points = !perSecond ? values : values.map((value, i) =>
      Math.max(0, (value - values[i - 1]) / (times[i] - times[i - 1]))).slice(1);
    // The newest value is the legend's, so it stays.
    return points.map((value, i) =>
      (shown[i] * 1000 < since && i < points.length - 1 ? null : value));
  });
  return [shown, ...columns];
}

/** @param {string} name */
const colour = name => getComputedStyle(document.documentElement).getPropertyValue(`--${name}`);

/**
 * @param {Line[]} lines
 * @param {number} width
 * @param {(at: number | null) => void} point
 * @returns {Plot.Options}
 */
function optionsOf(lines, width, point) {
  const axis = {
    stroke: colour('dim'), font: '11px system-ui', ticks: {show: false},
    grid: {stroke: colour('grid'), width: 1},
  };
  return {
    width,
    height: HEIGHT,
    padding: [10, 36, 0, 0],
    legend: {show: false},
    cursor: {y: false, points: {size: 6}, drag: {x: false, y: false}},
    scales: {y: {range: (_plot, _low, high) => [0, Math.max(1, high * 1.1)]}},
    axes: [
      {...axis, size: 24, space: 90, values: (_plot, times, _axis, _space, step) =>
        times.map(time => clock(time * 1000, step < 60))},
      {...axis, size: 44, space: 36, incrs: STEPS, values: (_plot, values) => values.map(short)},
    ],
    series: [{}, ...lines.map((line, i) => ({
      stroke: colour(line.colour), width: 1.75, points: {show: false},
      fill: i === 0 ? colour(`${line.colour}-area`) : undefined,
    }))],
    hooks: {setCursor: [plot => point(plot.cursor.idx ?? null)]},
  };
}

/**
 * `since` is the time at which the broker started. A chart keeps its first set of lines, so a
 * caller that changes the set must also change the chart's key.
 * `known` says how much of what is counted the samples cover. With `none`, no line is drawn.
 * @param {{title: string, lines: Line[], perSecond?: boolean, since?: number,
 *          known?: 'all' | 'part' | 'none', children?: unknown}} props
 */
export function Chart({title, lines, perSecond = false, since = 0, known = 'all', children}) {
  const box = useRef(/** @type {HTMLElement | null} */ (null));
  const plot = useRef(/** @type {Plot | null} */ (null));
  const [pointed, setPointed] = useState(/** @type {number | null} */ (null));
  const [times, ...series] = columnsOf(lines, perSecond, since);
  /** @type {ReturnType<typeof columnsOf>} */
  const columns = [times, ...series.map(one => (known === 'none' ? one.map(() => null) : one))];
  const latest = useRef(columns);
  latest.current = columns;

  useEffect(() => {
    const place = /** @type {HTMLElement} */ (box.current);
    const draw = () => {
      plot.current?.destroy();
      plot.current =
        new Plot(optionsOf(lines, place.clientWidth, setPointed), latest.current, place);
    };
    const resized = new ResizeObserver(draw);
    const dark = matchMedia('(prefers-color-scheme: dark)');
    resized.observe(place);
    dark.addEventListener('change', draw);
    return () => {
      resized.disconnect();
      dark.removeEventListener('change', draw);
      plot.current?.destroy();
    };
  }, []);
  useEffect(() => plot.current?.setData(columns),
    [since, known, columns.map(one => one.at(-1)).join()]);

  const at = pointed ?? columns[0].length - 1;
  /** @param {number | null | undefined} value */
  const shown = value => {
    if (known === 'none' || (known === 'part' && !value)) return UNKNOWN;
    // No response has arrived yet, or the time is before the broker's start.
    if (value == null) return '–';
    return (known === 'part' ? 'at least ' : '') +
      (perSecond ? rate(value) || '0/s' : number(value));
  };
  return html`<section class="card chart">
    <header><h2>${title}</h2>
      <span class="at">${pointed !== null && clock(columns[0][at] * 1000, true)}</span>
      ${children}</header>
    <dl>${lines.map((line, i) => html`<div key=${line.label}>
      <dt class="key ${line.colour}">${line.label}</dt>
      <dd>${shown(columns[i + 1][at])}</dd></div>`)}</dl>
    <div class="plot" ref=${box} aria-hidden="true"></div>
  </section>`;
}
