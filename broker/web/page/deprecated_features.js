// The features that RabbitMQ 4 deprecates, and the clients that use them.

import {html} from './libraries.js';
import {ask, may, usePolled} from './api.js';
import {moment, number} from './format.js';
import {Trouble, VhostTag} from './parts.js';

/** @import {Polled} from './api.js' */
/** @import * as Api from './rows.js' */

/** @param {{features?: Api.DeprecatedFeature[]}} props */
const Uses = ({features}) => html`<table>
  <thead><tr><th scope="col">Feature</th><th scope="col" class="text">Client</th>
    <th scope="col" class="text wide">User</th><th scope="col" class="text">Last used for</th>
    <th scope="col">Uses</th><th scope="col" class="wide">Last use</th></tr></thead>
  <tbody>${features?.flatMap(({name, clients = []}) => clients.map(use => html`<tr>
    <th scope="row">${name}</th>
    <td class="text loose">${use.connection_name || use.product} at ${use.peer_host}</td>
    <td class="text loose wide">${use.user}</td>
    <td class="text loose">${use.resource} <${VhostTag} vhost=${use.vhost}/></td>
    <td>${number(use.count)}</td>
    <td class="wide">${moment(use.last_used_at)}</td></tr>`))}</tbody></table>`;

/** @param {import('./main.js').ScreenProps} props */
export function DeprecatedFeatures({user}) {
  /** @type {Polled<Api.DeprecatedFeature[][]>} */
  const {value: [used, all] = [], refusal} = usePolled(signal => Promise.all(
    [ask('/deprecated-features/used', {signal}), ask('/deprecated-features', {signal})]), [], 15);
  const who = may(user, 'monitoring') ? 'No client' : 'None of your connections';
  return html`<${Trouble} refusal=${refusal}/>
    <section class="card"><h1>Deprecated features in use</h1>
      ${used?.length === 0 ? html`<p class="dim">
        ${who} has used one on a running node since that node started.</p>`
      : html`<${Uses} features=${used}/>`}</section>
    <section class="card"><h2>All deprecated features</h2>
      <table><thead><tr><th scope="col">Feature</th><th scope="col" class="text">State</th>
          <th scope="col" class="text wide">What it is</th></tr></thead>
        <tbody>${all?.map(one => html`<tr key=${one.name}><th scope="row">${one.name}</th>
          <td class="text">${one.state}</td><td class="text wide loose">${one.desc}</td></tr>`)}
        </tbody></table></section>`;
}
