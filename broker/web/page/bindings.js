// The bindings that start or end at an exchange or a queue, and the form that adds one.

import {html, useState} from './libraries.js';
import {ask, usePolled} from './api.js';
import {link, path} from './address.js';
import {JsonField, Pages, Trouble, act, confirmed, useJsonForm} from './parts.js';

/** @import {Polled} from './api.js' */
/** @import * as Api from './rows.js' */

const PAGE = 50;

/** @param {Pick<Api.Binding, 'vhost' | 'source' | 'destination_type' | 'destination'>} ends */
const pathBetween = ({vhost, source, destination_type: type, destination}) =>
  `/bindings${path(vhost, 'e', source, type[0], destination)}`;

/**
 * @param {{binding: Api.Binding, outgoing: boolean, why?: string, onChange: () => void}} props
 */
function Row({binding, outgoing, why, onChange}) {
  const {vhost, source, destination, routing_key: key} = binding;
  const [type, name] = outgoing ? [binding.destination_type, destination] : ['exchange', source];
  const unbind = async () => {
    const text = `${source} will not route to it by the key "${key}".`;
    if (!await confirmed({title: `Unbind ${destination}?`, text, action: 'Unbind'})) return;
    await act(() => ask(pathBetween(binding) + path(binding.properties_key), {method: 'DELETE'})
      .then(() => `${destination} is unbound.`));
    onChange();
  };
  return html`<tr>
    <th scope="row"><a href=${link(`${type}s`, vhost, name)}>${name}</a>
      ${outgoing && type === 'exchange' && html`<span class="tag">exchange</span>`}</th>
    <td class="text loose"><code>${key}</code></td>
    <td class="text loose wide">${Object.keys(binding.arguments).length > 0 && html`
      <code>${JSON.stringify(binding.arguments)}</code>`}</td>
    <td><button class="quiet" aria-label=${`Unbind ${name}`} disabled=${why} title=${why}
      onClick=${unbind}>Unbind</button></td></tr>`;
}

/**
 * `type` and `name` identify the screen's own queue or exchange. It is the source of the bindings
 * if `outgoing` is set, and otherwise their destination. `why` says why the user may not change
 * them.
 * @typedef {{vhost: string, type: 'queue' | 'exchange', name: string, outgoing?: boolean,
 *            why?: string}} End
 */

/** @param {End & {onChange: () => void}} props */
function Bind({vhost, type, name, outgoing, why, onChange}) {
  const {isWrong, submit} = useJsonForm('arguments', async (form, args) => {
    const ends = {
      vhost, source: String(form.get('source') ?? name),
      destination_type: /** @type {End['type']} */ (form.get('destination_type') ?? type),
      destination: String(form.get('destination') ?? name),
    };
    const body = {routing_key: form.get('binding_key'), arguments: args};
    const other = outgoing ? `${ends.destination_type} ${ends.destination}`
      : `exchange ${ends.source}`;
    await act(async () => {
      await ask(pathBetween(ends), {method: 'POST', body, missing: `There is no ${other}.`});
      return `${ends.destination} is bound.`;
    });
    onChange();
  });
  return html`<form class="row" onSubmit=${submit}>
    ${outgoing ? html`
      <label>To <select name="destination_type">
        <option>queue</option><option>exchange</option></select></label>
      <label>Name <input name="destination" required/></label>`
    : html`<label>From exchange <input name="source" required/></label>`}
    <label>Routing key <input name="binding_key"/></label>
    <${JsonField} label="Arguments" name="arguments" isWrong=${isWrong}/>
    <button disabled=${why} title=${why}>Bind</button></form>`;
}

/** @param {End & {title: string, empty: string}} props */
export function Bindings({title, empty, ...end}) {
  const {vhost, type, name, outgoing = false, why} = end;
  const [page, setPage] = useState(1);
  const side = type === 'queue' ? '' : outgoing ? '/source' : '/destination';
  const at = `/${type}s${path(vhost, name)}/bindings${side}?page=${page}&page_size=${PAGE}`;
  /** @type {Polled<Api.Page<Api.Binding>>} */
  const {value, refusal, refresh} = usePolled(signal => ask(at, {signal}), [at], 15);
  // The default exchange's binding to a queue cannot be changed.
  const bindings = value?.items.filter(one => one.source !== '');
  /** @param {Api.Binding} one */
  const keyOf = one => pathBetween(one) + path(one.properties_key);
  return html`<section class="card ${outgoing ? 'outgoing' : 'incoming'}"><h2>${title}</h2>
    <${Trouble} refusal=${refusal}/>
    ${bindings?.length === 0 ? html`<p class="dim">${empty}</p>` : html`<table>
      <thead><tr><th scope="col">${outgoing ? 'To' : 'From exchange'}</th>
        <th scope="col" class="text">Routing key</th>
        <th scope="col" class="text wide">Arguments</th>
        <th><span class="unseen">Unbind</span></th></tr></thead>
      <tbody>${bindings?.map(one => html`<${Row} key=${keyOf(one)} binding=${one}
        outgoing=${outgoing} why=${why} onChange=${refresh}/>`)}</tbody></table>`}
    <${Pages} page=${page} pages=${value?.page_count} onPage=${setPage}/>
    <${Bind} ...${end} onChange=${refresh}/></section>`;
}
