// Publishes a message to an exchange, or to a queue through the default exchange.

import {html, useState} from './libraries.js';
import {Refusal, ask} from './api.js';
import {path} from './address.js';
import {act, lack, useJsonForm} from './parts.js';

/** @import {OnDetails} from './events.js' */

/** Each property has its name in AMQP, its label, an example, and a maximum if it is a number. */
const PROPERTIES = [
  {name: 'content_type', label: 'Content type', example: 'application/json'},
  {name: 'content_encoding', label: 'Content encoding', example: 'utf-8'},
  {name: 'reply_to', label: 'Reply to', example: 'the name of a queue'},
  {name: 'correlation_id', label: 'Correlation ID', example: 'the ID of the request'},
  {name: 'message_id', label: 'Message ID'},
  {name: 'type', label: 'Type', example: 'order.paid'},
  {name: 'app_id', label: 'Application'},
  {name: 'expiration', label: 'Expires after milliseconds', example: '60000', max: 315360000000},
  {name: 'priority', label: 'Priority', example: '0', max: 255},
];

const REJECTED = 'A queue has rejected the message, because it is full or cannot store it now. ' +
  'Other queues may have got it.';

/** @param {FormData} form */
function propertiesOf(form) {
  const given = PROPERTIES.map(({name}) => [name, String(form.get(name))])
    .filter(([, value]) => value !== '')
    .map(([name, value]) => [name, name === 'priority' ? Number(value) : value]);
  return {delivery_mode: form.has('persistent') ? 2 : 1, ...Object.fromEntries(given)};
}

/** @param {{property: typeof PROPERTIES[number]}} props */
const Property = ({property: {name, label, example, max}}) => html`<label>${label}
  <input name=${name} placeholder=${example} ...${max && {type: 'number', min: 0, max}}/></label>`;

/** @param {{vhost: string, exchange?: string, queue?: string, onSent?: () => void}} props */
export function Publish({vhost, exchange = 'amq.default', queue, onSent}) {
  const at = `/exchanges${path(vhost, exchange)}`;
  const [why, setWhy] = useState(/** @type {string | undefined} */ (undefined));
  /** @param {OnDetails} event */
  const opened = async event => {
    if (!event.currentTarget.open) return;
    const {rights} = await ask(`${at}?columns=rights`).catch(() => ({}));
    setWhy(lack(rights, 'write', `the exchange ${exchange}`));
  };
  const {isWrong, submit} = useJsonForm('headers', async (form, headers) => {
    const body = {
      routing_key: queue ?? form.get('routing_key'),
      payload: form.get('payload'), payload_encoding: 'string',
      properties: {...propertiesOf(form), headers},
    };
    await act(async () => {
      const {routed} = await ask(`${at}/publish`, {method: 'POST', body}).catch(error => {
        throw error.message === 'rejected' ? new Refusal(error.status, REJECTED) : error;
      });
      if (!routed) throw new Refusal(200, 'The message was not routed to any queue.');
      return queue ? 'The message is in the queue.' : 'The message is published and routed.';
    });
    onSent?.();
  });
  return html`<details class="card" onToggle=${opened}>
      <summary>Publish a message</summary><form onSubmit=${submit}>
    <label>Body <textarea name="payload" rows="4"></textarea></label>
    <div class="row">
      ${!queue && html`<label>Routing key <input name="routing_key"/></label>`}
      <${Property} property=${PROPERTIES[0]}/>
      <label>Headers, as JSON <input name="headers" placeholder='{"retries": 1}'
        aria-invalid=${isWrong}/></label></div>
    <details><summary>More properties</summary><div class="row">
      ${PROPERTIES.slice(1).map(one => html`<${Property} key=${one.name} property=${one}/>`)}
      <label class="check"><input type="checkbox" name="persistent" defaultChecked/>
        Persistent: it survives a restart</label></div></details>
    <button class="main" disabled=${why}>Publish</button>
    <p class="trouble" role="alert">${why ?? (isWrong && 'The headers are not a JSON object.')}</p>
  </form></details>`;
}
