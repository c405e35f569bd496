// What an import of definitions would change, by comparing its file with what there is.

import {isObject} from './json.js';

/**
 * One kind of definitions: its list in the file, what one is called, and what one is known by.
 * `stays`: the broker leaves those alone that exist.
 * @typedef {{list: string, noun: string, by: string[], stays?: boolean}} Kind
 * @typedef {{noun: string, added: string[], changed: string[], kept: string[],
 *            same: number}} Change
 */

/** @typedef {Record<string, unknown>} Entry An entry is one element of a list in the file. */

/** @type {Kind[]} */
const KINDS = [
  {list: 'vhosts', noun: 'virtual host', by: ['name']},
  {list: 'users', noun: 'user', by: ['name']},
  {list: 'permissions', noun: 'permission', by: ['vhost', 'user']},
  {list: 'topic_permissions', noun: 'topic permission', by: ['vhost', 'user', 'exchange']},
  {list: 'global_parameters', noun: 'global parameter', by: ['name']},
  {list: 'parameters', noun: 'parameter', by: ['vhost', 'component', 'name']},
  {list: 'policies', noun: 'policy', by: ['vhost', 'name']},
  {list: 'exchanges', noun: 'exchange', by: ['vhost', 'name'], stays: true},
  {list: 'queues', noun: 'queue', by: ['vhost', 'name'], stays: true},
  {list: 'bindings', noun: 'binding',
    by: ['vhost', 'source', 'destination_type', 'destination', 'routing_key', 'arguments']},
];
/** Of a file that is put into one virtual host, whatever it says of others. */
const OF_VHOST = ['parameters', 'policies', 'exchanges', 'queues', 'bindings'];

/**
 * Equal texts for equal values. What is empty equals what is not there: old files have less in
 * them, and [] for {}.
 * @param {any} value
 * @returns {string}
 */
function textOf(value) {
  if (value == null || value === '') return '';
  if (Array.isArray(value)) return value.length ? `[${value.map(textOf).join()}]` : '';
  if (typeof value !== 'object') return JSON.stringify(value);
  const fields = Object.keys(value).sort().map(key => `${key}:${textOf(value[key])}`);
  return fields.length ? `{${fields.join()}}` : '';
}

/**
 * Tags were a text with commas once.
 * @param {string} field
 * @param {any} value
 */
const plain = (field, value) =>
  textOf(field === 'tags' && typeof value === 'string' ? value.split(',').filter(Boolean) : value);

/**
 * @param {Kind} kind
 * @param {Entry} one
 * @param {boolean} ofVhost
 */
function shownName({list, by}, one, ofVhost) {
  const vhost = !ofVhost && one.vhost && one.vhost !== '/' ? ` in ${one.vhost}` : '';
  if (list === 'bindings')
    return `${one.source} → ${one.destination} (${one.routing_key})${vhost}`;
  const names = by.filter(field => field !== 'vhost').map(field => one[field]);
  return names.join(' ') + (list.endsWith('permissions') ? ` in ${one.vhost}` : vhost);
}

/**
 * Says why `changesOf` cannot read a file's content, or returns nothing if it can.
 * @param {unknown} file
 */
export function faultOf(file) {
  if (!isObject(file) || !KINDS.some(({list}) => list in file)) return 'holds no definitions';
  const wrong = KINDS.find(({list}) => {
    const entries = file[list] ?? [];
    return !Array.isArray(entries) || !entries.every(isObject);
  });
  return wrong && `is invalid: "${wrong.list}" is not a list of objects`;
}

/**
 * Returns a file as the broker reads it. The export of one virtual host names that host only once,
 * and in other files an entry without one belongs to "/".
 * @param {Record<string, any>} file
 * @returns {Record<string, Entry[] | undefined>}
 */
export function located(file) {
  const {original_vhost_name: own} = file;
  const lists = OF_VHOST.map(list =>
    [list, file[list]?.map((/** @type {Entry} */ one) => ({vhost: own ?? '/', ...one}))]);
  const described = {name: own, ...file.metadata && {metadata: file.metadata}};
  const vhosts = [...own ? [described] : [], ...file.vhosts ?? []];
  return {...file, ...Object.fromEntries(lists), vhosts};
}

/**
 * Kinds without a change are left out.
 * @param {Record<string, Entry[] | undefined>} file
 * @param {Record<string, Entry[] | undefined>} present what the HTTP API exports
 * @param {boolean} ofVhost both are of one virtual host
 * @returns {Change[]}
 */
export function changesOf(file, present, ofVhost) {
  const kinds = KINDS.filter(({list}) => !ofVhost || OF_VHOST.includes(list));
  return kinds.map(kind => {
    const by = kind.by.filter(field => !ofVhost || field !== 'vhost');
    /** @param {Entry} one */
    const keyOf = one => by.map(field => textOf(one[field])).join('\n');
    const known = new Map((present[kind.list] ?? []).map(one => [keyOf(one), one]));
    /** @type {Change} */
    const change = {noun: kind.noun, added: [], changed: [], kept: [], same: 0};
    for (const one of file[kind.list] ?? []) {
      const name = shownName(kind, one, ofVhost);
      const before = known.get(keyOf(one));
      const others = before && Object.keys(one).filter(field =>
        field !== 'vhost' && plain(field, one[field]) !== plain(field, before[field]));
      if (!others) change.added.push(name);
      else if (!others.length) ++change.same;
      else if (kind.stays) change.kept.push(`${name} (${others.join(', ')})`);
      else change.changed.push(`${name} (${others.join(', ')})`);
    }
    return change;
  }).filter(({added, changed, kept}) => added.length || changed.length || kept.length);
}
