// One queue: how it does, who consumes it, what is in it.

import {html, useEffect, useRef, useState} from './libraries.js';
import {ask, usePolled} from './api.js';
import {change, link, path} from './address.js';
import {Chart, samplesOf} from './chart.js';
import {bytes, counted, duration, number} from './format.js';
import {Facts, Trouble, act, confirmed, lack} from './parts.js';
import {Publish} from './publish.js';
import {RECENT, isReplicated} from './queue_table.js';

/** @import {Polled} from './api.js' */
/** @import * as Api from './rows.js' */

// An hour: the broker remembers a minute of each queue, the page what it has seen.
const KEPT = 720;

/**
 * Puts what was seen before behind what the broker says.
 * @param {Map<string, import('./chart.js').Samples>} seen
 * @param {Api.Counters | undefined} from
 * @param {string} name
 * @param {import('./chart.js').Samples} [unmoved] what stands for counts that nothing has moved yet
 */
function remembered(seen, from, name, unmoved) {
  const samples = samplesOf(from, name) ?? unmoved;
  if (!samples?.length) return samples;
  const step = samples.length > 1 ? samples[0].timestamp - samples[1].timestamp : 0;
  const oldest = samples[samples.length - 1].timestamp;
  const before = (seen.get(name) ?? []).filter(one => one.timestamp < oldest - step / 2);
  const all = [...samples, ...before].slice(0, KEPT);
  seen.set(name, all);
  return all;
}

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
const Consumers = ({consumers}) => html`<section class="card"><h2>Consumers</h2>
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
function Offsets({at, queue, refresh}) {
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
    'Size of the bodies': bytes(queue.message_bytes ?? 0),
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

/** @param {{bindings?: Api.Binding[]}} props */
function Bindings({bindings}) {
  const own = bindings?.filter(one => one.source !== '');
  if (!own?.length)
    return html`<section class="card"><h2>Bindings</h2>
      <p class="dim">Only the default exchange leads here, by the queue's name.</p></section>`;
  return html`<section class="card"><h2>Bindings</h2><table>
    <thead><tr><th scope="col">From exchange</th><th scope="col" class="text">Routing key</th>
      <th scope="col" class="text wide">Arguments</th></tr></thead>
    <tbody>${own.map(one => html`<tr key=${`${one.source} ${one.properties_key}`}>
      <th scope="row"><a href=${link('exchanges', one.vhost, one.source)}>${one.source}</a></th>
      <td class="text"><code>${one.routing_key}</code></td>
      <td class="text wide">${Object.keys(one.arguments).length > 0 && html`
        <code>${JSON.stringify(one.arguments)}</code>`}</td></tr>`)}</tbody></table></section>`;
}

/** @param {Api.Queue} queue */
const factsOf = queue => ({
  'Type': queue.type,
  [isReplicated(queue) ? 'Leader' : 'Node']: queue.node,
  'Replicas': isReplicated(queue) ? queue.members?.map(node =>
    (queue.online?.includes(node) ? node : `${node} (down)`)).join(', ') : '',
  'Policy': queue.policy,
  'Operator policy': queue.operator_policy,
  'Delivery limit': queue.delivery_limit,
  'Waiting for a retry': queue.messages_delayed,
  'Declared by': queue.declared_by,
  'Survives a restart': queue.durable ? 'yes' : 'no',
  'Deleted after its last consumer': queue.auto_delete ? 'yes' : '',
  'Exclusive to one connection': queue.exclusive ? 'yes' : '',
  ...queue.arguments,
});

/**
 * Looking at messages needs more of the page, which is loaded when it is first opened.
 * @param {Parameters<typeof import('./messages.js').Messages>[0] &
 *         {rights?: import('./parts.js').Rights}} props
 */
function Messages(props) {
  const [tools, setTools] = useState(/** @type {typeof import('./messages.js') | null} */ (null));
  const [failed, setFailed] = useState(false);
  const view = props.query.get('messages');
  useEffect(() => {
    if (view && !tools) import('./messages.js').then(setTools, () => setFailed(true));
  }, [view]);
  const why = lack(props.rights, 'read');
  /**
   * @param {string} name
   * @param {string} label
   */
  const choice = (name, label) => html`<button aria-pressed=${view === name} disabled=${why}
    title=${why} onClick=${() => change({messages: view === name ? '' : name})}>${label}</button>`;
  return html`<section class="card"><header><h2>Messages</h2>
      <div class="choice" role="group" aria-label="Look at messages">
        ${choice('browse', 'Browse')}${choice('tail', 'Live tail')}</div></header>
    ${!view && html`<p class="dim">
      ${why ?? 'Browsing leaves the messages in the queue.'}</p>`}
    ${failed && html`<p class="trouble" role="alert">This part of the page cannot be loaded.
      Reload the page.</p>`}
    ${view && tools && html`<${tools.Messages} ...${props}/>`}</section>`;
}

/** @param {{why?: string, onResume: () => void}} props */
const Paused = ({why, onResume}) => html`<section class="card paused" role="status">
  <p><b>Deliveries are paused.</b> Consumers get nothing from this queue, and messages wait in it,
    until deliveries are resumed.</p>
  <button class="main" disabled=${why} title=${why} onClick=${onResume}>Resume deliveries</button>
  </section>`;

/**
 * @param {{at: string, name: string, queue?: Api.Queue, refresh: () => void,
 *          onPause: () => void}} props
 */
function Actions({at, name, queue, refresh, onPause}) {
  // The buttons are disabled until the queue is loaded.
  const loaded = /** @type {Api.Queue} */ (queue);
  const purge = async () => {
    const action = `Purge ${counted(loaded.messages_ready, 'message')}`;
    const text = 'Ready messages are deleted. Unacknowledged ones stay with their consumers.';
    if (!await confirmed({title: `Purge ${name}?`, text, action})) return;
    await act(() => ask(`${at}/contents`, {method: 'DELETE'}).then(() => `${name} is purged.`));
    refresh();
  };
  const remove = async () => {
    const text = `${counted(loaded.messages, 'message')} and its bindings are lost.`;
    if (!await confirmed({title: `Delete ${name}?`, text, action: 'Delete'})) return;
    const gone = await act(() => ask(at, {method: 'DELETE'}).then(() => `${name} is deleted.`));
    if (gone) location.hash = '#/queues';
  };
  const noChange = lack(queue?.rights, 'configure');
  const noRead = lack(queue?.rights, 'read');
  return html`
    ${!queue?.paused && html`<button onClick=${onPause} disabled=${!queue || noChange}
      title=${noChange}>Pause deliveries</button>`}
    ${queue?.type !== 'stream' && html`<button onClick=${purge}
      disabled=${!queue?.messages_ready || noRead} title=${noRead}>Purge</button>`}
    <button class="danger" onClick=${remove} disabled=${!queue || noChange}
      title=${noChange}>Delete</button>`;
}

/** @param {import('./main.js').ScreenProps} props */
export function Queue({names: [vhost, name], query}) {
  const at = `/queues${path(vhost, name)}`;
  const seen = useRef(/** @type {Map<string, import('./chart.js').Samples>} */ (new Map())).current;
  /** @type {Polled<Api.Queue>} */
  const {value: queue, refusal, refresh} =
    usePolled(signal => ask(`${at}?${RECENT}`, {signal}), [at]);
  /** @type {Polled<Api.Binding[]>} */
  const {value: bindings} = usePolled(signal => ask(`${at}/bindings`, {signal}), [at], 30);
  /** @type {Polled<Api.Overview>} */
  const {value: overview} =
    usePolled(signal => ask('/overview?columns=started_at', {signal}), [], 30);
  if (refusal?.status === 404)
    return html`<section class="card"><h1>${name}</h1>
      <p>There is no such queue in the virtual host ${vhost}, or it is unavailable:
        its node is down, or its replicas have no leader.</p>
      <a href="#/queues">All queues</a></section>`;
  /** @param {boolean} is */
  const pause = async is => {
    await act(async () => {
      await ask(`${at}/pause`, {method: is ? 'PUT' : 'DELETE'});
      return is ? 'Consumers get nothing until you resume.' : 'Consumers get messages again.';
    });
    refresh();
  };
  const unmoved =
    samplesOf(queue, 'messages_ready')?.map(({timestamp}) => ({timestamp, sample: 0}));
  /**
   * @param {string} label
   * @param {string} colour
   * @param {Api.Counters | undefined} from
   * @param {string} key
   */
  const line = (label, colour, from, key) =>
    ({label, colour, samples: remembered(seen, from, key, unmoved)});
  const stats = queue?.message_stats;
  const since = overview?.started_at;
  const isStream = queue?.type === 'stream';
  const kept = line(isStream ? 'kept' : 'ready', 'amber', queue, 'messages_ready');
  return html`
    <${Trouble} refusal=${refusal}/>
    <header class="title"><p class="path"><a href="#/queues">Queues</a>
      ${vhost !== '/' && html` <a href=${link('queues', vhost)}>${vhost}</a>`}</p>
      <h1>${name}</h1>
      <${Actions} at=${at} name=${name} queue=${queue} refresh=${refresh}
        onPause=${() => pause(true)}/></header>
    ${queue?.paused && html`<${Paused} why=${lack(queue.rights, 'configure')}
      onResume=${() => pause(false)}/>`}
    <div class="pair">
      <${Chart} key=${isStream ? 'stream' : 'queue'} title="Messages"
        since=${since} lines=${isStream ? [kept] : [
        kept,
        line('unacked', 'blue', queue, 'messages_unacknowledged'),
      ]}>${queue?.oldest_message_age != null && html`<span class="dim">
        the oldest ${isStream ? 'has the age of' : 'has waited'}
        ${' '}${duration(queue.oldest_message_age)}</span>`}<//>
      <${Chart} title="Messages per second" perSecond=${true} since=${since} lines=${[
        line('published', 'green', stats, 'publish'),
        line('delivered', 'blue', stats, 'deliver_get'),
        line('acked', 'violet', stats, 'ack'),
      ]}/>
    </div>
    ${queue && isStream && html`<${Offsets} at=${at} queue=${queue} refresh=${refresh}/>`}
    ${queue && html`<${Consumers} consumers=${queue.consumer_details}/>`}
    <${Messages} at=${at} vhost=${vhost} name=${name} query=${query} isStream=${isStream}
      total=${queue?.messages_ready ?? 0} rights=${queue?.rights} onMoved=${refresh}/>
    <${Publish} vhost=${vhost} queue=${name} onSent=${refresh}/>
    <${Bindings} bindings=${bindings}/>
    ${queue && html`<section class="card"><h2>About</h2>
      <${Facts} facts=${factsOf(queue)}/></section>`}`;
}
