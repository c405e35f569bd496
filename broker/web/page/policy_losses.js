// Says which messages a policy would remove from the queues as they are now.

import {html} from './libraries.js';
import {ask, usePolled} from './api.js';
import {path} from './address.js';
import {bytes, counted, duration} from './format.js';

/** @import {Polled} from './api.js' */
/** @import * as Api from './rows.js' */

const QUEUES_PER_REQUEST = 500;
const LINES_SHOWN = 20;
const REMOVING_KEYS = ['max-length', 'max-length-bytes', 'message-ttl', 'max-age', 'expires'];
const COLUMNS = 'name,type,arguments,policy,operator_policy,effective_policy_definition,' +
  'consumers,messages_ready,message_bytes_ready,oldest_message_age,dead_letter_problem';
/** @type {Record<string, number>} */
const AGE_SECONDS = {Y: 365 * 86400, M: 31 * 86400, D: 86400, h: 3600, m: 60, s: 1};

/**
 * Returns a sentence for each limit of the definition that the queue exceeds.
 * @param {Api.Queue} queue
 * @param {Api.Table} definition
 * @param {Api.Table} kept These settings of other policies stay in effect.
 */
function lossesOf(queue, definition, kept) {
  /** @param {string} key */
  const setting = key => queue.arguments[`x-${key}`] ?? definition[key] ?? kept[key];
  /** @param {string} key */
  const limit = key => (typeof definition[key] === 'number' ? definition[key] : Infinity);
  const {messages_ready: ready, message_bytes_ready: size = 0} = queue;
  const age = queue.oldest_message_age ?? 0;
  const isStream = queue.type === 'stream';
  const dropsHead = isStream || (setting('overflow') ?? 'drop-head') === 'drop-head';
  const exchange = setting('dead-letter-exchange');
  const present = queue.arguments['x-dead-letter-exchange'] ??
    queue.effective_policy_definition?.['dead-letter-exchange'];
  const leadsNowhere = exchange == null || (exchange === present && queue.dead_letter_problem);
  const fate = leadsNowhere || isStream ? 'dropped' : 'dead-lettered';
  const [, count, unit] = /^(\d+)(.)$/.exec(String(definition['max-age'])) ?? [];
  const ageMax = isStream ? Number(count) * AGE_SECONDS[unit] : limit('message-ttl') / 1000;
  return [
    !isStream && dropsHead && ready > limit('max-length') &&
      `${counted(ready - limit('max-length'), 'message')} will be ${fate}.`,
    dropsHead && size > limit('max-length-bytes') &&
      `${bytes(size - limit('max-length-bytes'))} of its oldest messages will be ${fate}.`,
    ready > 0 && age >= ageMax && `its messages that are older than ${duration(ageMax)} will be ` +
      `${fate}. It has ${counted(ready, 'message')}, and the oldest has waited ${duration(age)}.`,
    !isStream && ready > 0 && !queue.consumers && limit('expires') < Infinity &&
      `it will be deleted with ${counted(ready, 'message')} if no client uses it for ` +
      `${duration(limit('expires') / 1000)}.`,
  ].filter(Boolean);
}

/**
 * Returns all queues that match the pattern and have messages, the fullest first.
 * @param {string} vhost
 * @param {string} pattern
 * @param {AbortSignal} signal
 */
async function queuesWithMessages(vhost, pattern, signal) {
  /** @type {Map<string, Api.Queue>} */
  const found = new Map();
  for (let page = 1; ; ++page) {
    /** @type {Api.Page<Api.Queue>} */
    const {items, page_count: pages} = await ask(`/queues${path(vhost)}?${new URLSearchParams({
      page: String(page), page_size: String(QUEUES_PER_REQUEST), use_regex: 'true',
      name: `(?-i)${pattern}`, sort: 'messages_ready', sort_reverse: 'true', columns: COLUMNS,
    })}`, {signal});
    for (const one of items) if (one.messages_ready > 0) found.set(one.name, one);
    if (page >= pages || items.at(-1)?.messages_ready === 0) return [...found.values()];
  }
}

/**
 * `others` are the existing policies of the same kind, and `skipping` has the types of queue that
 * the policy does not apply to.
 * @param {{kind: import('./policy_form.js').Kind, policy: Omit<Api.Policy, 'apply-to'>,
 *          others: Api.Policy[], skipping: Map<string, string>}} props
 */
export function Losses({kind, policy, others, skipping}) {
  const {vhost, pattern} = policy;
  const removes = REMOVING_KEYS.some(key => key in policy.definition);
  /** @type {Polled<Api.Queue[]>} */
  const {value} = usePolled(
    async signal => (removes ? queuesWithMessages(vhost, pattern, signal) : []),
    [vhost, pattern, removes]);
  /** @param {Api.Queue} queue */
  const applies = queue => !skipping.has(queue.type) && !others.some(one =>
    one.vhost === policy.vhost && one.name !== policy.name && one.priority > policy.priority &&
    one.name === (kind === 'operator' ? queue.operator_policy : queue.policy));
  const lines = (value ?? []).filter(applies).flatMap(queue =>
    lossesOf(queue, policy.definition,
      kind === 'operator' ? queue.effective_policy_definition ?? {} : {})
      .map(text => `${queue.name}: ${text}`));
  return lines.length > 0 && html`<ul class="trouble losses" role="alert">
    ${lines.slice(0, LINES_SHOWN).map(line => html`<li key=${line}>${line}</li>`)}
    ${lines.length > LINES_SHOWN && html`<li>
      And ${counted(lines.length - LINES_SHOWN, 'more warning')}.</li>`}</ul>`;
}
