// Sending messages back where they died, to another queue, or away.

import {html, useEffect, useState} from './libraries.js';
import {Refusal, ask} from './api.js';
import {path} from './address.js';
import {counted, number, placed} from './format.js';
import {act, confirmed, opened, say} from './parts.js';

/** @import {EventAt, OnForm, OnInput} from './events.js' */
/** @import * as Api from './rows.js' */

// Names to choose from, while one is typed.
const NAMES = 20;

/**
 * Which messages, and where to.
 * @typedef {{shown: Api.Message[]} | {count: number, before: number}} Which
 * @typedef {{to: string} | {where_it_died: true} | {drop: true}} Where
 * @typedef {'chosen' | 'first' | 'all'} Choice
 */

/**
 * Tells what came of it. Resolves to whether any message has moved.
 * @param {string} at
 * @param {Which} which
 * @param {Where} where
 */
export async function move(at, which, where) {
  let moved = 0;
  await act(async () => {
    const selection = 'shown' in which ? {positions: which.shown.map(one => one.position)} : which;
    const answer = await ask(`${at}/move`, {method: 'POST', body: {...selection, ...where}});
    moved = answer.moved;
    const end = 'to' in where ? `moved to ${where.to}` : 'drop' in where ? 'dropped' : 'sent back';
    const said = `${counted(moved, 'message')} ${end}.`;
    if (!answer.left) return said;
    const stay = `${counted(answer.left, 'message')} left: `;
    throw new Refusal(0, `${said} ${stay}${answer.reason || 'removed, or without a destination.'}`);
  });
  return moved > 0;
}

/**
 * Asks which messages are ready now. An action that is confirmed later covers only these.
 * @param {string} at
 * @returns {Promise<Api.Extent>}
 */
export const extentOf = at => ask(`${at}/peek`, {method: 'POST', body: {count: 0}});

/** @param {{vhost: string, name: string, title: string, close: (answer: string) => void}} props */
function QueueChoice({vhost, name, title, close}) {
  const [text, setText] = useState('');
  const [names, setNames] = useState(/** @type {string[]} */ ([]));
  useEffect(() => {
    const ending = new AbortController();
    const asked = new URLSearchParams({
      page: '1', page_size: String(NAMES), name: text, columns: 'name',
    });
    const timer = setTimeout(() => {
      ask(`/queues${path(vhost)}?${asked}`, {signal: ending.signal})
        .then((/** @type {Api.Page<Api.Named>} */ {items}) =>
          setNames(items.map(one => one.name)), () => {});
    }, text ? 200 : 0);
    return () => {
      clearTimeout(timer);
      ending.abort();
    };
  }, [text]);
  /** @param {OnForm} event */
  const submit = event => {
    event.preventDefault();
    close(text);
  };
  return html`<form onSubmit=${submit}><h2 id="question">${title}</h2>
    <label>To the queue <input name="to" list="queues" required autocomplete="off" autofocus
      value=${text} onInput=${(/** @type {OnInput} */ event) =>
        setText(event.currentTarget.value)}/></label>
    <datalist id="queues">${names.filter(one => one !== name).map(one => html`
      <option key=${one} value=${one}/>`)}</datalist>
    <footer><button type="button" onClick=${() => close('')}>Keep</button>
      <button class="main">Move</button></footer></form>`;
}

/**
 * `canGoBack`: some messages here have died before. `total`: how many are ready.
 * @param {{at: string, vhost: string, name: string, total: number, chosen: Api.Message[],
 *          canGoBack: boolean, canMove: boolean, isSearch: boolean, onDone: () => void}} props
 */
export function MessageActions({at, vhost, name, total, chosen, canGoBack, canMove, isSearch,
  onDone}) {
  const [which, setWhich] = useState(/** @type {Choice} */ ('chosen'));
  const [count, setCount] = useState(100);
  const isNone = which === 'chosen' ? !chosen.length : !total || !(count > 0);
  /** @returns {Promise<{messages: Which, what: string}>} */
  const select = async () => {
    if (which === 'chosen')
      return {messages: {shown: chosen}, what: counted(chosen.length, 'message')};
    const extent = await extentOf(at);
    const most = which === 'all' ? extent.total : Math.min(count, extent.total);
    return {
      messages: {count: most, before: extent.end},
      what: `${which === 'all' ? 'all' : 'the first'} ${counted(most, 'message')}` +
        (isSearch ? ' of the whole queue, whatever the search shows' : ''),
    };
  };
  /** @param {(what: string) => Promise<Where | false>} question */
  const go = async question => {
    const selected = await select().catch(error => say(error.message, true));
    const where = selected && await question(selected.what);
    if (where && await move(at, selected.messages, where)) onDone();
  };
  const sendBack = () => go(async what => {
    const text = 'Each goes to the queue that last dead-lettered it, and is delivered again.';
    const isWanted = which === 'chosen' ||
      await confirmed({title: `Send back ${what}?`, text, action: 'Send back'});
    return isWanted && {where_it_died: true};
  });
  const moveSelected = () => go(async what => {
    const to = await opened(close => html`
      <${QueueChoice} vhost=${vhost} name=${name} title=${`Move ${what}`} close=${close}/>`);
    return to !== '' && {to};
  });
  const drop = () => go(async what => {
    const text = `They are deleted from ${placed(name, vhost)}, and are not dead-lettered.`;
    return await confirmed({title: `Drop ${what}?`, text, action: 'Drop'}) && {drop: true};
  });
  return html`<div class="bar" role="group" aria-label="Do something with messages">
    <select aria-label="Which messages" value=${which}
      onChange=${(/** @type {EventAt<{value: Choice}>} */ event) =>
        setWhich(event.currentTarget.value)}>
      <option value="chosen">${number(chosen.length)} chosen</option>
      <option value="first">The first …</option>
      <option value="all">All ${number(total)}</option></select>
    ${which === 'first' && html`<input type="number" min="1" aria-label="How many" value=${count}
      onInput=${(/** @type {OnInput} */ event) => setCount(event.currentTarget.valueAsNumber)}/>`}
    ${canMove && canGoBack && html`<button disabled=${isNone} onClick=${sendBack}>
      Send back to their queues</button>`}
    ${canMove && html`<button disabled=${isNone} onClick=${moveSelected}>Move …</button>`}
    <button class="danger" disabled=${isNone} onClick=${drop}>Drop</button></div>`;
}
