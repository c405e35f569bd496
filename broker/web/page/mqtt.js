// MQTT's retained messages, and the session of one client. Only administrators may see them.

import {html} from './libraries.js';
import {ask, usePolled} from './api.js';
import {change, link, path} from './address.js';
import {bytes, duration, moment, number} from './format.js';
import {Facts, Search, Trouble, act, confirmed} from './parts.js';

/** @import {Polled} from './api.js' */

/**
 * @typedef {{topic: string, qos: number, payload: string, payload_encoding: string,
 *            payload_bytes: number}} Published
 * @typedef {Published & {retain: boolean, delay_interval: number, due_at?: number}} Will
 * @typedef {{expiry_interval: number | null, incoming_in_flight: number,
 *            outgoing_in_flight: number}} Session
 * @typedef {{session: Session | null, will: Will | null, queues: string[],
 *            subscriptions: {filter: string, qos: number}[]}} Client
 */

const SHOWN_CHARACTERS = 200;

/** @param {Published} message */
function shownPayload({payload, payload_encoding: encoding}) {
  const text = payload.slice(0, SHOWN_CHARACTERS) + (payload.length > SHOWN_CHARACTERS ? '…' : '');
  return encoding === 'base64' ? `${text} (base64)` : text;
}

/**
 * Returns the client ID in the name of a session's queue, or nothing for any other queue.
 * @param {string} queue
 */
export const clientIdOf = queue => /^mqtt-subscription-(.+)qos[01]$/s.exec(queue)?.[1];

/** @param {{vhost: string, query: URLSearchParams}} props */
export function Retained({vhost, query}) {
  const filter = query.get('filter') ?? '';
  const at = `/mqtt/retained${path(vhost)}`;
  const address = `${at}?${new URLSearchParams({filter: filter || '#'})}`;
  /** @type {Polled<{messages: Published[], more: boolean}>} */
  const {value, refusal, refresh} = usePolled(signal => ask(address, {signal}), [address]);
  /** @param {string} topic */
  const remove = async topic => {
    const question = {title: `Delete the retained message of ${topic}?`, action: 'Delete it',
      text: 'New subscribers will not get it. Current subscribers are not told.'};
    if (!await confirmed(question)) return;
    await act(() =>
      ask(at + path(topic), {method: 'DELETE'}).then(() => 'The retained message is deleted.'));
    refresh();
  };
  return html`<section class="card">
    <header><h2>Retained messages</h2>
      <${Search} label="Topic filter, such as sensors/#" value=${filter}
        onChange=${(/** @type {string} */ text) => change({filter: text})}/></header>
    <${Trouble} refusal=${refusal}/>
    <table><thead><tr><th scope="col">Topic</th><th scope="col" class="text">Payload</th>
      <th scope="col" class="wide">Size</th><th scope="col" class="wide">QoS</th><td></td></tr>
      </thead><tbody>${value?.messages.map(one => html`<tr key=${one.topic}>
        <th scope="row">${one.topic}</th><td class="text loose">${shownPayload(one)}</td>
        <td class="wide">${bytes(one.payload_bytes)}</td><td class="wide">${one.qos}</td>
        <td><button class="danger" aria-label=${`Delete ${one.topic}`}
          onClick=${() => remove(one.topic)}>Delete</button></td></tr>`)}</tbody></table>
    ${value?.messages.length === 0 && html`<p class="dim">No retained message matches.</p>`}
    ${value?.more && html`<p class="dim">These are the first ${number(value.messages.length)}.
      Use a filter to find the others.</p>`}</section>`;
}

/** @param {Session | null} session */
function lifeOf(session) {
  if (!session) return 'ends with the connection';
  const seconds = session.expiry_interval;
  return seconds === null ? 'never expires' : `lasts ${duration(seconds)} after a disconnection`;
}

/** @param {Client} client */
const factsOf = ({session, will}) => ({
  'Session': lifeOf(session),
  'Open publishes of QoS 2': session?.incoming_in_flight,
  'Topic of the will': will?.topic,
  'Will': will ? shownPayload(will) : 'none',
  'The will is retained': will?.retain ? 'yes' : '',
  'Delay of the will': will?.delay_interval ? duration(will.delay_interval) : '',
  'The will is due': will?.due_at ? moment(will.due_at) : '',
});

/** @param {{vhost: string, id: string}} props */
export function MqttClient({vhost, id}) {
  const at = `/mqtt/clients${path(vhost, id)}`;
  /** @type {Polled<Client>} */
  const {value, refusal} = usePolled(signal => ask(at, {signal}), [at]);
  return html`<section class="card"><h2>MQTT session</h2>
    <${Trouble} refusal=${refusal}/>
    ${value && html`<${Facts} facts=${factsOf(value)}/>`}
    ${value?.subscriptions.length === 0 && html`<p class="dim">It has no subscriptions.</p>`}
    ${value && value.subscriptions.length > 0 && html`<table>
      <thead><tr><th scope="col">Subscription</th><th scope="col">QoS</th></tr></thead>
      <tbody>${value.subscriptions.map(one => html`<tr>
        <th scope="row">${one.filter}</th><td>${one.qos}</td></tr>`)}</tbody></table>`}
    ${value?.queues.map(name => html`<p><a href=${link('queues', vhost, name)}>${name}</a></p>`)}
  </section>`;
}
