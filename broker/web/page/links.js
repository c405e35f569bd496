// Shovels and federation links, with their state, rate and last error.

import {html} from './libraries.js';
import {ask, usePolled} from './api.js';
import {moment, number, rate} from './format.js';
import {loadLinks} from './link_rows.js';
import {Trouble, act} from './parts.js';

/** @import {Link} from './link_rows.js' */

/** @param {{link: Link, onRestart: (link: Link) => void}} props */
function Row({link, onRestart}) {
  const action = link.state === 'stopped' ? 'Start' : 'Restart';
  return html`<tr>
    <th scope="row">${link.name}
      ${link.vhost !== '/' && html`<span class="tag">${link.vhost}</span>`}
      <span class="tag">${link.kind}</span></th>
    <td class="text loose wide">${link.route}</td>
    <td class="text ${link.broken ? 'bad' : ''}" title=${link.node}>${link.state}</td>
    <td>${rate(link.rate)}</td>
    <td class="wide">${number(link.forwarded)}</td>
    <td class="text loose ${link.broken ? 'bad' : 'dim'}"
      title=${link.errorAt ? moment(link.errorAt) : undefined}>${link.error}</td>
    <td><button class="quiet" aria-label=${`${action} ${link.name}`}
      onClick=${() => onRestart(link)}>${action}</button></td></tr>`;
}

export function Links() {
  const {value: links, refusal, refresh} = usePolled(loadLinks, [], 2);
  /** @param {Link} link */
  const restart = async link => {
    await act(() => ask(link.restartPath, {method: 'DELETE'})
      .then(() => `The link ${link.name} is starting.`));
    refresh();
  };
  return html`
    <${Trouble} refusal=${refusal}/>
    <section class="card"><h1>Shovels and federation links</h1>
      ${links?.length === 0 ? html`<p class="dim">There are none. <code>leveret ctl
        set_parameter</code> defines a shovel or an upstream.</p>` : html`<table>
        <thead><tr><th scope="col">Link</th><th scope="col" class="text wide">Route</th>
          <th scope="col" class="text">State</th><th scope="col">Rate</th>
          <th scope="col" class="wide">Forwarded</th><th scope="col" class="text">Last error</th>
          <th><span class="unseen">Restart</span></th></tr></thead>
        <tbody>${links?.map(one => html`<${Row} key=${one.key} link=${one}
          onRestart=${restart}/>`)}</tbody></table>`}
    </section>`;
}
