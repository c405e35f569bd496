// Exchanges, their bindings, and where a message would go.

import {html, useState} from './libraries.js';
import {ask, usePolled} from './api.js';
import {change, link, path} from './address.js';
import {counted, number, rate} from './format.js';
import {
  Facts, Head, Pages, Search, Trouble, act, confirmed, lack, orderBy, useJsonForm,
} from './parts.js';

/** @import {Polled} from './api.js' */
/** @import {OnForm} from './events.js' */
/** @import * as Api from './rows.js' */

const PAGE = 50;
// The default exchange has no name; the HTTP API calls it so.
const DEFAULT = 'amq.default';

/** @param {string} name */
const shownName = name => name || 'the default exchange';

/** @param {{exchange: Api.Exchange}} props */
const Row = ({exchange}) => html`<tr>
  <th scope="row"><a href=${link('exchanges', exchange.vhost, exchange.name || DEFAULT)}>
      ${shownName(exchange.name)}</a>
    ${exchange.vhost !== '/' && html`<span class="tag">${exchange.vhost}</span>`}</th>
  <td class="text">${exchange.type}</td>
  <td>${rate(exchange.message_stats?.publish_in_details?.rate)}</td>
  <td>${rate(exchange.message_stats?.publish_out_details?.rate)}</td></tr>`;

/** @param {import('./main.js').ScreenProps} props */
export function Routes({names: [vhost], query}) {
  const page = Number(query.get('page')) || 1;
  const name = query.get('name') ?? '';
  const order = {by: query.get('sort') ?? 'name', reverse: query.get('reverse') === 'true'};
  const asked = new URLSearchParams({
    page: String(page), page_size: String(PAGE), name, sort: order.by,
    sort_reverse: String(order.reverse),
    columns: 'name,vhost,type,message_stats.publish_in_details,message_stats.publish_out_details',
  });
  const at = `/exchanges${vhost ? path(vhost) : ''}?${asked}`;
  /** @type {Polled<Api.Page<Api.Exchange>>} */
  const {value, refusal} = usePolled(signal => ask(at, {signal}), [at]);
  /**
   * @param {string} label
   * @param {string} by
   */
  const head = (label, by, kind = '') => html`<${Head} by=${by} order=${order} kind=${kind}
    onOrder=${(/** @type {string} */ column) => orderBy(order, column)}>${label}<//>`;
  return html`
    <${Trouble} refusal=${refusal}/>
    <section class="card">
      <header><h1>Exchanges${vhost && ` in ${vhost}`}</h1>
        <${Search} label="Find by name" value=${name}
          onChange=${(/** @type {string} */ text) => change({name: text, page: ''})}/>
        <span class="dim grow" role="status">${number(value?.filtered_count)}</span></header>
      <table><thead><tr>
        ${head('Exchange', 'name')}${head('Type', 'type', 'text')}
        ${head('Messages in', 'message_stats.publish_in_details.rate')}
        ${head('Out to queues', 'message_stats.publish_out_details.rate')}
      </tr></thead><tbody>${value?.items.map(one => html`
        <${Row} key=${`${one.vhost} ${one.name}`} exchange=${one}/>`)}</tbody></table>
      <${Pages} page=${page} pages=${value?.page_count}/>
    </section>`;
}

/** @param {{vhost: string, route: Api.Route}} props */
const Way = ({vhost, route}) => html`<div role="status">
  <p>${route.routed ? `To ${counted(route.queue_count, 'queue')}:`
    : 'To no queue: it would be lost.'}</p>
  <ul class="names">${route.queues.map(name => html`<li key=${name}>
    <a href=${link('queues', vhost, name)}>${name}</a></li>`)}</ul>
  ${route.exchanges.length > 1 && html`<p class="dim">
    By way of ${route.exchanges.map(shownName).join(', ')}.</p>`}</div>`;

/** @param {{at: string, vhost: string}} props */
function WhereTo({at, vhost}) {
  const [route, setRoute] = useState(/** @type {Api.Route | null} */ (null));
  const {isWrong, submit} = useJsonForm('headers', async (form, headers) => {
    const body = {routing_key: form.get('key'), properties: {headers}};
    await act(async () => {
      setRoute(await ask(`${at}/route`, {method: 'POST', body}));
      return 'Nothing was published.';
    });
  });
  return html`<section class="card"><h2>Where would a message go?</h2>
    <form class="row" onSubmit=${submit}>
      <label>Routing key <input name="key"/></label>
      <label>Headers, as JSON <input name="headers" aria-invalid=${isWrong}/></label>
      <button>Check</button></form>
    ${route && html`<${Way} vhost=${vhost} route=${route}/>`}</section>`;
}

/**
 * `why`: the user may not unbind.
 * @param {{vhost: string, exchange: string, bindings: Api.Binding[], why?: string,
 *          refresh: () => void}} props
 */
function Bindings({vhost, exchange, bindings, why, refresh}) {
  /** @param {Api.Binding} one */
  const remove = async one => {
    const text = `${shownName(exchange)} sends it nothing by the key "${one.routing_key}" then.`;
    if (!await confirmed({title: `Unbind ${one.destination}?`, text, action: 'Unbind'})) return;
    const kind = one.destination_type[0];
    const at = `/bindings${path(vhost, 'e', exchange, kind, one.destination, one.properties_key)}`;
    await act(() => ask(at, {method: 'DELETE'}).then(() => `${one.destination} is unbound.`));
    refresh();
  };
  return html`<table><thead><tr><th scope="col">To</th><th scope="col" class="text">Routing key</th>
      <th scope="col" class="text wide">Arguments</th>
      <th><span class="unseen">Unbind</span></th></tr></thead>
    <tbody>${bindings.map(one => html`
      <tr key=${`${one.destination_type} ${one.destination} ${one.properties_key}`}>
        <th scope="row"><a href=${link(`${one.destination_type}s`, vhost, one.destination)}>
            ${one.destination}</a>
          ${one.destination_type === 'exchange' && html`<span class="tag">exchange</span>`}</th>
        <td class="text"><code>${one.routing_key}</code></td>
        <td class="text wide">${Object.keys(one.arguments).length > 0 && html`
          <code>${JSON.stringify(one.arguments)}</code>`}</td>
        <td><button class="quiet" aria-label=${`Unbind ${one.destination}`} disabled=${why}
          title=${why} onClick=${() => remove(one)}>Unbind</button></td></tr>`)}</tbody></table>`;
}

/** @param {{vhost: string, exchange: string, why?: string, onBound: () => void}} props */
function Bind({vhost, exchange, why, onBound}) {
  /** @param {OnForm} event */
  const submit = async event => {
    event.preventDefault();
    const form = new FormData(event.currentTarget);
    const queue = String(form.get('queue'));
    const body = {routing_key: form.get('key')};
    await act(async () => {
      await ask(`/bindings${path(vhost, 'e', exchange, 'q', queue)}`, {method: 'POST', body});
      return `${queue} is bound.`;
    });
    onBound();
  };
  return html`<form class="row" onSubmit=${submit}>
    <label>Queue <input name="queue" required/></label>
    <label>Routing key <input name="key"/></label>
    <button disabled=${why} title=${why}>Bind</button></form>`;
}

/** @param {import('./main.js').ScreenProps} props */
export function Exchange({names: [vhost, name]}) {
  const at = `/exchanges${path(vhost, name)}`;
  /** @type {Polled<Api.Exchange>} */
  const {value: exchange, refusal} = usePolled(signal => ask(at, {signal}), [at]);
  const {value: bindings, refresh} = usePolled(signal =>
    (name === DEFAULT ? Promise.resolve([]) : ask(`${at}/bindings/source`, {signal})), [at], 15);
  if (refusal?.status === 404)
    return html`<section class="card"><h1>${name}</h1><p>There is no such exchange in ${vhost}.</p>
      <a href="#/exchanges">All exchanges</a></section>`;
  const why = lack(exchange?.rights, 'read');
  const facts = exchange && {
    'Type': exchange.type, 'Policy': exchange.policy,
    'Survives a restart': exchange.durable ? 'yes' : 'no',
    'Accepts messages only from exchanges': exchange.internal ? 'yes' : '', ...exchange.arguments,
  };
  return html`
    <${Trouble} refusal=${refusal}/>
    <header class="title"><p class="path"><a href="#/exchanges">Exchanges</a>
      ${vhost !== '/' && html` <a href=${link('exchanges', vhost)}>${vhost}</a>`}</p>
      <h1>${name === DEFAULT ? 'The default exchange' : name}</h1></header>
    <${WhereTo} at=${at} vhost=${vhost}/>
    <section class="card"><h2>Bindings</h2>${name === DEFAULT
      ? html`<p class="dim">Every queue is bound by its own name.</p>`
      : html`${bindings && html`<${Bindings} vhost=${vhost} exchange=${name} bindings=${bindings}
          why=${why} refresh=${refresh}/>`}
        <${Bind} vhost=${vhost} exchange=${name} why=${why} onBound=${refresh}/>`}</section>
    ${facts && html`<section class="card"><h2>About</h2><${Facts} facts=${facts}/></section>`}`;
}
