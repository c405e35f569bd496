// The first screen: what needs attention, how the broker does, and which queues are fullest.

import {html, useState} from './libraries.js';
import {ask, may, usePolled} from './api.js';
import {change} from './address.js';
import {Chart, samplesOf} from './chart.js';
import {counted, number} from './format.js';
import {loadLinks} from './link_rows.js';
import {COLUMNS, QueueTable, RECENT} from './queue_table.js';
import {Trouble} from './parts.js';
import {sentencesOf} from './attention.js';

/** @import * as Api from './rows.js' */

/** How far the charts reach back, and the steps that the broker remembers: seconds. */
const RANGES = [
  {label: '10 min', age: 600, step: 5},
  {label: '1 h', age: 3600, step: 60},
  {label: '8 h', age: 28800, step: 600},
  {label: '1 day', age: 86400, step: 1800},
];
const SENTENCES = 5;
const FULLEST = 12;
// Attention is paid to so many of the fullest queues, and to so many consumers.
const QUEUES = 100;
const CONSUMERS = 20;
const DROPPED_AT = 'dropped_by_delivery_limit_at';
const DROPPED = `name,vhost,dropped_by_delivery_limit,${DROPPED_AT}`;
const PROBLEM = 'dead_letter_problem';
const OVERVIEW = 'queue_totals,message_stats,started_at,replicated_queues,unavailable_queues,' +
  'guest_is_open';

// The charts begin after the last sample that this tab saw without a majority. Earlier samples lack
// the queues that were unavailable, so they would show a fall to zero.
let lastOutage = 0;

/**
 * @param {import('./api.js').User} user
 * @param {{age: number, step: number}} range
 * @param {AbortSignal} signal
 */
async function load(user, {age, step}, signal) {
  const samples = ['lengths', 'msg_rates'].map(one => `${one}_age=${age}&${one}_incr=${step}`);
  /**
   * @param {number} count
   * @param {string} by
   */
  const first = (count, by) => `page=1&page_size=${count}&sort=${by}&sort_reverse=true`;
  /**
   * @type {[Api.Overview, Api.Page<Api.Queue>, Api.Page<Api.Consumer>, Api.ClusterNode[],
   *         import('./link_rows.js').Link[], Api.Page<Api.Queue>, Api.Page<Api.Queue>]}
   */
  const [overview, queues, consumers, nodes, links, dropping, misrouted] = await Promise.all([
    ask(`/overview?${samples.join('&')}&columns=${OVERVIEW}`, {signal}),
    ask(`/queues?${first(QUEUES, 'messages')}&${RECENT}&columns=${COLUMNS},arguments`, {signal}),
    ask(`/consumers?${first(CONSUMERS, 'unacknowledged_ms')}`, {signal}),
    may(user, 'monitoring') ? ask('/nodes', {signal}) : [],
    may(user, 'monitoring') ? loadLinks(signal) : [],
    ask(`/queues?${first(QUEUES, DROPPED_AT)}&columns=${DROPPED}`, {signal}),
    ask(`/queues?${first(QUEUES, PROBLEM)}&columns=name,vhost,${PROBLEM}`, {signal}),
  ]);
  const sentences = sentencesOf({
    nodes, queues: queues.items, consumers: consumers.items, replicas: overview.replicated_queues,
    links, unavailable: overview.unavailable_queues, dropping: dropping.items,
    misrouted: misrouted.items, guestIsOpen: overview.guest_is_open,
  });
  return {overview, queues, sentences};
}

/**
 * A stream keeps the messages that have been read, so its length says nothing about waiting work.
 * An unavailable queue may be the fullest of all.
 * @param {Api.Queue} queue
 */
const rankOf = queue => (queue.state === 'down' ? 0 : queue.type === 'stream' ? 2 : 1);

/** @param {Api.Queue[]} queues The broker has sorted them by their length. */
const fullestOf = queues => [...queues].sort((a, b) => rankOf(a) - rankOf(b)).slice(0, FULLEST);

/**
 * `isComplete` is false if the page cannot see everything, so that it must not report "nothing".
 * @param {{sentences?: import('./attention.js').Sentence[], isComplete: boolean}} props
 */
function Attention({sentences, isComplete}) {
  const [all, setAll] = useState(false);
  const shown = all ? sentences : sentences?.slice(0, SENTENCES);
  const more = (sentences?.length ?? 0) - (shown?.length ?? 0);
  return html`<section class="card attention">
    <header><h2>Needs attention</h2>
      ${(more > 0 || all) && html`<button class="quiet" onClick=${() => setAll(!all)}>
        ${all ? 'Show fewer' : `${more} more`}</button>`}</header>
    ${sentences?.length === 0 && (isComplete ? html`<p class="fine">
      Nothing. Where messages wait, consumers are at work on them.</p>`
      : html`<p class="dim">This is unknown at present.</p>`)}
    <ul>${shown?.map(one => html`<li key=${one.key} class=${one.bad ? 'bad' : 'warn'}>
      <a href=${one.href}>${one.subject}</a>${one.text}</li>`)}</ul>
  </section>`;
}

/** @param {{range: {label: string}}} props */
const Ranges = ({range}) => html`<div class="choice" role="group" aria-label="Time">
  ${RANGES.map(one => html`<button key=${one.label} aria-pressed=${one === range}
    onClick=${() => change({range: one === RANGES[0] ? '' : one.label})}>${one.label}</button>`)}
  </div>`;

/** @param {import('./main.js').ScreenProps} props */
export function Overview({user, cluster, query}) {
  const range = RANGES.find(({label}) => label === query.get('range')) ?? RANGES[0];
  const {value, refusal} = usePolled(signal => load(user, range, signal), [range]);
  const totals = value?.overview.queue_totals;
  const stats = value?.overview.message_stats;
  const unavailable = value?.overview.unavailable_queues ?? 0;
  const newest = samplesOf(totals, 'messages')?.[0];
  const isUnknown = unavailable > 0 && (cluster.isCutOff || !newest?.sample);
  if (unavailable > 0 && cluster.isCutOff) lastOutage = newest?.timestamp ?? lastOutage;
  const since = Math.max(value?.overview.started_at ?? 0, lastOutage + 1);
  return html`
    <${Trouble} refusal=${refusal}/>
    <${Attention} sentences=${value?.sentences} isComplete=${!refusal && !cluster.isCutOff}/>
    <div class="pair">
      <${Chart} title="Messages in queues" since=${since}
        known=${isUnknown ? 'none' : unavailable > 0 ? 'part' : 'all'} lines=${[
        {label: 'ready', colour: 'amber', samples: samplesOf(totals, 'messages_ready')},
        {label: 'unacked', colour: 'blue', samples: samplesOf(totals, 'messages_unacknowledged')},
      ]}>${unavailable > 0 && html`<span class="dim">
        ${counted(unavailable, 'queue')} cannot be counted</span>`}<//>
      <${Chart} title="Messages per second" perSecond=${true} since=${since}
        known=${cluster.isCutOff ? 'none' : 'all'} lines=${[
        {label: 'published', colour: 'green', samples: samplesOf(stats, 'publish')},
        {label: 'delivered', colour: 'blue', samples: samplesOf(stats, 'deliver_get')},
        {label: 'acked', colour: 'violet', samples: samplesOf(stats, 'ack')},
      ]}><${Ranges} range=${range}/><//>
    </div>
    <section class="card">
      <header><h2>Fullest queues</h2>
        <a href="#/queues">All${value && ` ${number(value.queues.total_count)} queues`}</a></header>
      <${QueueTable} queues=${value && fullestOf(value.queues.items)} rows=${FULLEST}/>
    </section>`;
}
