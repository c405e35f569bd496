// A queue's consumers, and the offsets that a stream remembers for them.

import {html} from './libraries.js';
import {ask} from './api.js';
import {link, path} from './address.js';
import {duration, number} from './format.js';
import {Facts, act, confirmed, lack} from './parts.js';

/** @import * as Api from './rows.js' */

/** @param {{consumer: Api.Consumer}} props */
function Consumer({consumer}) {
  const channel = consumer.channel_details;
  return html`<tr>
    <th scope="row"><a href=${link('connections', channel.connection_name)}>
        ${channel.user_provided_name ?? channel.connection_name}</a>
      ${consumer.activity_status === 'waiting' && html`<span class="tag">next in line</span>`}</th>
    ${consumer.offset_lag !== undefined && html`<td>${number(consumer.offset ?? 0)}</td>
      <td>${number(consumer.offset_lag)}</td>`}
    <td>${consumer.ack_required ? number(consumer.messages_unacknowledged) : 'acks nothing'}</td>
    <td>${consumer.messages_unacknowledged > 0 && duration(consumer.unacknowledged_ms / 1000)}</td>
    <td class="wide">${consumer.prefetch_count ? number(consumer.prefetch_count) : 'no limit'}</td>
    <td class="wide">${channel.user}</td>
    <td class="wide clip" title=${consumer.consumer_tag}>${consumer.consumer_tag}</td></tr>`;
}

/** @param {{consumers: Api.Consumer[]}} props */
export const Consumers = ({consumers}) => html`<section class="card"><h2>Consumers</h2>
  ${consumers.length === 0 ? html`<p class="dim">This queue has no consumers.</p>` : html`<table>
    <thead><tr><th scope="col">Client</th>
      ${consumers[0].offset_lag !== undefined && html`<th scope="col">Next offset</th>
        <th scope="col">Lag</th>`}
      <th scope="col">Unacked</th><th scope="col">For</th>
      <th scope="col" class="wide">Prefetch</th><th scope="col" class="wide">User</th>
      <th scope="col" class="wide">Consumer tag</th></tr></thead>
    <tbody>${consumers.map(one => html`
      <${Consumer} key=${`${one.channel_details.name} ${one.consumer_tag}`} consumer=${one}/>`)}
    </tbody></table>`}</section>`;

/**
 * Shows a stream's range of offsets, and those that it remembers for consumers.
 * @param {{at: string, queue: Api.Queue, refresh: () => void}} props
 */
export function Offsets({at, queue, refresh}) {
  const {first_offset: first = 0, next_offset: next = 0, stored_offsets: stored = []} = queue;
  const why = lack(queue.rights, 'read');
  /** @param {string} name */
  const forget = async name => {
    const text = 'The next consumer of this name starts at the offset that it asks for.';
    if (!await confirmed({title: `Forget the offset of ${name}?`, text, action: 'Forget'})) return;
    await act(() => ask(`${at}/offsets${path(name)}`, {method: 'DELETE'})
      .then(() => `The offset of ${name} is forgotten.`));
    refresh();
  };
  const facts = {
    'First offset': next > first ? number(first) : 'none: the stream is empty',
    'Last offset': next > first ? number(next - 1) : '',
    'Next offset': number(next),
  };
  return html`<section class="card"><h2>Offsets</h2><${Facts} facts=${facts}/>
    ${stored.length > 0 && html`<table>
      <thead><tr><th scope="col">Remembered for</th><th scope="col">Next offset</th>
        <th scope="col">Lag</th><th scope="col"><span class="unseen">Action</span></th></tr></thead>
      <tbody>${stored.map(one => html`<tr key=${one.name}><th scope="row">${one.name}</th>
        <td>${number(one.offset)}</td><td>${number(one.offset_lag)}</td>
        <td><button class="quiet" disabled=${why} title=${why}
          onClick=${() => forget(one.name)}>Forget …</button></td></tr>`)}</tbody></table>`}
    </section>`;
}
