// Shows and changes the cluster's name.

import {html} from './libraries.js';
import {ask} from './api.js';
import {act} from './parts.js';

/** @import {OnForm} from './events.js' */

/** @param {import('./main.js').ScreenProps} props */
export function ClusterName({cluster}) {
  /** @param {OnForm} event */
  const submit = async event => {
    event.preventDefault();
    const name = String(new FormData(event.currentTarget).get('name'));
    await act(() => ask('/cluster-name', {method: 'PUT', body: {name}})
      .then(() => `The cluster is named ${name}.`));
    cluster.refresh();
  };
  return html`<section class="card"><h1>Cluster name</h1>
    <p class="dim">Clients see this name, and federation uses it. After a change, each federated
      exchange gets a new queue at its upstream, and the old queue stays there.</p>
    ${cluster.name !== undefined && html`<form class="row" onSubmit=${submit}>
      <label>Name <input key=${cluster.name} name="name" size="40" required
        defaultValue=${cluster.name}/></label>
      <button class="main">Save</button></form>`}</section>`;
}
