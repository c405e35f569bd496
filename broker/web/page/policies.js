// The lists of policies and operator policies.

import {html} from './libraries.js';
import {ask, may, usePolled} from './api.js';
import {link, path} from './address.js';
import {number, placed} from './format.js';
import {useVhosts} from './lists.js';
import {Trouble, VhostTag, act, confirmed} from './parts.js';
import {KINDS, PolicyForm} from './policy_form.js';

/** @import {Kind} from './policy_form.js' */
/** @import * as Api from './rows.js' */

/**
 * @param {{kind: Kind, policies?: Api.Policy[], mayChange: boolean, onChange: () => void}} props
 */
function PolicyTable({kind, policies, mayChange, onChange}) {
  const {at, noun, query} = KINDS[kind];
  /** @param {Api.Policy} one */
  const remove = async one => {
    const text = `The next ${noun} that matches applies instead, or none.`;
    const label = placed(one.name, one.vhost);
    if (!await confirmed({title: `Clear ${label}?`, text, action: 'Clear'})) return;
    await act(() => ask(at + path(one.vhost, one.name), {method: 'DELETE'})
      .then(() => `The ${noun} ${label} is cleared.`));
    onChange();
  };
  if (policies?.length === 0) return html`<p class="dim">There are none.</p>`;
  return html`<table>
    <thead><tr><th scope="col">Name</th><th scope="col" class="text">Pattern</th>
      <th scope="col" class="text wide">Applies to</th>
      <th scope="col" class="text">Definition</th><th scope="col" class="wide">Priority</th>
      <th><span class="unseen">Clear</span></th></tr></thead>
    <tbody>${policies?.map(one => html`<tr key=${path(one.vhost, one.name)}>
      <th scope="row">${mayChange
        ? html`<a href=${link('policies', one.vhost, one.name) + query}>${one.name}</a>` : one.name}
        <${VhostTag} vhost=${one.vhost}/></th>
      <td class="text loose"><code>${one.pattern}</code></td>
      <td class="text wide">${one['apply-to']}</td>
      <td class="text loose"><code>${JSON.stringify(one.definition)}</code></td>
      <td class="wide">${number(one.priority)}</td>
      <td>${mayChange && html`<button class="quiet" aria-label=${`Clear ${one.name}`}
        onClick=${() => remove(one)}>Clear</button>`}</td></tr>`)}</tbody></table>`;
}

/**
 * @param {AbortSignal} signal
 * @returns {Promise<Record<Kind, Api.Policy[]>>}
 */
async function loadPolicies(signal) {
  const [regular, operator] =
    await Promise.all([ask(KINDS.regular.at, {signal}), ask(KINDS.operator.at, {signal})]);
  return {regular, operator};
}

/**
 * Shows all policies, or the one that the address names, which the form then changes.
 * @param {import('./main.js').ScreenProps} props
 */
export function Policies({user, names: [vhost, name], query}) {
  const {value: all, refusal, refresh} = usePolled(loadPolicies, [], 15);
  const vhosts = useVhosts();
  const kinds = /** @type {Kind[]} */ (['regular', 'operator'])
    .filter(one => may(user, KINDS[one].tag));
  /**
   * @param {Kind} of
   * @param {Api.Policy[]} [policies]
   */
  const table = (of, policies) => html`<${PolicyTable} kind=${of} policies=${policies}
    mayChange=${kinds.includes(of)} onChange=${refresh}/>`;
  /** @param {object} props */
  const form = props => all && vhosts && vhosts.length > 0 && html`
    <${PolicyForm} all=${all} vhosts=${vhosts} onSet=${refresh} ...${props}/>`;
  if (name === undefined) {
    // An upstream's screen links here with a definition for the form.
    const draft = {vhost, 'apply-to': query.get('apply-to') ?? undefined};
    return html`<${Trouble} refusal=${refusal}/>
      <section class="card"><h1>Policies</h1>${table('regular', all?.regular)}</section>
      <section class="card operator"><h2>Operator policies</h2>
        <p class="dim">They limit queues in addition to their arguments and policies. Of two
          numbers, the smaller applies.</p>${table('operator', all?.operator)}</section>
      ${kinds.length > 0 && form({kinds, draft, definition: query.get('definition') ?? ''})}`;
  }
  const kind = query.get('operator') === 'true' ? 'operator' : 'regular';
  const policy = all?.[kind].find(one => one.vhost === vhost && one.name === name);
  return html`<${Trouble} refusal=${refusal}/>
    <header class="title"><p class="path"><a href="#/policies">Policies</a></p>
      <h1>${name}</h1><span class="dim">${KINDS[kind].noun}</span></header>
    ${all && html`<section class="card">${policy ? table(kind, [policy])
      : html`<p>There is no such ${KINDS[kind].noun} in ${vhost}.</p>`}</section>`}
    ${policy && kinds.includes(kind) && form({
      key: kind, kinds: [kind], draft: policy, definition: JSON.stringify(policy.definition),
    })}`;
}
