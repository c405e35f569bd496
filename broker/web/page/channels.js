// The channels of all connections, and one channel with its consumers.

import {html} from './libraries.js';
import {ask, usePolled} from './api.js';
import {link, path} from './address.js';
import {duration, number, rate} from './format.js';
import {useList, useVhostInQuery} from './lists.js';
import {Facts, Head, QueueName, Trouble, VhostTag} from './parts.js';

/** @import {Polled} from './api.js' */
/** @import * as Api from './rows.js' */

const PUBLISHES = 'message_stats.publish_details.rate';
const GETS = 'message_stats.deliver_get_details.rate';
const COLUMNS = [
  'name', 'vhost', 'user', 'confirm', 'transactional', 'consumer_count', 'prefetch_count',
  'messages_unacknowledged', 'messages_unconfirmed', PUBLISHES, GETS,
].join();

/** @typedef {(label: string, by: string, kind?: string) => unknown} MakeHead */

/** @type {MakeHead} */
const plainHead = (label, _by, kind) => html`<${Head} kind=${kind}>${label}<//>`;

/** @param {{channels?: Api.Channel[], head?: MakeHead}} props */
export const ChannelTable = ({channels, head = plainHead}) => html`<table>
  <thead><tr>${head('Channel', 'name')}${head('User', 'user', 'text wide')}
    ${head('Consumers', 'consumer_count')}${head('Unacked', 'messages_unacknowledged')}
    ${head('Prefetch', 'prefetch_count', 'wide')}
    ${head('Publishes', PUBLISHES)}${head('Gets', GETS)}
    ${head('Unconfirmed', 'messages_unconfirmed', 'wide')}</tr></thead>
  <tbody>${channels?.map(one => html`<tr key=${one.name}>
    <th scope="row"><a href=${link('channels', one.name)}>${one.name}</a>
      <${VhostTag} vhost=${one.vhost}/>
      ${one.confirm && html`<span class="tag">confirms</span>`}
      ${one.transactional && html`<span class="tag">transactions</span>`}</th>
    <td class="text loose wide">${one.user}</td>
    <td>${number(one.consumer_count)}</td>
    <td>${number(one.messages_unacknowledged)}</td>
    <td class="wide">${one.prefetch_count ? number(one.prefetch_count) : 'no limit'}</td>
    <td>${rate(one.message_stats?.publish_details?.rate)}</td>
    <td>${rate(one.message_stats?.deliver_get_details?.rate)}</td>
    <td class="wide">${number(one.messages_unconfirmed)}</td></tr>`)}</tbody></table>`;

/** @param {{consumers?: Api.Consumer[]}} props */
export const Consumes = ({consumers = []}) => consumers.length > 0 && html`
  <section class="card"><h2>Consumes</h2><table>
    <thead><tr><th scope="col">Queue</th><th scope="col">Unacked</th><th scope="col">For</th>
      <th scope="col" class="wide">Consumer tag</th></tr></thead>
    <tbody>${consumers.map(one => html`
      <tr key=${`${one.channel_details?.name} ${one.consumer_tag}`}>
        <th scope="row"><${QueueName} queue=${one.queue}/></th>
        <td>${one.ack_required ? number(one.messages_unacknowledged) : 'acks nothing'}</td>
        <td>${one.messages_unacknowledged > 0 && duration(one.unacknowledged_ms / 1000)}</td>
        <td class="wide clip" title=${one.consumer_tag}>${one.consumer_tag}</td></tr>`)}</tbody>
    </table></section>`;

/** @param {import('./main.js').ScreenProps} props */
export function Channels({query}) {
  const {at, choice} = useVhostInQuery('channels', query);
  const {rows, refusal, isFiltered, search, head, pages} = useList(at, query, {columns: COLUMNS});
  return html`
    <${Trouble} refusal=${refusal}/>
    <section class="card"><header><h1>Channels</h1>${choice}${search('Find by address')}</header>
      <${ChannelTable} channels=${rows} head=${head}/>
      ${rows?.length === 0 && html`<p class="dim">
        ${isFiltered ? 'No channel has this address.' : 'There are no channels.'}</p>`}
      ${pages}</section>`;
}

/** @param {Api.Channel} channel */
const factsOf = channel => ({
  'User': channel.user,
  'Virtual host': channel.vhost,
  'Node': channel.node,
  'State': channel.state,
  'Mode': channel.confirm ? 'confirms' : channel.transactional ? 'transactions' : '',
  'Prefetch': channel.prefetch_count ? number(channel.prefetch_count) : 'no limit',
  'Unacked': number(channel.messages_unacknowledged),
  'Unconfirmed': number(channel.messages_unconfirmed),
  'Publishes': rate(channel.message_stats?.publish_details?.rate),
  'Gets': rate(channel.message_stats?.deliver_get_details?.rate),
});

/** @param {import('./main.js').ScreenProps} props */
export function Channel({names: [name]}) {
  /** @type {Polled<Api.Channel>} */
  const {value: channel, refusal} =
    usePolled(signal => ask(`/channels${path(name)}`, {signal}), [name]);
  if (refusal?.status === 404)
    return html`<section class="card"><h1>${name}</h1>
      <p>This channel is closed, or its node is unreachable.</p>
      <a href="#/channels">All channels</a></section>`;
  return html`
    <${Trouble} refusal=${refusal}/>
    <header class="title"><p class="path"><a href="#/channels">Channels</a></p><h1>${name}</h1>
      ${channel && html`<a href=${link('connections', channel.connection_details.name)}>
        Its connection</a>`}</header>
    <${Consumes} consumers=${channel?.consumer_details}/>
    ${channel && html`<section class="card"><h2>About</h2>
      <${Facts} facts=${factsOf(channel)}/></section>`}`;
}
