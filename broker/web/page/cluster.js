// What every screen shows of the cluster: its name, the version, and a lost majority.

import {html} from './libraries.js';
import {ask, usePolled} from './api.js';

/** @import {Polled} from './api.js' */
/** @import * as Api from './rows.js' */

/**
 * `isCutOff` is true while the node that serves the page reaches no majority, and `isSilent` while
 * it does not respond.
 * @typedef {{name?: string, version?: string, isCutOff: boolean, isSilent: boolean,
 *            refresh: () => void}} Cluster
 */

/** @returns {Cluster} */
export function useCluster() {
  /** @type {Polled<Api.Overview>} */
  const {value: overview, refresh} =
    usePolled(signal => ask('/overview?columns=cluster_name,leveret_version', {signal}), [], 60);
  // Every user may ask for this check, and it does not wait for other nodes.
  /** @type {Polled<{reason?: string}>} */
  const {value: health, refusal} = usePolled(signal => ask('/healthchecks/node', {signal}), []);
  return {
    name: overview?.cluster_name, version: overview?.leveret_version, refresh,
    isCutOff: (refusal?.message ?? health?.reason ?? '').includes('does not reach a majority'),
    isSilent: refusal?.status === 0,
  };
}

/** @param {{cluster: Cluster}} props */
export const Brand = ({cluster}) => html`<div class="brand">
  <span><b>Leveret</b> ${cluster.version}</span>
  <span class="clip" title=${`Cluster ${cluster.name ?? ''}`}>${cluster.name}</span></div>`;

export const LostMajority = () => html`<section class="card outage" role="alert">
  <h2>This node does not reach a majority of its cluster.</h2>
  <p>It cannot check your login, so this page is not updated. Open the page of another node, or
    run <code>leveret ctl cluster_status</code> on this one. Start the missing nodes, or repair the
    network between them.</p></section>`;
