// Connections: whose they are, what they do, and how to end one.

import {html} from './libraries.js';
import {ask, may, usePolled} from './api.js';
import {change, link, path} from './address.js';
import {bytes, duration, number, rate} from './format.js';
import {Facts, Head, Pages, QueueName, Search, Trouble, act, orderBy} from './parts.js';

/** @import {Polled} from './api.js' */
/** @import {OnForm} from './events.js' */
/** @import * as Api from './rows.js' */

const PAGE = 50;
// Channels that are asked what they consume.
const CONSUMING = 20;
const COLUMNS = [
  'name', 'user_provided_name', 'client_properties.product', 'client_properties.version', 'user',
  'vhost', 'state', 'channels', 'consumers', 'peer_host', 'connected_at', 'ssl',
  'recv_oct_details.rate', 'send_oct_details.rate',
].join();

/**
 * The name that the client gave itself, else what it runs on.
 * @param {Api.Connection} connection
 */
function nameOf({user_provided_name: own, client_properties: {product, version} = {}, name}) {
  return own || (product ? `${product} ${version ?? ''}` : name);
}

/** @param {number | undefined} octets a second */
const pace = octets => (octets && octets >= 1 ? `${bytes(octets)}/s` : '');

/** @param {{connection: Api.Connection}} props */
const Row = ({connection}) => html`<tr>
  <th scope="row"><a href=${link('connections', connection.name)}>${nameOf(connection)}</a>
    ${connection.vhost !== '/' && html`<span class="tag">${connection.vhost}</span>`}
    ${connection.state !== 'running' && html`<span class="tag bad">${connection.state}</span>`}</th>
  <td class="text wide">${connection.peer_host}${connection.ssl && html`
    <span class="tag">TLS</span>`}</td>
  <td class="text">${connection.user}</td>
  <td>${number(connection.channels)}</td>
  <td>${number(connection.consumers)}</td>
  <td class="wide">${pace(connection.recv_oct_details?.rate)}</td>
  <td class="wide">${pace(connection.send_oct_details?.rate)}</td>
  <td>${duration((Date.now() - connection.connected_at) / 1000)}</td></tr>`;

/** @param {import('./main.js').ScreenProps} props */
export function Clients({query}) {
  const page = Number(query.get('page')) || 1;
  const name = query.get('name') ?? '';
  const order = {
    by: query.get('sort') ?? 'user_provided_name', reverse: query.get('reverse') === 'true',
  };
  const asked = new URLSearchParams({
    page: String(page), page_size: String(PAGE), name, sort: order.by,
    sort_reverse: String(order.reverse), columns: COLUMNS,
  });
  /** @type {Polled<Api.Page<Api.Connection>>} */
  const {value, refusal} =
    usePolled(signal => ask(`/connections?${asked}`, {signal}), [String(asked)]);
  const found = value && (name ? `${number(value.filtered_count)} of ` : '') +
    number(value.total_count);
  /**
   * @param {string} label
   * @param {string} by
   */
  const head = (label, by, kind = '') => html`<${Head} by=${by} order=${order} kind=${kind}
    onOrder=${(/** @type {string} */ column) => orderBy(order, column)}>${label}<//>`;
  return html`
    <${Trouble} refusal=${refusal}/>
    <section class="card">
      <header><h1>Clients</h1>
        <${Search} label="Find by name or address" value=${name}
          onChange=${(/** @type {string} */ text) => change({name: text, page: ''})}/>
        <span class="dim grow" role="status">${found}</span></header>
      <table><thead><tr>
        ${head('Client', 'user_provided_name')}
        ${head('Address', 'peer_host', 'text wide')}
        ${head('User', 'user', 'text')}
        ${head('Channels', 'channels')}
        ${head('Consumers', 'consumers')}
        ${head('Sends', 'recv_oct_details.rate', 'wide')}
        ${head('Gets', 'send_oct_details.rate', 'wide')}
        ${head('Here for', 'connected_at')}
      </tr></thead><tbody>${value?.items.map(one => html`
        <${Row} key=${one.name} connection=${one}/>`)}</tbody></table>
      ${value?.items.length === 0 && html`<p class="dim">
        ${name ? 'No connection has this name or address.' : 'There are no connections.'}</p>`}
      <${Pages} page=${page} pages=${value?.page_count}/>
    </section>`;
}

/** @param {{channels?: Api.Channel[]}} props */
const Channels = ({channels}) => html`<section class="card"><h2>Channels</h2>
  ${channels?.length === 0 ? html`<p class="dim">It has none open.</p>` : html`<table>
    <thead><tr><th scope="col">Channel</th><th scope="col">Consumers</th>
      <th scope="col">Unacked</th><th scope="col" class="wide">Prefetch</th>
      <th scope="col">Publishes</th><th scope="col">Gets</th>
      <th scope="col" class="wide">Unconfirmed</th></tr></thead>
    <tbody>${channels?.map(one => html`<tr key=${one.name}>
      <th scope="row">${one.number}
        ${one.confirm && html`<span class="tag">confirms</span>`}
        ${one.transactional && html`<span class="tag">transactions</span>`}</th>
      <td>${number(one.consumer_count)}</td>
      <td>${number(one.messages_unacknowledged)}</td>
      <td class="wide">${one.prefetch_count ? number(one.prefetch_count) : 'no limit'}</td>
      <td>${rate(one.message_stats?.publish_details?.rate)}</td>
      <td>${rate(one.message_stats?.deliver_get_details?.rate)}</td>
      <td class="wide">${number(one.messages_unconfirmed)}</td></tr>`)}</tbody></table>`}
  </section>`;

/**
 * What it consumes: of its first channels that have consumers.
 * @param {Api.Channel[]} channels
 * @param {AbortSignal} signal
 */
async function consumersOf(channels, signal) {
  const those = channels.filter(one => one.consumer_count > 0).slice(0, CONSUMING);
  const all = await Promise.all(those.map(({name}) =>
    ask(`/channels${path(name)}?columns=consumer_details`, {signal})));
  return all.flatMap(one => one.consumer_details);
}

/** @param {{consumers: Api.Consumer[]}} props */
const Consumes = ({consumers}) => html`<section class="card"><h2>Consumes</h2><table>
  <thead><tr><th scope="col">Queue</th><th scope="col">Unacked</th><th scope="col">For</th>
    <th scope="col" class="wide">Consumer tag</th></tr></thead>
  <tbody>${consumers.map(one => html`
    <tr key=${`${one.channel_details?.name} ${one.consumer_tag}`}>
      <th scope="row"><${QueueName} queue=${one.queue}/></th>
      <td>${one.ack_required ? number(one.messages_unacknowledged) : 'acks nothing'}</td>
      <td>${one.messages_unacknowledged > 0 && duration(one.unacknowledged_ms / 1000)}</td>
      <td class="wide clip" title=${one.consumer_tag}>${one.consumer_tag}</td></tr>`)}</tbody>
  </table></section>`;

/** @param {{at: string}} props */
function Close({at}) {
  /** @param {OnForm} event */
  const submit = async event => {
    event.preventDefault();
    const reason = String(new FormData(event.currentTarget).get('reason')).trim();
    // A header holds no other letters.
    const headers = reason ? {'x-reason': reason.replace(/[^ -~]/g, '?')} : undefined;
    const gone = await act(() =>
      ask(at, {method: 'DELETE', headers}).then(() => 'The connection is closed.'));
    if (gone) location.hash = '#/connections';
  };
  return html`<form class="row" onSubmit=${submit}>
    <label>Reason, for the client's log <input name="reason" size="32"/></label>
    <button class="danger">Close the connection</button></form>`;
}

/** @param {Api.Connection} connection */
const factsOf = connection => ({
  'User': connection.user,
  'Virtual host': connection.vhost,
  'State': connection.state,
  'Connected since': new Date(connection.connected_at).toLocaleString(),
  'Node': connection.node,
  'TLS': connection.ssl ? `${connection.ssl_protocol}, ${connection.ssl_cipher}` : '',
  'Heartbeat': connection.timeout ? duration(connection.timeout) : 'none',
  'Largest frame': bytes(connection.frame_max),
  'Received': bytes(connection.recv_oct),
  'Sent': bytes(connection.send_oct),
  'Library': connection.client_properties.product,
  'Its version': connection.client_properties.version,
  'Platform': connection.client_properties.platform,
});

/** @param {import('./main.js').ScreenProps} props */
export function Client({user, names: [name]}) {
  const at = `/connections${path(name)}`;
  /** @type {Polled<Api.Connection>} */
  const {value: connection, refusal} = usePolled(signal => ask(at, {signal}), [at]);
  const {value} = usePolled(async signal => {
    const channels = await ask(`${at}/channels`, {signal});
    return {channels, consumers: await consumersOf(channels, signal)};
  }, [at]);
  const mayClose = connection?.user === user.name || may(user, 'administrator');
  if (refusal?.status === 404)
    return html`<section class="card"><h1>${name}</h1><p>This connection has ended.</p>
      <a href="#/connections">All clients</a></section>`;
  return html`
    <${Trouble} refusal=${refusal}/>
    <header class="title"><p class="path"><a href="#/connections">Clients</a></p>
      <h1>${connection ? nameOf(connection) : name}</h1><span class="dim">${name}</span></header>
    <${Channels} channels=${value?.channels}/>
    ${value !== undefined && value.consumers.length > 0 &&
      html`<${Consumes} consumers=${value.consumers}/>`}
    ${connection && html`<section class="card"><h2>About</h2>
      <${Facts} facts=${factsOf(connection)}/></section>`}
    ${connection && html`<section class="card">${mayClose ? html`<${Close} at=${at}/>`
      : html`<p class="dim">Only administrators close the connections of others.</p>`}</section>`}`;
}
