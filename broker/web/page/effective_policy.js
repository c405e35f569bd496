// The policies that apply to a queue or an exchange, and the definition that results from them.

import {html} from './libraries.js';
import {link} from './address.js';
import {Entries} from './parts.js';

/**
 * @param {{vhost: string, policy?: string | null, operatorPolicy?: string | null,
 *          definition?: import('./rows.js').Table}} props
 */
export function EffectivePolicy({vhost, policy, operatorPolicy, definition = {}}) {
  /**
   * @param {string} label
   * @param {string | null | undefined} name
   */
  const source = (label, name, query = '') => name && html`<div><dt>${label}</dt>
    <dd><a href=${link('policies', vhost, name) + query}>${name}</a></dd></div>`;
  return html`<section class="card policy"><h2>Effective policy</h2>
    ${policy || operatorPolicy ? html`<dl class="facts">${source('Policy', policy)}
      ${source('Operator policy', operatorPolicy, '?operator=true')}</dl>`
    : html`<p class="dim">No <a href="#/policies">policy</a> applies.</p>`}
    <${Entries} title="Definition" table=${definition}/></section>`;
}
