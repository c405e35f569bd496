// The state of a list that the broker searches, sorts and paginates. It is kept in the address.

import {html} from './libraries.js';
import {ask, usePolled} from './api.js';
import {change, link, path} from './address.js';
import {number} from './format.js';
import {Head, Pages, Search, optionsOf, orderBy} from './parts.js';

/** @import {Polled} from './api.js' */
/** @import {OnSelect} from './events.js' */
/** @import * as Api from './rows.js' */

const PAGE = 50;

/**
 * Polls one page of the list at `at`, and returns its rows with the controls for it.
 * @param {string} at
 * @param {URLSearchParams} query
 * @param {{columns: string, sort?: string, seconds?: number}} options `sort` is the first order.
 */
export function useList(at, query, {columns, sort = 'name', seconds}) {
  const page = Number(query.get('page')) || 1;
  const name = query.get('name') ?? '';
  const order = {by: query.get('sort') ?? sort, reverse: query.get('reverse') === 'true'};
  const address = `${at}?${new URLSearchParams({
    page: String(page), page_size: String(PAGE), name, columns, sort: order.by,
    sort_reverse: String(order.reverse),
  })}`;
  /** @type {Polled<Api.Page<any>>} */
  const {value, refusal} = usePolled(signal => ask(address, {signal}), [address], seconds);
  const found = value && (name ? `${number(value.filtered_count)} of ` : '') +
    number(value.total_count);
  return {
    rows: value?.items, refusal, isFiltered: name !== '',
    pages: html`<${Pages} page=${page} pages=${value?.page_count}/>`,
    /** @param {string} label */
    search: label => html`<${Search} label=${label} value=${name}
        onChange=${(/** @type {string} */ text) => change({name: text, page: ''})}/>
      <span class="dim grow" role="status">${found}</span>`,
    /**
     * @param {string} label
     * @param {string} by
     */
    head: (label, by, kind = '') => html`<${Head} by=${by} order=${order} kind=${kind}
      onOrder=${(/** @type {string} */ column) => orderBy(order, column)}>${label}<//>`,
  };
}

/**
 * Returns the names of the virtual hosts that the user sees.
 * @returns {string[] | undefined}
 */
export function useVhosts() {
  /** @type {Polled<Api.Named[]>} */
  const {value} = usePolled(signal => ask('/vhosts?columns=name', {signal}), [], 60);
  return value?.map(one => one.name);
}

/** @param {{vhosts: string[], chosen?: string}} props */
export const VhostField = ({vhosts, chosen}) => html`<label>Virtual host
  <select name="vhost" required>${optionsOf(vhosts, chosen)}</select></label>`;

/**
 * Narrows a list to one virtual host. It shows nothing if the user has only one.
 * @param {{vhosts?: string[], chosen?: string, onChoose: (vhost: string) => void}} props
 */
const VhostChoice = ({vhosts = [], chosen = '', onChoose}) =>
  (vhosts.length > 1 || chosen !== '') && html`<select aria-label="Virtual host" value=${chosen}
      onChange=${(/** @type {OnSelect} */ event) => onChoose(event.currentTarget.value)}>
    <option value="">All virtual hosts</option>
    ${vhosts.map(name => html`<option key=${name} value=${name}>${name}</option>`)}</select>`;

/**
 * Is the choice for a screen whose address has the virtual host after its own name.
 * @param {{screen: string, vhosts?: string[], chosen?: string}} props
 */
export const VhostInPath = ({screen, vhosts, chosen}) => html`<${VhostChoice} vhosts=${vhosts}
  chosen=${chosen} onChoose=${(/** @type {string} */ vhost) => {
    location.hash = vhost ? link(screen, vhost) : link(screen);
  }}/>`;

/**
 * Returns the API's path of the connections or channels in the chosen virtual host, and the choice.
 * @param {'connections' | 'channels'} list
 * @param {URLSearchParams} query
 */
export function useVhostInQuery(list, query) {
  const chosen = query.get('vhost') ?? '';
  const vhosts = useVhosts();
  return {
    at: chosen ? path('vhosts', chosen, list) : path(list),
    choice: html`<${VhostChoice} vhosts=${vhosts} chosen=${chosen}
      onChoose=${(/** @type {string} */ vhost) => change({vhost, page: ''})}/>`,
  };
}
