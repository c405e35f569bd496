// The list of exchanges, and the form that declares one.

import {html} from './libraries.js';
import {ask, usePolled} from './api.js';
import {link, path} from './address.js';
import {placed, rate} from './format.js';
import {VhostField, VhostInPath, useList, useVhosts} from './lists.js';
import {JsonField, Trouble, VhostTag, act, useJsonForm} from './parts.js';

/** @import {Polled} from './api.js' */
/** @import * as Api from './rows.js' */

const COLUMNS =
  'name,vhost,type,policy,message_stats.publish_in_details,message_stats.publish_out_details';

/** @param {{exchange: Api.Exchange}} props */
const Row = ({exchange}) => html`<tr>
  <th scope="row"><a href=${link('exchanges', exchange.vhost, exchange.name || 'amq.default')}>
      ${exchange.name || 'the default exchange'}</a>
    <${VhostTag} vhost=${exchange.vhost}/></th>
  <td class="text">${exchange.type}</td>
  <td class="text loose wide">${exchange.policy}</td>
  <td>${rate(exchange.message_stats?.publish_in_details?.rate)}</td>
  <td>${rate(exchange.message_stats?.publish_out_details?.rate)}</td></tr>`;

/** @param {{vhosts: string[], vhost?: string}} props */
function NewExchange({vhosts, vhost: chosen}) {
  /** @type {Polled<Api.Overview>} */
  const {value: overview} =
    usePolled(signal => ask('/overview?columns=exchange_types', {signal}), [], 600);
  const {isWrong, submit} = useJsonForm('arguments', async (form, args) => {
    const [name, vhost] = [String(form.get('name')), String(form.get('vhost'))];
    const body = {
      type: form.get('type'), durable: form.has('durable'), auto_delete: form.has('auto_delete'),
      internal: form.has('internal'), arguments: args,
    };
    const made = await act(() => ask(`/exchanges${path(vhost, name)}`, {method: 'PUT', body})
      .then(() => `${placed(name, vhost)} is ready for bindings.`));
    if (made) location.hash = link('exchanges', vhost, name);
  });
  return html`<details class="card"><summary>New exchange</summary><form onSubmit=${submit}>
    <div class="row"><label>Name <input name="name" required/></label>
      <${VhostField} vhosts=${vhosts} chosen=${chosen}/>
      <label>Type <select name="type" required>${overview?.exchange_types?.map(one => html`
        <option key=${one.name} title=${one.description}>${one.name}</option>`)}</select></label>
      <${JsonField} label="Arguments" name="arguments" isWrong=${isWrong}
        example=${{'alternate-exchange': 'unrouted'}}/></div>
    <fieldset>
      <label class="check"><input type="checkbox" name="durable" defaultChecked/>
        Durable: it survives a restart</label>
      <label class="check"><input type="checkbox" name="auto_delete"/>
        Auto-delete: it is deleted with its last binding</label>
      <label class="check"><input type="checkbox" name="internal"/>
        Internal: it accepts messages only from other exchanges</label></fieldset>
    <button class="main">Create</button></form></details>`;
}

/** @param {import('./main.js').ScreenProps} props */
export function Exchanges({names: [vhost], query}) {
  const {rows, refusal, search, head, pages} =
    useList(`/exchanges${vhost ? path(vhost) : ''}`, query, {columns: COLUMNS});
  const vhosts = useVhosts();
  return html`
    <${Trouble} refusal=${refusal}/>
    <section class="card">
      <header><h1>Exchanges${vhost && ` in ${vhost}`}</h1>
        <${VhostInPath} screen="exchanges" vhosts=${vhosts} chosen=${vhost}/>
        ${search('Find by name')}</header>
      <table><thead><tr>
        ${head('Exchange', 'name')}${head('Type', 'type', 'text')}
        <th scope="col" class="text wide">Policy</th>
        ${head('In', 'message_stats.publish_in_details.rate')}
        ${head('Out', 'message_stats.publish_out_details.rate')}
      </tr></thead><tbody>${rows?.map(one => html`
        <${Row} key=${path(one.vhost, one.name)} exchange=${one}/>`)}</tbody></table>
      ${pages}
    </section>
    ${vhosts && html`<${NewExchange} vhosts=${vhosts} vhost=${vhost}/>`}`;
}
