// Queues as rows.

import {html} from './libraries.js';
import {path} from './address.js';
import {UNKNOWN, bytes, duration, number, rate} from './format.js';
import {Head, QueueName} from './parts.js';

/** @import {OnInput} from './events.js' */
/** @import * as Api from './rows.js' */

/** What the rows show, for the `columns` of the HTTP API. */
export const COLUMNS = [
  'name', 'vhost', 'type', 'state', 'paused', 'consumers', 'oldest_message_age',
  'node', 'members', 'online', 'messages', 'messages_ready', 'message_bytes',
  'messages_unacknowledged', 'messages_details.avg_rate', 'message_stats.publish_details.rate',
  'message_stats.ack_details.rate', 'message_stats.deliver_get_details.avg_rate',
].join();

/** As the columns above want them: the last minute. */
export const RECENT = 'lengths_age=60&lengths_incr=5&msg_rates_age=60&msg_rates_incr=5';

/**
 * When it will be empty, if it goes on as in the last minute.
 * @param {Api.Queue} queue
 */
function clearsIn(queue) {
  if (!queue.messages || queue.type === 'stream') return '';
  const change = queue.messages_details?.avg_rate ?? 0;
  if (change > 0.05) return 'grows';
  return change < -0.05 ? duration(queue.messages / -change) : 'not shrinking';
}

/**
 * A count of 0 is dimmed. A queue that is down has no counts.
 * @param {{value?: number, wide?: boolean}} props
 */
const Count = ({value, wide}) => html`
  <td class="${value === 0 ? 'dim' : ''} ${wide ? 'wide' : ''}">
    ${value === undefined ? UNKNOWN : number(value)}</td>`;

/** @param {Api.Queue} queue */
export const isReplicated = queue => (queue.members?.length ?? 0) > 1;

/**
 * Shows a queue's leader, and how many of its replicas are online.
 * @param {{queue: Api.Queue}} props
 */
function Replicas({queue}) {
  if (queue.state === 'down')
    return html`<td class="wide bad">none</td><td class="wide">${UNKNOWN}</td>`;
  const all = queue.members?.length ?? 1;
  const online = queue.online?.length ?? 1;
  return html`<td class="wide clip" title=${queue.node}>${queue.node}</td>
    <td class="wide ${online < all ? 'bad' : ''}" title=${queue.members?.join(', ')}>
      ${`${online} of ${all}`}</td>`;
}

/**
 * @param {{queue: Api.Queue, replicas: boolean, chosen?: boolean,
 *          onChoose?: (is: boolean) => void}} props
 */
function Row({queue, replicas, chosen, onChoose}) {
  const pace = clearsIn(queue);
  const {message_stats: stats, message_bytes: size} = queue;
  return html`<tr>
    ${onChoose && html`<td class="choose"><input type="checkbox" aria-label=${queue.name}
      checked=${chosen} onChange=${(/** @type {OnInput} */ event) =>
        onChoose(event.currentTarget.checked)}/></td>`}
    <th scope="row"><${QueueName} queue=${queue}/></th>
    <${Count} value=${queue.messages_ready}/>
    <${Count} value=${queue.messages_unacknowledged}/>
    <td class="wide">${size === undefined ? UNKNOWN : bytes(size)}</td>
    <td class="wide">${rate(stats?.publish_details?.rate)}</td>
    <td class="wide">${rate(stats?.ack_details?.rate)}</td>
    <td class="wide">${queue.oldest_message_age != null && duration(queue.oldest_message_age)}</td>
    <td class="wide ${/\d/.test(pace) ? '' : 'dim'}">${pace}</td>
    <${Count} value=${queue.consumers} wide=${true}/>
    ${replicas && html`<${Replicas} queue=${queue}/>`}</tr>`;
}

/** @param {Api.Queue} queue */
export const keyOf = queue => path(queue.vhost, queue.name);

/**
 * `rows`: room is kept for so many. With `onOrder` and `onChoose` the user may order and choose.
 * @param {{queues?: Api.Queue[], rows: number, order?: import('./parts.js').Order,
 *          onOrder?: (by: string) => void, chosen?: Map<string, Api.Queue>,
 *          onChoose?: (queue: Api.Queue, is: boolean) => void}} props
 */
export function QueueTable({queues, rows, order, onOrder, chosen, onChoose}) {
  /**
   * @param {string} label
   * @param {string} [by]
   */
  const head = (label, by, kind = '') => html`
    <${Head} by=${by} order=${order} onOrder=${onOrder} kind=${kind}>${label}<//>`;
  const replicas = queues?.some(isReplicated) ?? false;
  const height = 33 * (1 + Math.min(rows, queues?.length ?? rows));
  return html`<table style=${{minHeight: `${height}px`}}>
    <thead><tr>
      ${onChoose && html`<th class="choose"><span class="unseen">Chosen</span></th>`}
      ${head('Queue', 'name')}
      ${head('Ready', 'messages_ready')}
      ${head('Unacked', 'messages_unacknowledged')}
      ${head('Size', 'message_bytes', 'wide')}
      ${head('Published', 'message_stats.publish_details.rate', 'wide')}
      ${head('Acked', 'message_stats.ack_details.rate', 'wide')}
      ${head('Oldest', 'oldest_message_age', 'wide')}
      ${head('Clears in', undefined, 'wide')}
      ${head('Consumers', 'consumers', 'wide')}
      ${replicas && head('Leader', undefined, 'wide')}
      ${replicas && head('Replicas', undefined, 'wide')}
    </tr></thead>
    <tbody>${queues?.map(queue => html`<${Row} key=${keyOf(queue)} queue=${queue}
      replicas=${replicas} chosen=${chosen?.has(keyOf(queue))}
      onChoose=${onChoose && ((/** @type {boolean} */ is) =>
        onChoose(queue, is))}/>`)}</tbody></table>`;
}
