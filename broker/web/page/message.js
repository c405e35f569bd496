// One message: a line to find it by, and all that is known of it when it is opened.

import {html, useState} from './libraries.js';
import {Refusal, ask} from './api.js';
import {clock, counted, duration, moment} from './format.js';
import {indented} from './json.js';
import {Entries, Facts, act} from './parts.js';

/** @import {OnDetails, OnInput} from './events.js' */
/** @import * as Api from './rows.js' */

/** Of each body, at first. */
export const SHOWN_BYTES = 2000;
// "Show more" shows so many times as much.
const MORE = 25;

/**
 * The body as text where it is text, and how many bytes of it are there.
 * @param {Api.Message} message
 * @returns {{text: string, isText: boolean, size: number}}
 */
function bodyOf({payload, payload_encoding: encoding}) {
  if (encoding !== 'base64')
    return {text: payload, isText: true, size: new TextEncoder().encode(payload).length};
  return {text: payload, isText: false, size: atob(payload).length};
}

/**
 * Where it died, the last time first. Clients may send any header: others are left out.
 * @param {Api.Message} message
 * @returns {Api.Death[]}
 */
export function deathsOf({properties}) {
  const deaths = properties.headers?.['x-death'];
  return Array.isArray(deaths) ? deaths.filter(one => typeof one?.queue === 'string') : [];
}

/** @param {{deaths: Api.Death[]}} props */
const Deaths = ({deaths}) => html`<ul class="deaths">${deaths.map((one, i) => html`<li key=${i}>
  Dead-lettered from <b>${one.queue}</b>: ${String(one.reason)}${
    one.count > 1 && `, ${one.count} times`}${
  typeof one.time === 'number' && `, first at ${moment(one.time * 1000)}`}${
  typeof one.exchange === 'string' && html`. It was published to ${one.exchange
    ? html`the exchange <b>${one.exchange}</b>` : 'the default exchange'} with the key${' '}
    <code>${[one['routing-keys']].flat().map(key => JSON.stringify(key)).join(', ')}</code>`
}</li>`)}</ul>`;

/** @param {{at: string, message: Api.Message, onLonger: (message: Api.Message) => void}} props */
function Body({at, message, onLonger}) {
  const {text, isText, size} = bodyOf(message);
  const isCut = message.payload_bytes > size;
  const showMore = () => act(async () => {
    const truncate = size * MORE;
    const body = {count: 1, from: message.position, search: '', truncate};
    const {messages: [found]} = await ask(`${at}/peek`, {method: 'POST', body});
    if (found?.position !== message.position)
      throw new Refusal(0, 'The message has left the queue.');
    onLonger(found);
    return `${counted(Math.min(truncate, found.payload_bytes), 'byte')} are shown.`;
  });
  return html`<pre tabindex="0" aria-label="Body">${isText && !isCut ? indented(text) : text}</pre>
    ${!isText && html`<p class="dim">The body is binary. It is shown as base64.</p>`}
    ${isCut && html`<p class="dim">These are the first ${counted(size, 'byte')} of
      ${' '}${counted(message.payload_bytes, 'byte')}.
      <button class="quiet" onClick=${showMore}>Show more</button></p>`}`;
}

/** @param {{at: string, message: Api.Message, onLonger: (message: Api.Message) => void}} props */
function Details({at, message, onLonger}) {
  const {headers = {}, ...properties} = message.properties;
  const deaths = deathsOf(message);
  const facts = {
    'Exchange': message.exchange || 'the default one',
    'Routing key': message.routing_key,
    'Published': message.published_at && moment(message.published_at),
    'Due': message.due_at && moment(message.due_at),
    'Failed deliveries': message.delivery_count || '',
    ...properties,
  };
  const shown = Object.fromEntries(Object.entries(headers)
    .filter(([name]) => !deaths.length || !/^x-((first|last)-death-.*|death)$/.test(name)));
  return html`<${Deaths} deaths=${deaths}/><${Facts} facts=${facts}/>
    <${Entries} title="Headers" table=${shown}/>
    <${Body} at=${at} message=${message} onLonger=${onLonger}/>`;
}

/**
 * With `onChoose` it has a check box; `children` stand below its body. `exact`: when it came, not
 * how long ago. A message of a stream shows its `offset`.
 * @param {{at: string, message: Api.Message, exact?: boolean, chosen?: boolean, offset?: number,
 *          onChoose?: (is: boolean) => void, children?: unknown}} props
 */
export function Message({at, message, exact = false, chosen, offset, onChoose, children}) {
  const [isOpen, setOpen] = useState(false);
  const [longer, setLonger] = useState(/** @type {Api.Message | null} */ (null));
  const [death] = deathsOf(message);
  const {text, isText} = bodyOf(message);
  const line = isText ? text.slice(0, 200) || '(empty)' : '(no text)';
  const came = message.published_at;
  return html`<li>
    ${onChoose && html`<input type="checkbox" checked=${chosen} aria-label=${line}
      onChange=${(/** @type {OnInput} */ event) => onChoose(event.currentTarget.checked)}/>`}
    <details onToggle=${(/** @type {OnDetails} */ event) =>
      setOpen(event.currentTarget.open)}><summary>
      ${offset !== undefined && html`<span class="dim">${offset}</span>`}
      <code class="clip">${line}</code>
      ${death && html`<span class="tag wide">dead-lettered from ${death.queue}</span>`}
      ${message.due_at && html`<span class="tag" title=${moment(message.due_at)}>
        due in ${duration((message.due_at - Date.now()) / 1000)}</span>`}
      ${message.redelivered && html`<span class="tag wide">redelivered</span>`}
      <span class="dim wide">${counted(message.payload_bytes, 'byte')}</span>
      ${came && html`<time class="dim" title=${moment(came)}>
        ${exact ? clock(came, true) : duration((Date.now() - came) / 1000)}</time>`}</summary>
    ${isOpen && html`<${Details} at=${at} message=${longer ?? message} onLonger=${setLonger}/>
      ${children}`}</details></li>`;
}
