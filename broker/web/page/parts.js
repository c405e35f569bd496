// What several screens are made of.

import {html, render, useEffect, useRef, useState} from './libraries.js';
import {Refusal} from './api.js';
import {change, link} from './address.js';
import {clock, number} from './format.js';
import {isObject, parse} from './json.js';

/** @import {OnForm, OnInput} from './events.js' */

/** @param {{vhost: string}} props */
export const VhostTag = ({vhost}) => vhost !== '/' && html`<span class="tag">${vhost}</span>`;

/**
 * A queue's name as a link; what is unusual of its deliveries, virtual host and type.
 * @param {{queue: {name: string, vhost: string, type?: string, paused?: boolean,
 *                  state?: string}}} props
 */
export const QueueName = ({queue}) => html`
  <a href=${link('queues', queue.vhost, queue.name)}>${queue.name}</a>
  ${queue.paused && html`<span class="tag paused">paused</span>`}
  ${queue.state === 'down' && html`<span class="tag bad">down</span>`}
  <${VhostTag} vhost=${queue.vhost}/>
  ${queue.type && queue.type !== 'classic' && html`<span class="tag">${queue.type}</span>`}`;

/**
 * An option without a value would submit its text with the white space collapsed.
 * @param {string[]} names
 * @param {string} [chosen]
 */
export const optionsOf = (names, chosen) => names.map(name => html`
  <option key=${name} value=${name} defaultSelected=${name === chosen}>${name}</option>`);

/** @typedef {{by: string, reverse: boolean}} Order of rows, by a column of the HTTP API */

// What is read from the first on; numbers are looked at from the largest.
const WORDS = ['name', 'type', 'user', 'user_provided_name', 'peer_host', 'connected_at'];

/**
 * Puts a list in order by a column; a second click turns it round.
 * @param {Order} order as it is
 * @param {string} by
 */
export function orderBy(order, by) {
  const reverse = order.by === by ? !order.reverse : !WORDS.includes(by);
  change({sort: by, reverse: reverse ? 'true' : '', page: ''});
}

/**
 * The head of a column; with `by` and `onOrder` it puts the rows in order. `kind`: classes.
 * @param {{by?: string, order?: Order, onOrder?: (by: string) => void, kind?: string,
 *          children: unknown}} props
 */
export function Head({by, order, onOrder, kind, children}) {
  const sort = by && order?.by === by ? (order.reverse ? 'descending' : 'ascending') : undefined;
  const label = by && onOrder
    ? html`<button class="order" onClick=${() => onOrder(by)}>${children}</button>` : children;
  return html`<th scope="col" class=${kind} aria-sort=${sort}>${label}</th>`;
}

/** @param {number} page */
const putPageInAddress = page => change({page}, true);

/**
 * Leads from page to page; nothing where there is one.
 * @param {{page: number, pages?: number, onPage?: (page: number) => void}} props
 */
export const Pages = ({page, pages = 1, onPage = putPageInAddress}) =>
  (pages > 1 || page > 1) && html`<nav class="pages" aria-label="Pages">
    <button disabled=${page <= 1} onClick=${() => onPage(page - 1)}>Previous</button>
    <span>${number(page)} of ${number(pages)}</span>
    <button disabled=${page >= pages} onClick=${() => onPage(page + 1)}>Next</button>
  </nav>`;

/**
 * Names with what they stand for; those that stand for nothing are left out.
 * @param {{facts: Record<string, unknown>}} props
 */
export const Facts = ({facts}) => html`<dl class="facts">${Object.entries(facts)
  .filter(([, value]) => value !== '' && value != null)
  .map(([name, value]) => html`<div key=${name}><dt>${name}</dt>
    <dd>${typeof value === 'object' ? JSON.stringify(value) : String(value)}</dd></div>`)}</dl>`;

/**
 * Writes an empty value, which has a meaning of its own in a table.
 * @param {[string, unknown]} entry
 */
function spelledOut([key, value]) {
  if (value !== '') return [key, value ?? 'null'];
  return [key, key.endsWith('exchange') ? '"" (the default exchange)' : '""'];
}

/**
 * Shows every entry of a table, such as arguments or headers. An empty table shows nothing.
 * @param {{title?: string, table: Record<string, unknown>}} props
 */
export const Entries = ({title, table}) => Object.keys(table).length > 0 && html`
  ${title && html`<h3>${title}</h3>`}
  <${Facts} facts=${Object.fromEntries(Object.entries(table).map(spelledOut))}/>`;

/**
 * What a user may do with a queue or an exchange; the HTTP API's `rights`.
 * @typedef {{configure: boolean, write: boolean, read: boolean}} Rights
 */

/**
 * Why a button is off; nothing: the user has that right, as far as is known.
 * @param {Rights | undefined} rights
 * @param {keyof Rights} right
 * @param {string} [name] of several, the one that it is about
 */
export const lack = (rights, right, name) => (rights && !rights[right]
  ? `You need the permission "${right}" for ${name ?? 'this'}.` : undefined);

/**
 * What the broker said no with; nothing where it did not.
 * @param {{refusal?: Refusal}} props
 */
export const Trouble = ({refusal}) => refusal && html`<p class="trouble" role="alert">
  ${refusal.message}${refusal.staleSince &&
    ` What follows is from ${clock(refusal.staleSince, true)}, and may have changed.`}</p>`;

/**
 * A line at the lower edge that goes by itself; what went wrong stays longer.
 * @param {string} text
 * @param {boolean} [bad]
 */
export function say(text, bad = false) {
  const place = /** @type {HTMLElement} */ (document.getElementById('said'));
  const line = document.createElement('p');
  line.textContent = text;
  line.className = bad ? 'bad' : '';
  place.replaceChildren(line);
  setTimeout(() => line.remove(), bad ? 15000 : 5000);
}

/**
 * Does something for the user, and tells what came of it. Resolves to whether it was done.
 * @param {() => Promise<string>} work resolves to what is to be told
 */
export async function act(work) {
  try {
    say(await work());
    return true;
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    say(error.message, true);
    return false;
  }
}

/**
 * Opens a dialog. `contentOf` gets what closes it; an element with the id `question` names it.
 * Resolves to what it was closed with, '' after Escape, or if another dialog is open.
 * @param {(close: (answer: string) => void) => any} contentOf
 * @returns {Promise<string>}
 */
export function opened(contentOf) {
  if (document.querySelector('dialog[open]')) return Promise.resolve('');
  const dialog = document.createElement('dialog');
  dialog.setAttribute('aria-labelledby', 'question');
  document.body.append(dialog);
  return new Promise(resolve => {
    dialog.addEventListener('close', () => {
      resolve(dialog.returnValue);
      render(null, dialog);
      dialog.remove();
    });
    render(contentOf(answer => dialog.close(answer)), dialog);
    dialog.showModal();
  });
}

/**
 * Asks before something is lost. Resolves to whether the user wants it.
 * @param {{title: string, text: string, action: string}} question
 */
export const confirmed = async ({title, text, action}) => await opened(close => html`
  <h2 id="question">${title}</h2><p>${text}</p>
  <footer><button onClick=${() => close('')}>Keep</button>
    <button class="danger" onClick=${() => close('yes')}>${action}</button></footer>`) === 'yes';

/**
 * A text that is looked for while it is typed; `/` leads to it.
 * @param {{label: string, value: string, onChange: (text: string) => void}} props
 */
export function Search({label, value, onChange}) {
  const [text, setText] = useState(value);
  const given = useRef(value);
  useEffect(() => {
    // The address has changed without the user typing.
    if (value !== given.current) setText(value);
    given.current = value;
  }, [value]);
  useEffect(() => {
    if (text === given.current) return undefined;
    const timer = setTimeout(() => {
      given.current = text;
      onChange(text);
    }, 250);
    return () => clearTimeout(timer);
  }, [text]);
  return html`<input type="search" class="search" aria-label=${label} placeholder=${label}
    title="/ leads here" value=${text} onInput=${(/** @type {OnInput} */ event) =>
      setText(event.currentTarget.value)}/>`;
}

/**
 * The object that a text of JSON stands for; null: it is none.
 * @param {string} text
 */
export function objectOf(text) {
  if (!text.trim()) return {};
  try {
    const value = parse(text);
    return isObject(value) ? value : null;
  } catch {
    return null;
  }
}

/**
 * The field that `useJsonForm` reads.
 * @param {{label: string, name: string, isWrong: boolean, example?: object}} props
 */
export const JsonField = ({label, name, isWrong, example}) => html`
  <label class=${example ? 'grow' : ''}>
    <span class="caption">${label}, as JSON
      ${isWrong && html` <span class="trouble" role="alert">(this is not an object)</span>`}</span>
    <input name=${name} placeholder=${example && JSON.stringify(example)} aria-invalid=${isWrong}/>
  </label>`;

/**
 * For a form with a field that holds a JSON object: `send` gets the form and that object.
 * `isWrong`: the form was submitted with another text there, and `send` was not called.
 * @param {string} field
 * @param {(form: FormData, value: any) => Promise<void>} send
 */
export function useJsonForm(field, send) {
  const [isWrong, setWrong] = useState(false);
  /** @param {OnForm} event */
  const submit = async event => {
    event.preventDefault();
    const form = new FormData(event.currentTarget);
    const value = objectOf(String(form.get(field)));
    setWrong(value === null);
    if (value !== null) await send(form, value);
  };
  return {isWrong, submit};
}
