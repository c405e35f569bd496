// Reads shovels and federation links from the HTTP API into one form.

import {ask} from './api.js';
import {link, path} from './address.js';

/** @import * as Api from './rows.js' */

/**
 * A link is `broken` while an error keeps it from moving messages.
 * @typedef {{key: string, kind: string, name: string, vhost: string, node?: string,
 *            route: string, state: string, broken: boolean, rate?: number, forwarded?: number,
 *            error?: string, errorAt?: number, upstream?: string, href: string,
 *            restartPath: string}} Link
 */

/** @param {Api.LinkCounters} row */
const common = row => ({
  vhost: row.vhost, node: row.node, forwarded: row.forwarded, rate: row.forwarded_details?.rate,
  error: row.last_error, errorAt: row.last_error_at,
});

/**
 * @param {string | undefined} name of a queue or an exchange
 * @param {string | undefined} uri
 */
function place(name, uri) {
  const broker = uri?.replace(/^amqps?:\/\//, '').replace(/\/%2F$/i, '');
  return [name, broker && `at ${broker}`].filter(Boolean).join(' ');
}

/**
 * @param {Api.Shovel} row
 * @returns {Link}
 */
const ofShovel = row => ({
  ...common(row), key: `shovel ${path(row.vhost, row.name)}`, kind: 'shovel', name: row.name,
  route: `${place(row.src_queue ?? row.src_exchange, row.src_uri)} → ` +
    place(row.dest_queue ?? row.dest_exchange, row.dest_uri),
  state: row.reason ? 'failing' : row.state, broken: Boolean(row.reason),
  error: row.reason ?? row.warning ?? row.last_error,
  href: link('dynamic-shovels', row.vhost, row.name),
  restartPath: `/shovels/vhost${path(row.vhost, row.name)}/restart`,
});

/**
 * @param {Api.FederationLink} row
 * @returns {Link}
 */
const ofFederation = row => ({
  ...common(row), key: `federation ${row.id}`, kind: `federated ${row.type}`,
  name: `${row.exchange ?? row.queue} from ${row.upstream}`,
  route: `${place(row.upstream_exchange ?? row.upstream_queue, row.uri)} → ` +
    `${row.exchange ?? row.queue}`,
  state: row.error ? 'failing' : row.status, broken: Boolean(row.error),
  error: row.error ?? row.warning ?? row.last_error,
  upstream: row.upstream, href: link('federation-upstreams', row.vhost, row.upstream),
  restartPath: `/federation-links/vhost${path(row.vhost, row.id, row.node ?? 'none')}/restart`,
});

/** @param {Link[]} links */
const brokenFirst = links =>
  links.sort((a, b) => Number(b.broken) - Number(a.broken) || a.name.localeCompare(b.name));

/** @param {AbortSignal} signal */
export const loadShovels = async signal =>
  brokenFirst((await ask('/shovels', {signal})).map(ofShovel));

/** @param {AbortSignal} signal */
export const loadFederationLinks = async signal =>
  brokenFirst((await ask('/federation-links', {signal})).map(ofFederation));

/** @param {AbortSignal} signal */
export const loadLinks = async signal =>
  (await Promise.all([loadShovels(signal), loadFederationLinks(signal)])).flat();
