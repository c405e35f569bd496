// The cluster's members, with what each has left of memory, disk and files.

import {html} from './libraries.js';
import {ask, usePolled} from './api.js';
import {bytes, duration, number} from './format.js';
import {Trouble} from './parts.js';

/** @import {Polled} from './api.js' */
/** @import * as Api from './rows.js' */

/**
 * How much of something is used; `bad`: the broker holds publishers back for it.
 * @param {{used: number, limit: number, bad?: boolean, kind?: string, children: unknown}} props
 */
const Share = ({used, limit, bad = false, kind = '', children}) => html`
  <td class="${kind} ${bad ? 'bad' : ''}">
  <meter min="0" max="1" high="0.8" value=${limit ? Math.min(1, used / limit) : 0}></meter>
  ${' '}${children}</td>`;

/** @param {{node: Api.ClusterNode}} props */
function Row({node}) {
  if (!node.running)
    return html`<tr><th scope="row">${node.name}</th>
      <td colspan="4" class="bad">is down or unreachable</td></tr>`;
  return html`<tr><th scope="row">${node.name}</th>
    <${Share} used=${node.mem_used} limit=${node.mem_limit} bad=${node.mem_alarm}>
      ${bytes(node.mem_used)} of ${bytes(node.mem_limit)}<//>
    <td class=${node.disk_free_alarm ? 'bad' : ''}>${bytes(node.disk_free)} free</td>
    <${Share} used=${node.fd_used} limit=${node.fd_total} kind="wide">
      ${number(node.fd_used)}<//>
    <td class="wide">${duration(node.uptime / 1000)}</td></tr>`;
}

export function Nodes() {
  /** @type {Polled<Api.ClusterNode[]>} */
  const {value: nodes, refusal} = usePolled(signal => ask('/nodes', {signal}), []);
  /** @type {Polled<Api.Overview>} */
  const {value: overview} = usePolled(signal =>
    ask('/overview?columns=listeners', {signal}), [], 60);
  return html`
    <${Trouble} refusal=${refusal}/>
    <section class="card"><header><h1>Nodes</h1></header>
      <table><thead><tr><th scope="col">Node</th><th scope="col">Memory</th>
        <th scope="col">Disk</th><th scope="col" class="wide">Open files</th>
        <th scope="col" class="wide">Up for</th></tr></thead>
        <tbody>${nodes?.map(one => html`<${Row} key=${one.name} node=${one}/>`)}</tbody></table>
    </section>
    <section class="card"><h2>Listens at</h2>
      <table><thead><tr><th scope="col">Address</th><th scope="col" class="text">Protocol</th>
        <th scope="col" class="text">Node</th></tr></thead>
        <tbody>${overview?.listeners?.map(one => html`
          <tr key=${`${one.node} ${one.protocol} ${one.ip_address} ${one.port}`}>
            <th scope="row">${one.ip_address}:${one.port}</th><td class="text">${one.protocol}</td>
            <td class="text">${one.node}</td></tr>`)}</tbody></table></section>`;
}
