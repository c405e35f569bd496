// Sending a message to a queue.

import {html, useState} from './libraries.js';
import {ask} from './api.js';
import {act, lack, useJsonForm} from './parts.js';

/** @import {OnDetails} from './events.js' */

/** @param {{vhost: string, queue: string, onSent: () => void}} props */
export function Publish({vhost, queue, onSent}) {
  const at = `/exchanges/${encodeURIComponent(vhost)}/amq.default`;
  const [why, setWhy] = useState(/** @type {string | undefined} */ (undefined));
  // A message goes by way of the default exchange, and needs its permission.
  /** @param {OnDetails} event */
  const opened = async event => {
    if (!event.currentTarget.open) return;
    const {rights} = await ask(`${at}?columns=rights`).catch(() => ({}));
    setWhy(lack(rights, 'write', 'the exchange amq.default'));
  };
  const {isWrong, submit} = useJsonForm('headers', async (form, headers) => {
    const type = form.get('type') ? {content_type: form.get('type')} : {};
    const body = {
      routing_key: queue, payload: form.get('payload'), payload_encoding: 'string',
      properties: {delivery_mode: 2, headers, ...type},
    };
    await act(async () => {
      const {routed} = await ask(`${at}/publish`, {method: 'POST', body});
      return routed ? 'The message is in the queue.' : 'No such queue: the message is lost.';
    });
    onSent();
  });
  return html`<details class="card" onToggle=${opened}>
      <summary>Publish a message</summary><form onSubmit=${submit}>
    <label>Body <textarea name="payload" rows="4"></textarea></label>
    <div class="row">
      <label>Content type <input name="type" placeholder="application/json"/></label>
      <label>Headers, as JSON <input name="headers" placeholder='{"retries": 1}'
        aria-invalid=${isWrong}/></label>
      <button class="main" disabled=${why}>Publish</button></div>
    <p class="trouble" role="alert">${why ?? (isWrong && 'The headers are not a JSON object.')}</p>
  </form></details>`;
}
