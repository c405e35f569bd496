// The log of a node, as it is written.

import {html, useEffect, useLayoutEffect, useRef, useState} from './libraries.js';
import {Refusal, ask, usePolled} from './api.js';
import {change, path} from './address.js';
import {clock, moment, number} from './format.js';
import {Search, Trouble} from './parts.js';

/** @import {EventAt, OnSelect} from './events.js' */
/** @import * as Api from './rows.js' */

/** @typedef {{id: number, time: number, level: string, text: string}} Line */

const LEVELS = ['debug', 'info', 'warning', 'error', 'critical'];
const KEPT = 2000;
const SECONDS = 2;

/**
 * The lines of a node's log, with those that have come since.
 * @param {string | undefined} node
 */
function useLines(node) {
  const [lines, setLines] = useState(/** @type {Line[]} */ ([]));
  const [refusal, setRefusal] = useState(/** @type {Refusal | undefined} */ (undefined));
  useEffect(() => {
    const ending = new AbortController();
    const {signal} = ending;
    let [position, count, timer] = [0, 0, 0];
    let isAsking = false;
    const go = async () => {
      clearTimeout(timer);
      if (!node || document.hidden || isAsking) return;
      isAsking = true;
      try {
        /** @type {Api.LogExcerpt} */
        const found = await ask(`/nodes${path(node)}/log?after=${position}`, {signal});
        const more = found.lines.map(one => ({...one, id: ++count}));
        if (found.gap)
          more.unshift({...more[0], id: ++count, level: '', text: 'Lines are missing here.'});
        position = found.position;
        if (more.length) setLines(before => [...before, ...more].slice(-KEPT));
        setRefusal(undefined);
      } catch (error) {
        if (signal.aborted) return;
        if (!(error instanceof Refusal)) throw error;
        setRefusal(error);
      } finally {
        isAsking = false;
      }
      timer = setTimeout(go, SECONDS * 1000);
    };
    setLines([]);
    go();
    document.addEventListener('visibilitychange', go, {signal});
    return () => {
      ending.abort();
      clearTimeout(timer);
    };
  }, [node]);
  return {lines, refusal};
}

/** @param {{lines: Line[]}} props */
function Lines({lines}) {
  const box = useRef(/** @type {HTMLElement | null} */ (null));
  // Who reads further up is left in peace.
  const atEnd = useRef(true);
  useLayoutEffect(() => {
    if (box.current && atEnd.current) box.current.scrollTop = box.current.scrollHeight;
  }, [lines.at(-1)?.id, lines.length]);
  /** @param {EventAt<HTMLElement>} event */
  const scrolled = event => {
    const {scrollTop, clientHeight, scrollHeight} = event.currentTarget;
    atEnd.current = scrollTop + clientHeight > scrollHeight - 20;
  };
  return html`<ol class="log" role="log" tabindex="0" aria-label="Lines" ref=${box}
    onScroll=${scrolled}>${lines.map(one => html`<li key=${one.id} class=${one.level}>
      <time title=${moment(one.time)}>${clock(one.time, true)}</time>
      <span class="level">${one.level}</span> <span>${one.text}</span></li>`)}</ol>`;
}

/** @param {import('./main.js').ScreenProps} props */
export function Log({query}) {
  const own = usePolled(signal => ask('/overview?columns=node', {signal}), [], 60).value?.node;
  /** @type {Api.Named[] | undefined} */
  const nodes = usePolled(signal => ask('/nodes?columns=name', {signal}), [], 60).value;
  const node = query.get('node') ?? own;
  const text = query.get('text') ?? '';
  const least = query.get('level') ?? 'info';
  const {lines, refusal} = useLines(node);
  const wanted = text.toLowerCase();
  const shown = lines.filter(one =>
    (!one.level || LEVELS.indexOf(one.level) >= LEVELS.indexOf(least)) &&
    one.text.toLowerCase().includes(wanted));
  return html`
    <${Trouble} refusal=${refusal}/>
    <section class="card"><header><h1>Log</h1>
      <${Search} label="Find text" value=${text}
        onChange=${(/** @type {string} */ one) => change({text: one})}/>
      <select aria-label="Least level" value=${least}
        onChange=${(/** @type {OnSelect} */ event) => change({level: event.currentTarget.value})}>
        ${LEVELS.map(level => html`<option key=${level} value=${level}>${level}
          ${level === 'critical' ? '' : ' and worse'}</option>`)}</select>
      ${nodes && nodes.length > 1 && html`<select aria-label="Node" value=${node}
        onChange=${(/** @type {OnSelect} */ event) => change({node: event.currentTarget.value})}>
        ${nodes.map(({name}) => html`<option key=${name}>${name}</option>`)}</select>`}
      <span class="dim grow">${number(shown.length)} of ${number(lines.length)} lines</span>
    </header><${Lines} lines=${shown}/></section>`;
}
