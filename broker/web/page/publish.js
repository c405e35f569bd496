// Publishes a message to an exchange, or to a queue through the default exchange.

import {html, useState} from './libraries.js';
import {Refusal, ask} from './api.js';
import {path} from './address.js';
import {act, lack, useJsonForm} from './parts.js';

/** @import {OnDetails} from './events.js' */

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
    const type = form.get('type') ? {content_type: form.get('type')} : {};
    const body = {
      routing_key: queue ?? form.get('routing_key'),
      payload: form.get('payload'), payload_encoding: 'string',
      properties: {delivery_mode: 2, headers, ...type},
    };
    await act(async () => {
      const {routed} = await ask(`${at}/publish`, {method: 'POST', body});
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
      <label>Content type <input name="type" placeholder="application/json"/></label>
      <label>Headers, as JSON <input name="headers" placeholder='{"retries": 1}'
        aria-invalid=${isWrong}/></label>
      <button class="main" disabled=${why}>Publish</button></div>
    <p class="trouble" role="alert">${why ?? (isWrong && 'The headers are not a JSON object.')}</p>
  </form></details>`;
}
