// One exchange: its bindings, its policy, and where a message would go.

import {html, useState} from './libraries.js';
import {ask, usePolled} from './api.js';
import {link, path} from './address.js';
import {Bindings} from './bindings.js';
import {EffectivePolicy} from './effective_policy.js';
import {counted, placed} from './format.js';
import {Messages} from './messages.js';
import {Entries, Facts, JsonField, Trouble, act, confirmed, lack, useJsonForm} from './parts.js';
import {Publish} from './publish.js';

/** @import {Polled} from './api.js' */
/** @import * as Api from './rows.js' */

// The HTTP API uses this name for the default exchange, whose own name is empty.
const DEFAULT = 'amq.default';

/** @param {{vhost: string, route: Api.Route}} props */
const Way = ({vhost, route}) => html`<div role="status">
  <p>${route.routed ? `To ${counted(route.queue_count, 'queue')}:`
    : 'To no queue: it would be lost.'}</p>
  <ul class="names">${route.queues.map(name => html`<li key=${name}>
    <a href=${link('queues', vhost, name)}>${name}</a></li>`)}</ul>
  ${route.exchanges.length > 1 && html`<p class="dim">
    By way of ${route.exchanges.map(name => name || 'the default exchange').join(', ')}.</p>`}
  </div>`;

/** @param {{at: string, vhost: string}} props */
function WhereTo({at, vhost}) {
  const [route, setRoute] = useState(/** @type {Api.Route | null} */ (null));
  const {isWrong, submit} = useJsonForm('route_headers', async (form, headers) => {
    const body = {routing_key: form.get('key'), properties: {headers}};
    await act(async () => {
      setRoute(await ask(`${at}/route`, {method: 'POST', body}));
      return 'Nothing was published.';
    });
  });
  return html`<section class="card"><h2>Where would a message go?</h2>
    <form class="row" onSubmit=${submit}>
      <label>Routing key <input name="key"/></label>
      <${JsonField} label="Headers" name="route_headers" isWrong=${isWrong}/>
      <button>Check</button></form>
    ${route && html`<${Way} vhost=${vhost} route=${route}/>`}</section>`;
}

/** @param {{at: string, exchange: Api.Exchange}} props */
function Delete({at, exchange: {name, vhost, type, rights}}) {
  const label = placed(name, vhost);
  const remove = async () => {
    const text = `Its bindings ${type === 'x-delayed-message' ? 'and delayed messages ' : ''}` +
      'are lost. Clients that publish to it get an error.';
    if (!await confirmed({title: `Delete ${label}?`, text, action: 'Delete'})) return;
    const gone = await act(() => ask(at, {method: 'DELETE'}).then(() => `${label} is deleted.`));
    if (gone) location.hash = '#/exchanges';
  };
  const why = !name || name.startsWith('amq.') ? 'This exchange is built in.'
    : lack(rights, 'configure');
  return html`<button class="danger" disabled=${why} title=${why} onClick=${remove}>
    Delete</button>`;
}

/**
 * An exchange's row names its policy, but lacks the definition.
 * @param {{vhost: string, policy?: string | null}} props
 */
function Policy({vhost, policy}) {
  /** @type {Polled<Api.Policy[]>} */
  const {value} = usePolled(signal => ask(`/policies${path(vhost)}`, {signal}), [policy], 15);
  return html`<${EffectivePolicy} vhost=${vhost} policy=${policy}
    definition=${value?.find(one => one.name === policy)?.definition}/>`;
}

/** @param {{exchange: Api.Exchange}} props */
const About = ({exchange}) => html`<section class="card"><h2>About</h2>
  <${Facts} facts=${{
    'Type': exchange.type,
    'Survives a restart': exchange.durable ? 'yes' : 'no',
    'Deleted with its last binding': exchange.auto_delete ? 'yes' : '',
    'Accepts messages only from exchanges': exchange.internal ? 'yes' : '',
  }}/>
  <${Entries} title="Arguments" table=${exchange.arguments}/></section>`;

/** @param {import('./main.js').ScreenProps} props */
export function Exchange({names: [vhost, name], query}) {
  const at = `/exchanges${path(vhost, name)}`;
  /** @type {Polled<Api.Exchange>} */
  const {value: exchange, refusal, refresh} = usePolled(signal => ask(at, {signal}), [at]);
  if (refusal?.status === 404)
    return html`<section class="card"><h1>${name}</h1><p>There is no such exchange in ${vhost}.</p>
      <a href="#/exchanges">All exchanges</a></section>`;
  const noRead = lack(exchange?.rights, 'read');
  const end = {vhost, type: 'exchange', name};
  return html`
    <${Trouble} refusal=${refusal}/>
    <header class="title"><p class="path"><a href="#/exchanges">Exchanges</a>
      ${vhost !== '/' && html` <a href=${link('exchanges', vhost)}>${vhost}</a>`}</p>
      <h1>${name === DEFAULT ? 'The default exchange' : name}</h1>
      ${exchange && html`<${Delete} at=${at} exchange=${exchange}/>`}</header>
    ${exchange?.messages_delayed !== undefined && html`<section class="card">
      <h2>Delayed messages</h2>
      ${noRead ? html`<p class="dim">${noRead}</p>` : html`<${Messages} at=${`${at}/delayed`}
        vhost=${vhost} name=${name} query=${query} total=${exchange.messages_delayed}
        isDelayed=${true} onMoved=${refresh}/>`}</section>`}
    ${name === DEFAULT ? html`<section class="card"><h2>Bindings</h2>
      <p class="dim">Every queue is bound by its own name.</p></section>` : html`
      <${Bindings} ...${end} outgoing=${true} why=${noRead}
        title="Bindings from this exchange" empty="There are none."/>
      <${Bindings} ...${end} why=${lack(exchange?.rights, 'write')}
        title="Bindings to this exchange" empty="No other exchange routes to this one."/>`}
    <${WhereTo} at=${at} vhost=${vhost}/>
    ${exchange && html`
      ${!exchange.internal && html`<${Publish} vhost=${vhost} exchange=${name}/>`}
      <${Policy} vhost=${vhost} policy=${exchange.policy}/>
      <${About} exchange=${exchange}/>`}`;
}
