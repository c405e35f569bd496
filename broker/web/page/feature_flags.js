// Feature flags, as RabbitMQ has them: here all are on.

import {html} from './libraries.js';
import {ask, usePolled} from './api.js';
import {Trouble} from './parts.js';

/** @import {Polled} from './api.js' */
/** @import * as Api from './rows.js' */

export function FeatureFlags() {
  /** @type {Polled<Api.FeatureFlag[]>} */
  const {value, refusal} = usePolled(signal => ask('/feature-flags', {signal}), [], 60);
  return html`<${Trouble} refusal=${refusal}/>
    <section class="card"><h1>Feature flags</h1>
      <p class="dim">RabbitMQ's flags for upgrades. The broker does all that they stand for, so
        there is nothing to switch on.</p>
      <table><thead><tr><th scope="col">Flag</th><th scope="col" class="text">State</th>
          <th scope="col" class="text wide">What it is</th></tr></thead>
        <tbody>${value?.map(one => html`<tr key=${one.name}><th scope="row">${one.name}</th>
          <td class="text">${one.state}</td><td class="text wide loose">${one.desc}</td></tr>`)}
        </tbody></table></section>`;
}
