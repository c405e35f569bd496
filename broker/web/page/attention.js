// What needs somebody's attention, as sentences.

import {path} from './address.js';
import {bytes, counted, duration, number, placed, rate} from './format.js';

/** @import * as Api from './rows.js' */

/**
 * `text` stands right behind `subject`; `href`: where it can be mended.
 * @typedef {{key: string, bad: boolean, subject: string, text: string, href: string}} Sentence
 */

// A consumer that works may have this much before it. More, and it does not keep up.
const BEHIND_SECONDS = 60;
// A consumer may hold a message for this long while others wait, in the queue or in its buffer.
const HOLDS_SECONDS = 60;
// A queue is listed for so long after its delivery limit has dropped a message.
const DROPPED_MS = 24 * 3600 * 1000;
// MQTT's stores have no consumer.
const KEPT_FOR_MQTT = /^amq\.mqtt\./;
const OF_SESSION = /^mqtt-subscription-.*qos[01]$/;
const OF_LINK = /^(federation: |amq\.gen-)/;
// The queue of a sleeping device has no consumer for this long before it looks abandoned.
const SLEEPS_SECONDS = 3600;

/** @type {Sentence} */
const OPEN_GUEST = {
  key: 'guest',
  bad: false,
  subject: 'guest',
  text: ' can log in from any machine with the password guest. Change it, or delete the user.',
  href: '#/users',
};

export const WHY_DOWN = 'its node is down, or its replicas have no leader';

/**
 * @param {Api.ClusterNode} node
 * @returns {Sentence[]}
 */
function ofNode(node) {
  /** @type {[string, boolean, string][]} */
  const all = [
    ['away', !node.running,
      'is down. Queues that only this node has are unavailable until it is back.'],
    ['memory', node.mem_alarm, 'blocks publishers: it is short of memory and uses ' +
      `${bytes(node.mem_used)} of ${bytes(node.mem_limit)}.`],
    ['disk', node.disk_free_alarm, 'blocks publishers: it is short of disk and has ' +
      `${bytes(node.disk_free)} left, less than ${bytes(node.disk_free_limit)}.`],
  ];
  const common = {bad: true, subject: node.name, href: '#/nodes'};
  for (const problem of [...node.storage_problems ?? [], ...node.login_problems ?? []]) {
    all.push([problem, true, `reports that ${problem}.`]);
  }
  return all.filter(([, is]) => is).map(([kind, , text]) =>
    ({...common, key: `${kind} ${node.name}`, text: ` ${text}`}));
}

/**
 * Describes replicated queues that lack replicas or a leader.
 * @param {Api.ReplicaGroup} group
 * @param {Api.ClusterNode[]} nodes This is empty for a user who may not list them.
 * @returns {Sentence[]}
 */
function ofReplicas({queues, has_leader: hasLeader, online: reported, replicas}, nodes) {
  // The broker still counts a hung node's replicas for a while after it lists the node as down.
  const online = Math.min(reported, nodes.filter(one => one.running).length || reported);
  if (hasLeader && online === replicas) return [];
  const has = ` ${queues === 1 ? 'has' : 'have'} ${online} of ${counted(replicas, 'replica')}`;
  const are = queues === 1 ? 'is' : 'are';
  return [{
    key: `replicas ${hasLeader} ${online} ${replicas}`,
    bad: !hasLeader,
    subject: counted(queues, 'queue'),
    text: hasLeader ? `${has} and ${are} available.` : `${has} and no leader.`,
    href: '#/queues',
  }];
}

/**
 * A consumer that has had messages for a while, acks none, and lets others wait.
 * @param {Api.Consumer} consumer
 * @param {number | undefined} waiting in its queue
 * @returns {Sentence[]}
 */
function ofConsumer(consumer, waiting) {
  const seconds = consumer.unacknowledged_ms / 1000;
  if (!(seconds >= HOLDS_SECONDS) || (!waiting && consumer.messages_unacknowledged < 2)) return [];
  const {name, vhost} = consumer.queue;
  const channel = consumer.channel_details;
  const client = channel.user_provided_name ?? channel.connection_name;
  const held = counted(consumer.messages_unacknowledged, 'message');
  return [{
    key: `holds ${path(vhost, name, channel.name, consumer.consumer_tag)}`,
    bad: Boolean(waiting),
    subject: placed(name, vhost),
    text: `: ${client} has held ${held} for ${duration(seconds)} without an ack. ` +
      (waiting ? `${number(waiting)} wait behind.` : 'No other consumer can get them.'),
    href: '#' + path('queues', vhost, name),
  }];
}

/**
 * @param {Api.Queue} queue
 * @returns {(kind: string, bad: boolean, text: string) => Sentence[]}
 */
const about = ({name, vhost}) => (kind, bad, text) => {
  const href = '#' + path('queues', vhost, name);
  return [{key: `${kind} ${href}`, bad, subject: placed(name, vhost), text, href}];
};

/**
 * @param {Api.Queue} queue
 * @returns {Sentence[]}
 */
function ofQueue(queue) {
  const say = about(queue);
  const waiting = queue.messages_ready;
  if (queue.state === 'down') return say('down', true, ` is unavailable: ${WHY_DOWN}.`);
  const wait = waiting === 1 ? '1 message waits' : `${number(waiting)} messages wait`;
  if (queue.paused) return say('paused', false, `: its deliveries are paused. ${wait}.`);
  // A stream keeps the messages that its consumers have read.
  if (!waiting || queue.type === 'stream') return [];
  if (!queue.consumers) {
    if (KEPT_FOR_MQTT.test(queue.name)) return [];
    const kept = 'The queue keeps its messages until you delete it.';
    if (OF_SESSION.test(queue.name)) {
      if ((queue.oldest_message_age ?? Infinity) < SLEEPS_SECONDS) return [];
      return say('alone', false, `: ${wait} for an MQTT client that stays away. ${kept}`);
    }
    if (queue.arguments?.['x-internal-purpose'] && OF_LINK.test(queue.name)) {
      return say('alone', false, `: ${wait} for a link that does not read them. ${kept}`);
    }
    return say('alone', false, `: ${wait} and there is no consumer.`);
  }
  const growth = queue.messages_details?.avg_rate ?? 0;
  const taken = queue.message_stats?.deliver_get_details?.avg_rate ?? 0;
  if (growth < 0.1 || waiting < BEHIND_SECONDS * Math.max(taken, 1)) return [];
  const who = queue.consumers === 1 ? 'its consumer does' : `its ${queue.consumers} consumers do`;
  return say('grows', false,
    ` grows by ${rate(growth)}: ${who} not keep up. ${number(waiting)} messages wait.`);
}

/**
 * Describes a queue whose delivery limit has lately dropped messages without a dead letter.
 * @param {Api.Queue} queue
 * @returns {Sentence[]}
 */
function ofDropping(queue) {
  const {dropped_by_delivery_limit: count, dropped_by_delivery_limit_at: at = 0} = queue;
  if (!count || Date.now() - at > DROPPED_MS) return [];
  const text = ` has dropped ${counted(count, 'message')} at its delivery limit, because no ` +
    'dead-letter queue takes them.';
  return about(queue)('dropped', true, text);
}

/** @param {Api.Queue} queue */
const ofDeadLetters = queue => (queue.dead_letter_problem ? about(queue)(
  'dead letters', true, `: ${queue.dead_letter_problem}, so no queue gets its dead letters.`) : []);

/**
 * Describes a shovel or federation link that moves no messages.
 * @param {import('./link_rows.js').Link} link
 * @returns {Sentence[]}
 */
function ofLink({key, kind, name, vhost, state, broken, error, href}) {
  if (!broken && state !== 'stopped') return [];
  const text = broken ? `fails: ${error}` : 'is stopped until an operator starts it.';
  return [{key, bad: broken, subject: placed(name, vhost), text: `: this ${kind} ${text}`, href}];
}

/**
 * One sentence stands for all unavailable queues. A single one is named if possible.
 * @param {number} count
 * @param {Api.Queue[]} named
 * @returns {Sentence[]}
 */
function ofUnavailable(count, named) {
  if (count <= 1 && named.length >= count) return named.flatMap(ofQueue);
  const text = count === 1 ? ' is unavailable, so the number of its messages is unknown.'
    : ' are unavailable, so the number of their messages is unknown.';
  const subject = counted(count, 'queue');
  return [{key: 'unavailable', bad: true, subject, text, href: '#/queues?sort=state'}];
}

/**
 * The worst first. `queues`: the fullest ones; `consumers`: those that have held messages longest.
 * @param {{nodes: Api.ClusterNode[], queues: Api.Queue[], consumers: Api.Consumer[],
 *          replicas?: Api.ReplicaGroup[], links?: import('./link_rows.js').Link[],
 *          unavailable?: number, dropping?: Api.Queue[], misrouted?: Api.Queue[],
 *          guestIsOpen?: boolean}} facts
 * @returns {Sentence[]}
 */
export function sentencesOf(facts) {
  const {nodes, queues, consumers, replicas = [], links = [], unavailable = 0} = facts;
  const down = queues.filter(one => one.state === 'down');
  const ready = new Map(queues.map(one => [path(one.vhost, one.name), one.messages_ready]));
  const all = [
    ...nodes.flatMap(ofNode),
    ...replicas.flatMap(one => ofReplicas(one, nodes)),
    ...ofUnavailable(Math.max(unavailable, down.length), down),
    ...links.flatMap(ofLink),
    ...(facts.dropping ?? []).flatMap(ofDropping),
    ...(facts.misrouted ?? []).flatMap(ofDeadLetters),
    ...facts.guestIsOpen ? [OPEN_GUEST] : [],
    ...consumers.flatMap(one =>
      ofConsumer(one, one.offset_lag ?? ready.get(path(one.queue.vhost, one.queue.name)))),
    ...queues.filter(one => one.state !== 'down').flatMap(ofQueue),
  ];
  return [...all.filter(one => one.bad), ...all.filter(one => !one.bad)];
}
