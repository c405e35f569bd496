// Policies, and which queues a pattern matches before it is set.

import {html, useState} from './libraries.js';
import {ask, may, usePolled} from './api.js';
import {link, path} from './address.js';
import {counted, number} from './format.js';
import {Trouble, act, confirmed, useJsonForm} from './parts.js';

/** @import {Polled} from './api.js' */
/** @import {OnInput, OnSelect} from './events.js' */
/** @import * as Api from './rows.js' */

const SHOWN = 10;

/**
 * The queues whose names a policy's pattern finds. Lists do not care for upper case, policies do.
 * @param {string} vhost
 * @param {string} pattern
 * @param {AbortSignal} signal
 * @returns {Promise<Api.Page<Api.Named>>}
 */
async function matched(vhost, pattern, signal) {
  const asked = new URLSearchParams({
    page: '1', page_size: String(SHOWN), use_regex: 'true', name: `(?-i)${pattern}`,
    columns: 'name',
  });
  return ask(`/queues${path(vhost)}?${asked}`, {signal});
}

/** @param {{vhost: string, pattern: string}} props */
function Preview({vhost, pattern}) {
  const {value, refusal} =
    usePolled(signal => matched(vhost, pattern, signal), [vhost, pattern], 15);
  if (refusal) return html`<p class="trouble">${refusal.message.replace(/^name/, 'This')}</p>`;
  if (!value) return null;
  const more = value.filtered_count - value.items.length;
  return html`<div role="status">
    <p>It matches ${number(value.filtered_count)} of ${counted(value.total_count, 'queue')}.</p>
    <ul class="names">${value.items.map(({name}) => html`<li key=${name}>
      <a href=${link('queues', vhost, name)}>${name}</a></li>`)}
      ${more > 0 && html`<li class="dim">and ${number(more)} more</li>`}</ul></div>`;
}

/** @param {{vhosts: string[], onSet: () => void}} props */
function NewPolicy({vhosts, onSet}) {
  const [vhost, setVhost] = useState(vhosts[0]);
  const [pattern, setPattern] = useState('');
  const {isWrong, submit} = useJsonForm('definition', async (form, definition) => {
    const name = String(form.get('name'));
    const priority = Number(form.get('priority'));
    const body = {pattern, definition, priority, 'apply-to': 'queues'};
    await act(async () => {
      await ask(`/policies${path(vhost, name)}`, {method: 'PUT', body});
      return `The policy ${name} is set.`;
    });
    onSet();
  });
  return html`<section class="card"><h2>Set a policy for queues</h2><form onSubmit=${submit}>
    <div class="row"><label>Name <input name="name" required/></label>
      <label>Virtual host <select value=${vhost}
        onChange=${(/** @type {OnSelect} */ event) => setVhost(event.currentTarget.value)}>
        ${vhosts.map(one => html`<option key=${one}>${one}</option>`)}</select></label>
      <label>Pattern <input name="pattern" placeholder="^tasks\\." required value=${pattern}
        onInput=${(/** @type {OnInput} */ event) => setPattern(event.currentTarget.value)}/></label>
      <label>Priority <input name="priority" type="number" value="0"/></label></div>
    <label>Definition, as JSON <input name="definition" required
      placeholder='{"max-length": 10000}' aria-invalid=${isWrong}/></label>
    <p class="trouble" role="alert">${isWrong && 'The definition is not a JSON object.'}</p>
    ${pattern && html`<${Preview} vhost=${vhost} pattern=${pattern}/>`}
    <button class="main">Set</button></form></section>`;
}

/** @param {import('./main.js').ScreenProps} props */
export function Policies({user}) {
  /** @type {Polled<Api.Policy[]>} */
  const {value: policies, refusal, refresh} =
    usePolled(signal => ask('/policies', {signal}), [], 15);
  /** @type {Api.Named[] | undefined} */
  const vhosts = usePolled(signal => ask('/vhosts?columns=name', {signal}), [], 60).value;
  const mayChange = may(user, 'policymaker');
  /** @param {Api.Policy} one */
  const remove = async one => {
    const text = 'Queues that it matches take the next policy that matches, or none.';
    if (!await confirmed({title: `Clear ${one.name}?`, text, action: 'Clear'})) return;
    await act(() => ask(`/policies${path(one.vhost, one.name)}`, {method: 'DELETE'})
      .then(() => `The policy ${one.name} is cleared.`));
    refresh();
  };
  return html`
    <${Trouble} refusal=${refusal}/>
    <section class="card"><h1>Policies</h1>
      ${policies?.length === 0 ? html`<p class="dim">There are none.</p>` : html`<table>
        <thead><tr><th scope="col">Name</th><th scope="col" class="text">Pattern</th>
          <th scope="col" class="text wide">Applies to</th>
          <th scope="col" class="text">Definition</th><th scope="col" class="wide">Priority</th>
          <th><span class="unseen">Clear</span></th></tr></thead>
        <tbody>${policies?.map(one => html`<tr key=${`${one.vhost} ${one.name}`}>
          <th scope="row">${one.name}
            ${one.vhost !== '/' && html`<span class="tag">${one.vhost}</span>`}</th>
          <td class="text loose"><code>${one.pattern}</code></td>
          <td class="text wide">${one['apply-to']}</td>
          <td class="text loose"><code>${JSON.stringify(one.definition)}</code></td>
          <td class="wide">${number(one.priority)}</td>
          <td>${mayChange && html`<button class="quiet" aria-label=${`Clear ${one.name}`}
            onClick=${() => remove(one)}>Clear</button>`}</td></tr>`)}</tbody></table>`}
    </section>
    ${mayChange && vhosts && vhosts.length > 0 && html`
      <${NewPolicy} vhosts=${vhosts.map(one => one.name)} onSet=${refresh}/>`}`;
}
