// The tabs, and which screen each address names. The addresses include all of RabbitMQ's.

/**
 * `name` is the first part of the tab's address. A user needs one of the `tags` to see it.
 * @typedef {{name: string, label: string, tags?: string[]}} Tab
 */

/** @type {Tab[]} */
export const TABS = [
  {name: '', label: 'Overview'},
  {name: 'queues', label: 'Queues'},
  {name: 'exchanges', label: 'Exchanges'},
  {name: 'connections', label: 'Connections'},
  {name: 'channels', label: 'Channels'},
  {name: 'shovels', label: 'Shovels', tags: ['monitoring', 'policymaker']},
  {name: 'federation', label: 'Federation', tags: ['monitoring', 'policymaker']},
  {name: 'nodes', label: 'Nodes', tags: ['monitoring']},
  {name: 'log', label: 'Log', tags: ['administrator']},
];

/** @type {Tab[]} */
export const SETTINGS = [
  {name: 'users', label: 'Users', tags: ['administrator']},
  {name: 'vhosts', label: 'Virtual hosts'},
  {name: 'policies', label: 'Policies'},
  {name: 'definitions', label: 'Definitions', tags: ['administrator']},
  {name: 'cluster-name', label: 'Cluster name', tags: ['administrator']},
  {name: 'feature-flags', label: 'Feature flags', tags: ['administrator']},
  {name: 'deprecated-features', label: 'Deprecated features'},
];

// These addresses belong to a tab of another name.
const ALIASES = new Map([
  ['limits', 'vhosts'], ['dynamic-shovels', 'shovels'], ['links', 'shovels'],
  ['federation-upstreams', 'federation'],
]);

/** @param {string[]} names The parts of an address. */
export const tabOf = ([first = '']) => ALIASES.get(first) ?? first;

/**
 * Returns the tags of which a user needs one to open an address, or nothing if all users may.
 * @param {string[]} address
 */
export function tagsFor(address) {
  const name = tabOf(address);
  if (name === 'vhosts' && address.length > 1) return ['administrator'];
  return [...TABS, ...SETTINGS].find(one => one.name === name)?.tags;
}

// All but the first screen are loaded when they are first opened.
export const FILES = {
  channels: () => import('./channels.js'),
  cluster_name: () => import('./cluster_name.js'),
  connections: () => import('./connections.js'),
  definitions: () => import('./definitions.js'),
  deprecated_features: () => import('./deprecated_features.js'),
  exchange: () => import('./exchange.js'),
  exchanges: () => import('./exchanges.js'),
  feature_flags: () => import('./feature_flags.js'),
  federation: () => import('./federation.js'),
  links: () => import('./links.js'),
  log: () => import('./log.js'),
  nodes: () => import('./nodes.js'),
  policies: () => import('./policies.js'),
  queue: () => import('./queue.js'),
  queues: () => import('./queues.js'),
  shovels: () => import('./shovels.js'),
  user: () => import('./user.js'),
  users: () => import('./users.js'),
  vhosts: () => import('./vhosts.js'),
};
/** @typedef {[keyof typeof FILES, string]} Place A screen's file, and the name that it exports. */

/**
 * @param {string[]} address
 * @returns {Place | undefined}
 */
export function placeOf(address) {
  const [first, ...names] = address;
  if (first === 'links') return ['links', 'Links'];
  // An object in a virtual host has two names.
  const isList = names.length < 2;
  /** @type {Record<string, Place>} */
  const places = {
    'queues': isList ? ['queues', 'Queues'] : ['queue', 'Queue'],
    'exchanges': isList ? ['exchanges', 'Exchanges'] : ['exchange', 'Exchange'],
    'connections': ['connections', names.length ? 'Connection' : 'Connections'],
    'channels': ['channels', names.length ? 'Channel' : 'Channels'],
    'shovels': ['shovels', isList ? 'Shovels' : 'Shovel'],
    'federation': ['federation', isList ? 'Federation' : 'Upstream'],
    'nodes': ['nodes', 'Nodes'],
    'log': ['log', 'Log'],
    'users': names.length ? ['user', 'User'] : ['users', 'Users'],
    'vhosts': ['vhosts', names.length ? 'Vhost' : 'Vhosts'],
    'policies': ['policies', 'Policies'],
    'definitions': ['definitions', 'Definitions'],
    'cluster-name': ['cluster_name', 'ClusterName'],
    'feature-flags': ['feature_flags', 'FeatureFlags'],
    'deprecated-features': ['deprecated_features', 'DeprecatedFeatures'],
  };
  const tab = tabOf(address);
  return Object.hasOwn(places, tab) ? places[tab] : undefined;
}
