// A table of shovels or federation links, with their state, rate and last error.

import {html} from './libraries.js';
import {ask} from './api.js';
import {UNKNOWN, moment, number, rate} from './format.js';
import {VhostTag, act} from './parts.js';

/** @import {Link} from './link_rows.js' */

/** @param {{link: Link, isCutOff: boolean, onChange: () => void}} props */
function Row({link, isCutOff, onChange}) {
  const action = link.state === 'stopped' ? 'Start' : 'Restart';
  const restart = async () => {
    await act(() => ask(link.restartPath, {method: 'DELETE'})
      .then(() => `The link ${link.name} is starting.`));
    onChange();
  };
  return html`<tr>
    <th scope="row"><a href=${link.href}>${link.name}</a>
      <${VhostTag} vhost=${link.vhost}/>
      ${link.kind !== 'shovel' && html`<span class="tag">${link.kind}</span>`}</th>
    <td class="text loose wide">${link.route}</td>
    <td class="text ${link.broken ? 'bad' : ''}" title=${link.node}>${link.state}</td>
    <td>${rate(link.rate)}</td>
    <td class="wide">${isCutOff ? UNKNOWN : number(link.forwarded)}</td>
    <td class="text loose ${link.broken ? 'bad' : 'dim'}"
      title=${link.errorAt ? moment(link.errorAt) : undefined}>${link.error}</td>
    <td><button class="quiet" aria-label=${`${action} ${link.name}`}
      onClick=${restart}>${action}</button></td></tr>`;
}

/** @param {{links?: Link[], isCutOff: boolean, onChange: () => void}} props */
export const LinkTable = ({links, ...props}) => (links?.length === 0
  ? html`<p class="dim">There are none.</p>` : html`<table class="stacked">
    <thead><tr><th scope="col">Link</th><th scope="col" class="text wide">Route</th>
      <th scope="col" class="text">State</th><th scope="col">Rate</th>
      <th scope="col" class="wide">Forwarded</th><th scope="col" class="text">Last error</th>
      <th><span class="unseen">Restart</span></th></tr></thead>
    <tbody>${links?.map(one => html`<${Row} key=${one.key} link=${one} ...${props}/>`)}</tbody>
    </table>`);
