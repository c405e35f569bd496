// Looking through a queue without touching what is in it, and choosing from it.

import {html, useEffect, useRef, useState} from './libraries.js';
import {Refusal, ask} from './api.js';
import {counted, number} from './format.js';
import {Message, SHOWN_BYTES, deathsOf} from './message.js';
import {MessageActions, move} from './message_actions.js';
import {Trouble} from './parts.js';

/** @import {OnInput} from './events.js' */
/** @import * as Api from './rows.js' */

const PAGE = 20;
// The list is read again after this pause, or after ten times as long as its reading has taken.
const FOLLOW_MS = 2000;

/**
 * What was found up to `next`, which is null at the end of the queue.
 * In a stream, the first request may start at `time`, in milliseconds since 1970.
 * @typedef {{messages: Api.Message[], next: number | null, scanned: number, time?: number}} Found
 */

/**
 * Looks on until there are `count` more or the queue ends: an answer may have none of them.
 * @param {string} at
 * @param {string} search
 * @param {Found} found
 * @param {number} count
 * @param {AbortSignal} signal
 * @param {(found: Found) => void} report
 */
async function readPages(at, search, found, count, signal, report) {
  const wanted = found.messages.length + count;
  while (found.next !== null && found.messages.length < wanted) {
    const body = {
      count: wanted - found.messages.length, from: found.next, search, truncate: SHOWN_BYTES,
      from_time: found.time || undefined,
    };
    const got = await ask(`${at}/peek`, {method: 'POST', body, signal});
    found = {
      messages: [...found.messages, ...got.messages],
      next: got.next,
      scanned: found.scanned + got.scanned,
    };
    report(found);
  }
  return found;
}

/**
 * @param {string} at
 * @param {string} search
 * @param {number} offset
 * @param {number} time
 */
function useFound(at, search, offset, time) {
  /** @type {Found} */
  const nothing = {messages: [], next: offset, scanned: 0, time};
  const [found, setFound] = useState(/** @type {Found | undefined} */ (undefined));
  const [refusal, setRefusal] = useState(/** @type {Refusal | undefined} */ (undefined));
  const [isBusy, setBusy] = useState(false);
  const ending = useRef(new AbortController());
  const wanted = useRef(PAGE);
  const pause = useRef(FOLLOW_MS);
  const stop = () => {
    ending.current.abort();
    setBusy(false);
  };
  /**
   * With `isQuiet`, the list stays as it is until all of it has been read.
   * @param {Found} from
   * @param {number} count
   */
  const look = async (from, count, isQuiet = false) => {
    stop();
    const {signal} = ending.current = new AbortController();
    const began = performance.now();
    wanted.current = from.messages.length + count;
    setBusy(!isQuiet);
    try {
      const all = await readPages(at, search, from, count, signal, one => {
        if (!signal.aborted && !isQuiet) setFound(one);
      });
      if (signal.aborted) return;
      setFound(all);
      setRefusal(undefined);
      pause.current = Math.max(FOLLOW_MS, 10 * (performance.now() - began));
    } catch (error) {
      if (signal.aborted) return;
      if (!(error instanceof Refusal)) throw error;
      setRefusal(error);
    }
    setBusy(false);
    const follow = () => {
      if (signal.aborted) return;
      if (document.hidden) setTimeout(follow, FOLLOW_MS);
      else look(nothing, wanted.current, true);
    };
    setTimeout(follow, pause.current);
  };
  useEffect(() => {
    look(nothing, PAGE);
    return () => ending.current.abort();
  }, [at, search, offset, time]);
  return {
    found, refusal, isBusy, stop,
    loadMore: () => look(found ?? nothing, PAGE),
    anew: () => look(nothing, wanted.current),
  };
}

/**
 * How far it is.
 * @param {Found} found
 * @param {string} search
 * @param {number} total
 * @param {boolean} isStream
 * @param {string} none
 */
function progressOf({messages, next, scanned}, search, total, isStream, none) {
  const all = number(Math.max(total, scanned));
  if (search) return `${number(messages.length)} found in ${number(scanned)} of ${all} messages.`;
  if (!messages.length) return isStream ? 'No message from here on.' : none;
  if (isStream) {
    const [first, last] = [messages[0], messages[messages.length - 1]];
    return `Offsets ${number(first.position)} to ${number(last.position)}.`;
  }
  return next === null ? `${counted(messages.length, 'message')}.`
    : `The first ${number(messages.length)} of ${all}.`;
}

/**
 * `children`: the field of the text to search for.
 * @param {{at: string, vhost: string, name: string, search: string, total: number,
 *          isStream: boolean, isDelayed?: boolean, offset: number, time: number,
 *          onMoved: () => void, children: unknown}} props
 */
export function Browse({at, vhost, name, search, total, isStream, isDelayed, offset, time,
  onMoved, children}) {
  const {found, refusal, isBusy, stop, loadMore, anew} = useFound(at, search, offset, time);
  const [marked, setMarked] = useState(/** @type {Set<number>} */ (new Set()));
  const messages = found?.messages ?? [];
  const chosen = messages.filter(one => marked.has(one.position));
  /**
   * @param {Api.Message[]} ones
   * @param {boolean} is
   */
  const mark = (ones, is) => {
    const next = new Set(marked);
    for (const {position} of ones) next[is ? 'add' : 'delete'](position);
    setMarked(next);
  };
  const done = () => {
    setMarked(new Set());
    anew();
    onMoved();
  };
  /** @param {Api.Message} message */
  const sendBack = async message => {
    if (await move(at, {shown: [message]}, {where_it_died: true})) done();
  };
  return html`<${Trouble} refusal=${refusal}/>
    <div class="bar">${!isStream && html`<label class="check">
      <input type="checkbox" disabled=${!messages.length}
        checked=${messages.length > 0 && chosen.length === messages.length}
        onChange=${(/** @type {OnInput} */ event) => mark(messages, event.currentTarget.checked)}/>
        <span class="unseen">Choose all that are shown</span></label>`}${children}
      <span class="dim grow" role="status">
        ${found && progressOf(found, search, total, isStream,
          isDelayed ? 'No message waits.' : 'No message is ready.')}</span>
      ${isBusy && search ? html`<button onClick=${stop}>Stop</button>`
        : html`<button onClick=${anew}>Refresh</button>`}</div>
    ${found && !isStream && html`<${MessageActions} at=${at} vhost=${vhost} name=${name}
      isSearch=${Boolean(search)} canMove=${!isDelayed}
      total=${total} chosen=${chosen} canGoBack=${messages.some(one => deathsOf(one).length)}
      onDone=${done}/>`}
    <ol class="messages">${messages.map(one => html`<${Message} key=${one.position} at=${at}
      message=${one} chosen=${marked.has(one.position)} exact=${isStream}
      offset=${isStream ? one.position : undefined}
      onChoose=${!isStream && ((/** @type {boolean} */ is) => mark([one], is))}>
      ${!isStream && !isDelayed && deathsOf(one).length > 0 && html`
        <button onClick=${() => sendBack(one)}>
        Send back to its queue</button>`}<//>`)}</ol>
    ${!isBusy && found && found.next !== null && html`<nav class="pages">
      <button onClick=${loadMore}>${search ? 'Search further' : 'More'}</button></nav>`}`;
}
