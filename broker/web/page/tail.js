// Messages as they come in, also those that a consumer has at once.

import {html, useRef, useState} from './libraries.js';
import {ask, usePolled} from './api.js';
import {counted, number} from './format.js';
import {Message} from './message.js';
import {Trouble} from './parts.js';

/** @import * as Api from './rows.js' */

const KEPT = 500;

/**
 * `count`: how many came in all; `missed`: how many the broker had forgotten when it was asked.
 * @typedef {{messages: Api.Message[], count: number, missed: number, next: number}} Came
 */

/**
 * @param {Api.Message} message
 * @param {string} text
 */
const has = ({payload, exchange, routing_key: key, properties}, text) =>
  [payload, exchange, key, JSON.stringify(properties)].some(one => one.includes(text));

/**
 * `children`: the field of the text to search for.
 * @param {{at: string, search: string, isStream: boolean, children: unknown}} props
 */
export function Tail({at, search, isStream, children}) {
  const came = useRef(/** @type {Came} */ ({messages: [], count: 0, missed: 0, next: 0}));
  const [held, setHeld] = useState(/** @type {Came | null} */ (null));
  const {value, refusal} = usePolled(async signal => {
    const before = came.current;
    const {messages, next} = await ask(`${at}/tail?after=${before.next}`, {signal});
    // Positions count messages; from the first answer on none may be left out.
    // Those of a stream are offsets, which start at 0 instead of 1.
    const first = messages.length ? messages[0].position + Number(isStream) : next + 1;
    const missed = before.next ? Math.max(0, first - before.next - 1) : 0;
    came.current = {
      messages: [...messages.reverse(), ...before.messages].slice(0, KEPT),
      count: before.count + messages.length,
      missed: before.missed + missed,
      next,
    };
    return came.current;
  }, [at, isStream], 1);
  const now = held ?? value;
  const messages = now?.messages.filter(one => has(one, search)) ?? [];
  const news = (value?.count ?? 0) - (now?.count ?? 0);
  // The broker keeps what comes from the first answer on.
  const said = !now?.count ?
      'Waiting for messages …' :
      `${counted(now.count, 'message')} so far${search && `, ${number(messages.length)} shown`}.`;
  return html`<${Trouble} refusal=${refusal}/>
    <div class="bar">${children}<span class="dim grow">${now && said}
      ${now && now.missed > 0 && ` ${number(now.missed)} more came too quickly, or while this page
        was not seen.`}</span>
      <button aria-pressed=${held !== null} onClick=${() => setHeld(held ? null : came.current)}>
        ${held ? `Resume${news ? ` (${number(news)} new)` : ''}` : 'Hold'}</button></div>
    <ol class="messages">${messages.map(one => html`
      <${Message} key=${one.position} at=${at} message=${one} exact=${true}
        offset=${isStream ? one.position : undefined}/>`)}</ol>`;
}
