// Reads shovels and federation links from the HTTP API into one form.

import {ask} from './api.js';
import {path} from './address.js';

/** @import * as Api from './rows.js' */

/**
 * A link is `broken` while an error keeps it from moving messages.
 * @typedef {{key: string, kind: string, name: string, vhost: string, node?: string,
 *            route: string, state: string, broken: boolean, rate?: number, forwarded?: number,
 *            error?: string, errorAt?: number, restartPath: string}} Link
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
  restartPath: `/federation-links/vhost${path(row.vhost, row.id, row.node ?? 'none')}/restart`,
});

/**
 * Resolves to all links, with the broken ones first.
 * @param {AbortSignal} signal
 * @returns {Promise<Link[]>}
 */
export async function loadLinks(signal) {
  /** @type {[Api.Shovel[], Api.FederationLink[]]} */
  const [shovels, federation] =
    await Promise.all([ask('/shovels', {signal}), ask('/federation-links', {signal})]);
  return [...shovels.map(ofShovel), ...federation.map(ofFederation)].sort((a, b) =>
    Number(b.broken) - Number(a.broken) || a.name.localeCompare(b.name));
}
