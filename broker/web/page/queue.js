// One queue: how it does, who consumes it, what is in it.

import {html, useRef} from './libraries.js';
import {Refusal, ask, may, usePolled} from './api.js';
import {change, link, only, path} from './address.js';
import {WHY_DOWN} from './attention.js';
import {Bindings} from './bindings.js';
import {Chart, samplesOf} from './chart.js';
import {EffectivePolicy} from './effective_policy.js';
import {bytes, counted, duration, placed} from './format.js';
import {extentOf} from './message_actions.js';
import {Messages} from './messages.js';
import {MqttClient, Retained, clientIdOf} from './mqtt.js';
import {Entries, Facts, Trouble, act, confirmed, lack} from './parts.js';
import {Publish} from './publish.js';
import {Consumers, Offsets} from './queue_consumers.js';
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

/** @param {Api.Queue} queue */
const factsOf = queue => ({
  'Type': queue.type,
  [isReplicated(queue) ? 'Leader' : 'Node']: queue.state === 'down' ? '' : queue.node,
  'Replicas': isReplicated(queue) ? queue.members?.map(node =>
    (queue.online?.includes(node) ? node : `${node} (down)`)).join(', ') : '',
  'Size of the bodies': queue.message_bytes === undefined ? '' : bytes(queue.message_bytes),
  'Delivery limit': queue.delivery_limit,
  'Waiting for a retry': queue.messages_delayed,
  'Dead letters that wait for their target': queue.messages_dlx || '',
  'Declared by': queue.declared_by,
  'Survives a restart': queue.durable ? 'yes' : 'no',
  'Deleted after its last consumer': queue.auto_delete ? 'yes' : '',
  'Exclusive to one connection': queue.exclusive ? 'yes' : '',
});

/** @param {{queue: Api.Queue}} props */
const About = ({queue}) => html`<section class="card"><h2>About</h2>
  <${Facts} facts=${factsOf(queue)}/><${Entries} title="Arguments" table=${queue.arguments}/>
  </section>`;

/**
 * An unavailable queue is 404 by name, so only the list tells it from one that does not exist.
 * @param {string} vhost
 * @param {string} name
 * @param {AbortSignal} signal
 * @returns {Promise<Api.Queue>}
 */
async function loadQueue(vhost, name, signal) {
  try {
    return await ask(`/queues${path(vhost, name)}?${RECENT}`, {signal});
  } catch (error) {
    if (!(error instanceof Refusal) || error.status !== 404) throw error;
    const search = new URLSearchParams({page: '1', use_regex: 'true', name: only(name)});
    /** @type {Api.Page<Api.Queue>} */
    const {items} = await ask(`/queues${path(vhost)}?${search}`, {signal});
    const listed = items.find(one => one.name === name);
    if (!listed) throw error;
    return listed;
  }
}

const Unavailable = () => html`<section class="card outage" role="status">
  <h2>This queue is unavailable: ${WHY_DOWN}.</h2>
  <p>The numbers of its messages and consumers are unknown until it is back.</p></section>`;

/** @param {Parameters<typeof Messages>[0] & {rights?: import('./parts.js').Rights}} props */
function MessageViews(props) {
  const view = props.query.get('messages');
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
    ${view && html`<${Messages} ...${props}/>`}</section>`;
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
  const isDown = queue?.state === 'down';
  const label = placed(name, queue?.vhost);
  const purge = async () => {
    // A queue that cannot be browsed, such as a damaged one, can still be purged.
    const asked = await extentOf(at).catch(() => undefined);
    const action = `Purge ${asked ? counted(asked.total, 'message') : 'all messages'}`;
    const text = 'Ready messages are deleted. Unacknowledged ones stay with their consumers.';
    if (!await confirmed({title: `Purge ${label}?`, text, action})) return;
    await act(async () => {
      // A purge is much faster than a drop, but it would also take what has arrived or returned.
      const now = asked && await extentOf(at);
      if (!asked || (now?.end === asked.end && now.total <= asked.total)) {
        await ask(`${at}/contents`, {method: 'DELETE'});
        return `${label} is purged.`;
      }
      const body = {count: asked.total, before: asked.end, drop: true};
      const {moved} = await ask(`${at}/move`, {method: 'POST', body});
      return `${label} is purged of ${counted(moved, 'message')}. The others stay.`;
    });
    refresh();
  };
  const remove = async () => {
    const messages = isDown ? 'An unknown number of messages' : counted(loaded.messages, 'message');
    const where = loaded.vhost === '/' ? '' : `It is in the virtual host ${loaded.vhost}. `;
    const text = `${where}${messages} and its bindings are lost, and so are any that still arrive.`;
    if (!await confirmed({title: `Delete ${name}?`, text, action: 'Delete'})) return;
    const gone = await act(() => ask(at, {method: 'DELETE'}).then(() => `${label} is deleted.`));
    if (gone) location.hash = '#/queues';
  };
  const noChange = lack(queue?.rights, 'configure');
  const noRead = lack(queue?.rights, 'read');
  return html`
    ${!queue?.paused && html`<button onClick=${onPause} disabled=${!queue || isDown || noChange}
      title=${noChange}>Pause deliveries</button>`}
    ${queue?.type !== 'stream' && html`<button onClick=${purge}
      disabled=${!queue?.messages_ready || noRead} title=${noRead}>Purge</button>`}
    <button class="danger" onClick=${remove} disabled=${!queue || noChange}
      title=${noChange}>Delete</button>`;
}

/** @param {import('./main.js').ScreenProps} props */
export function Queue({user, names: [vhost, name], query}) {
  const at = `/queues${path(vhost, name)}`;
  const seen = useRef(/** @type {Map<string, import('./chart.js').Samples>} */ (new Map())).current;
  /** @type {Polled<Api.Queue>} */
  const {value: queue, refusal, refresh} =
    usePolled(signal => loadQueue(vhost, name, signal), [at]);
  /** @type {Polled<Api.Overview>} */
  const {value: overview} =
    usePolled(signal => ask('/overview?columns=started_at', {signal}), [], 30);
  if (refusal?.status === 404)
    return html`<section class="card"><h1>${name}</h1>
      <p>There is no such queue in the virtual host ${vhost}.</p>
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
  const title = html`
    <${Trouble} refusal=${refusal}/>
    <header class="title"><p class="path"><a href="#/queues">Queues</a>
      ${vhost !== '/' && html` <a href=${link('queues', vhost)}>${vhost}</a>`}</p>
      <h1>${name}</h1>
      <${Actions} at=${at} name=${name} queue=${queue} refresh=${refresh}
        onPause=${() => pause(true)}/></header>`;
  const bindings = html`<${Bindings} vhost=${vhost} type="queue" name=${name} title="Bindings"
    why=${lack(queue?.rights, 'write')}
    empty="Only the default exchange leads here, by the queue's name."/>`;
  if (queue?.state === 'down')
    return html`${title}<${Unavailable}/>${bindings}<${About} queue=${queue}/>`;
  const showsMqtt = may(user, 'administrator');
  const clientId = clientIdOf(name);
  if (showsMqtt && name === 'amq.mqtt.retained')
    return html`${title}<${Retained} vhost=${vhost} query=${query}/>
      ${queue && html`<${About} queue=${queue}/>`}`;
  return html`${title}
    ${queue?.dead_letter_problem && html`<section class="card outage" role="status">
      <p><b>No queue gets the dead letters of this one</b>, because${' '}
        ${queue.dead_letter_problem}.</p></section>`}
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
    ${queue?.consumer_details && html`<${Consumers} consumers=${queue.consumer_details}/>`}
    ${showsMqtt && clientId && html`<${MqttClient} vhost=${vhost} id=${clientId}/>`}
    <${MessageViews} at=${at} vhost=${vhost} name=${name} query=${query} isStream=${isStream}
      total=${queue?.messages_ready ?? 0} rights=${queue?.rights} onMoved=${refresh}/>
    <${Publish} vhost=${vhost} queue=${name} onSent=${refresh}/>
    ${bindings}
    ${queue && html`<${EffectivePolicy} vhost=${vhost} policy=${queue.policy}
        operatorPolicy=${queue.operator_policy} definition=${queue.effective_policy_definition}/>
      <${About} queue=${queue}/>`}`;
}
