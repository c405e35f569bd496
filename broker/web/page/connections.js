// Connections: whose they are, what they do, and how to end one.

import {html} from './libraries.js';
import {ask, may, usePolled} from './api.js';
import {link, path} from './address.js';
import {ChannelTable, Consumes} from './channels.js';
import {bytes, duration, number} from './format.js';
import {useList, useVhostInQuery} from './lists.js';
import {MqttClient} from './mqtt.js';
import {Facts, Trouble, VhostTag, act} from './parts.js';

/** @import {Polled} from './api.js' */
/** @import {OnForm} from './events.js' */
/** @import * as Api from './rows.js' */

// Channels that are asked what they consume.
const CONSUMING = 20;
const COLUMNS = [
  'name', 'user_provided_name', 'client_properties.product', 'client_properties.version', 'user',
  'vhost', 'state', 'channels', 'consumers', 'peer_host', 'connected_at', 'ssl', 'protocol',
  'client_properties.client_id', 'recv_oct_details.rate', 'send_oct_details.rate',
].join();

/**
 * The name that the client gave itself, else what it runs on.
 * @param {Api.Connection} connection
 */
function nameOf({user_provided_name: own, client_properties: properties = {}, name}) {
  const {client_id: id, product, version} = properties;
  return own || id || (product ? `${product} ${version ?? ''}` : name);
}

/** @param {number | undefined} octets a second */
const pace = octets => (octets && octets >= 1 ? `${bytes(octets)}/s` : '');

/** @param {{connection: Api.Connection}} props */
const Row = ({connection}) => html`<tr>
  <th scope="row"><a href=${link('connections', connection.name)}>${nameOf(connection)}</a>
    <${VhostTag} vhost=${connection.vhost}/>
    ${connection.protocol !== 'AMQP 0-9-1' && html`<span class="tag">${connection.protocol}</span>`}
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
export function Connections({query}) {
  const {at, choice} = useVhostInQuery('connections', query);
  const {rows, refusal, isFiltered, search, head, pages} =
    useList(at, query, {columns: COLUMNS, sort: 'user_provided_name'});
  return html`
    <${Trouble} refusal=${refusal}/>
    <section class="card">
      <header><h1>Connections</h1>${choice}${search('Find by name or address')}</header>
      <table><thead><tr>
        ${head('Client', 'user_provided_name')}
        ${head('Address', 'peer_host', 'text wide')}
        ${head('User', 'user', 'text')}
        ${head('Channels', 'channels')}
        ${head('Consumers', 'consumers')}
        ${head('Sends', 'recv_oct_details.rate', 'wide')}
        ${head('Gets', 'send_oct_details.rate', 'wide')}
        ${head('Here for', 'connected_at')}
      </tr></thead><tbody>${rows?.map(one => html`
        <${Row} key=${one.name} connection=${one}/>`)}</tbody></table>
      ${rows?.length === 0 && html`<p class="dim">
        ${isFiltered ? 'No connection has this name or address.' : 'There are no connections.'}
        </p>`}
      ${pages}
    </section>`;
}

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

/** @param {{at: string}} props */
function Close({at}) {
  /** @param {OnForm} event */
  const submit = async event => {
    event.preventDefault();
    const reason = String(new FormData(event.currentTarget).get('reason')).trim();
    const headers = {'x-reason': reason};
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
  'Protocol': connection.protocol,
  'Connected since': new Date(connection.connected_at).toLocaleString(),
  'Node': connection.node,
  'TLS': connection.ssl ? `${connection.ssl_protocol}, ${connection.ssl_cipher}` : '',
  'Heartbeat': connection.timeout ? duration(connection.timeout) : 'none',
  'Largest frame': connection.frame_max ? bytes(connection.frame_max) : '',
  'Received': bytes(connection.recv_oct),
  'Sent': bytes(connection.send_oct),
  'Library': connection.client_properties.product,
  'Its version': connection.client_properties.version,
  'Platform': connection.client_properties.platform,
});

/** @param {import('./main.js').ScreenProps} props */
export function Connection({user, names: [name]}) {
  const at = `/connections${path(name)}`;
  /** @type {Polled<Api.Connection>} */
  const {value: connection, refusal} = usePolled(signal => ask(at, {signal}), [at]);
  const {value} = usePolled(async signal => {
    const channels = await ask(`${at}/channels`, {signal});
    return {channels, consumers: await consumersOf(channels, signal)};
  }, [at]);
  const mayClose = connection?.user === user.name || may(user, 'administrator');
  if (refusal?.status === 404)
    return html`<section class="card"><h1>${name}</h1>
      <p>This connection has ended, or its node is unreachable.</p>
      <a href="#/connections">All connections</a></section>`;
  return html`
    <${Trouble} refusal=${refusal}/>
    <header class="title"><p class="path"><a href="#/connections">Connections</a></p>
      <h1>${connection ? nameOf(connection) : name}</h1><span class="dim">${name}</span></header>
    <section class="card"><h2>Channels</h2>
      ${value?.channels.length === 0 ? html`<p class="dim">It has none open.</p>`
        : html`<${ChannelTable} channels=${value?.channels}/>`}</section>
    ${connection?.protocol.includes('MQTT') && may(user, 'administrator') && html`
      <${MqttClient} vhost=${connection.vhost} id=${connection.client_properties.client_id}/>`}
    <${Consumes} consumers=${value?.consumers}/>
    ${connection && html`<section class="card"><h2>About</h2>
      <${Facts} facts=${factsOf(connection)}/></section>`}
    ${connection && html`<section class="card">${mayClose ? html`<${Close} at=${at}/>`
      : html`<p class="dim">Only administrators close the connections of others.</p>`}</section>`}`;
}
