// The tabs, and which screen each address names. The addresses include all of RabbitMQ's.

import {path} from './address.js';
import {Channel, Channels} from './channels.js';
import {ClusterName} from './cluster_name.js';
import {Connection, Connections} from './connections.js';
import {Definitions} from './definitions.js';
import {DeprecatedFeatures} from './deprecated_features.js';
import {Exchange} from './exchange.js';
import {Exchanges} from './exchanges.js';
import {FeatureFlags} from './feature_flags.js';
import {Federation, Upstream} from './federation.js';
import {Links} from './links.js';
import {Log} from './log.js';
import {Nodes} from './nodes.js';
import {Overview} from './overview.js';
import {Policies} from './policies.js';
import {Queue} from './queue.js';
import {Queues} from './queues.js';
import {Shovel, Shovels} from './shovels.js';
import {User} from './user.js';
import {Users} from './users.js';
import {Vhost, Vhosts} from './vhosts.js';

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

/**
 * Returns the component that shows an address, if there is one.
 * @param {string[]} address
 */
export function screenOf(address) {
  const [first, ...names] = address;
  if (first === 'links') return Links;
  // An object in a virtual host has two names.
  const isList = names.length < 2;
  /** @type {Record<string, (props: import('./main.js').ScreenProps) => unknown>} */
  const screens = {
    '': Overview,
    'queues': isList ? Queues : Queue,
    'exchanges': isList ? Exchanges : Exchange,
    'connections': names.length ? Connection : Connections,
    'channels': names.length ? Channel : Channels,
    'shovels': isList ? Shovels : Shovel,
    'federation': isList ? Federation : Upstream,
    'nodes': Nodes,
    'log': Log,
    'users': names.length ? User : Users,
    'vhosts': names.length ? Vhost : Vhosts,
    'policies': Policies,
    'definitions': Definitions,
    'cluster-name': ClusterName,
    'feature-flags': FeatureFlags,
    'deprecated-features': DeprecatedFeatures,
  };
  const tab = tabOf(address);
  return Object.hasOwn(screens, tab) ? screens[tab] : undefined;
}

/**
 * Addresses with the same key share their screen's state and focus. The virtual host in the
 * address of a list only narrows it.
 * @param {string[]} address
 */
export const keyOf = address => (screenOf(address) === Queues || screenOf(address) === Exchanges
  ? address[0] : path(...address));
