// What is in a queue, and what comes in.

import {html} from './libraries.js';
import {change} from './address.js';
import {Browse} from './browse.js';
import {Search} from './parts.js';
import {Tail} from './tail.js';

/**
 * `total`: how many messages are ready.
 * @param {{at: string, vhost: string, name: string, total: number, query: URLSearchParams,
 *          onMoved: () => void}} props
 */
export function Messages({query, ...props}) {
  const search = query.get('find') ?? '';
  const isTail = query.get('messages') === 'tail';
  const field = html`<${Search} label=${isTail ? 'Show those with' : 'Find text'} value=${search}
    onChange=${(/** @type {string} */ text) => change({find: text})}/>`;
  return isTail ? html`<${Tail} at=${props.at} search=${search}>${field}<//>`
    : html`<${Browse} ...${props} search=${search}>${field}<//>`;
}
