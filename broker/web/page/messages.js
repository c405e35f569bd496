// What is in a queue, and what comes in.

import {html} from './libraries.js';
import {change} from './address.js';
import {Browse} from './browse.js';
import {Search} from './parts.js';
import {Tail} from './tail.js';

/** @import {OnInput} from './events.js' */

/**
 * Chooses where browsing a stream starts. The address holds either an offset or a local time.
 * @param {{query: URLSearchParams}} props
 */
function Start({query}) {
  /** @param {OnInput} event */
  const choose = ({currentTarget: {name, value}}) => change({offset: '', time: '', [name]: value});
  return html`<form class="row" onSubmit=${(/** @type {Event} */ event) => event.preventDefault()}>
    <label>From offset <input name="offset" type="number" min="0"
      value=${query.get('offset') ?? ''} onInput=${choose}/></label>
    <label>or from time <input name="time" type="datetime-local" step="1"
      value=${query.get('time') ?? ''} onChange=${choose}/></label></form>`;
}

/**
 * `total`: how many messages are ready.
 * @param {{at: string, vhost: string, name: string, total: number, query: URLSearchParams,
 *          isStream: boolean, isDelayed?: boolean, onMoved: () => void}} props
 */
export function Messages({query, ...props}) {
  const search = query.get('find') ?? '';
  const isTail = !props.isDelayed && query.get('messages') === 'tail';
  const field = html`<${Search} label=${isTail ? 'Show those with' : 'Find text'} value=${search}
    onChange=${(/** @type {string} */ text) => change({find: text})}/>`;
  return isTail
    ? html`<${Tail} at=${props.at} search=${search} isStream=${props.isStream}>${field}<//>`
    : html`${props.isStream && html`<${Start} query=${query}/>`}
      <${Browse} ...${props} search=${search} offset=${Number(query.get('offset')) || 0}
        time=${Date.parse(query.get('time') ?? '') || 0}>${field}<//>`;
}
