// Creates, lists, shows and deletes the parameters that define shovels and federation upstreams.

import {html} from './libraries.js';
import {ask, usePolled} from './api.js';
import {link, path} from './address.js';
import {VhostField, useVhosts} from './lists.js';
import {Entries, JsonField, Trouble, VhostTag, act, confirmed, useJsonForm} from './parts.js';

/** @import {Polled} from './api.js' */
/** @import * as Api from './rows.js' */

/**
 * `name` is the component in the HTTP API, and `screen` the first part of a parameter's address.
 * `example` shows keys for which the form has no field.
 * @typedef {{name: string, noun: string, screen: string, example: Api.Table}} Component
 */

/**
 * Administrators receive URIs with their passwords, which must not appear on a screen.
 * @param {unknown} value
 * @returns {unknown}
 */
function withoutPassword(value) {
  if (Array.isArray(value)) return value.map(withoutPassword);
  if (typeof value !== 'string' || !/^\s*amqps?:/i.test(value)) return value;
  return value.replace(/([?&]password=)[^&]*/gi, '$1******')
    .replace(/(:\/\/[^:/]*):.*@/s, '$1:******@');
}

/** @param {Api.Table} definition */
const shown = definition => Object.fromEntries(
  Object.entries(definition).map(([key, value]) => [key, withoutPassword(value)]));

/**
 * Returns a field's URI, or a list if spaces separate several.
 * @param {FormData} form
 * @param {string} field
 */
export function urisOf(form, field) {
  const uris = String(form.get(field)).trim().split(/\s+/);
  return uris.length === 1 ? uris[0] : uris;
}

/**
 * The children are the form's own fields, and `valueOf` makes the definition from them.
 * @param {{component: Component, valueOf: (form: FormData) => Api.Table, children: unknown}} props
 */
export function NewParameter({component, valueOf, children}) {
  const vhosts = useVhosts();
  const {isWrong, submit} = useJsonForm('others', async (form, others) => {
    const [name, vhost] = [String(form.get('name')), String(form.get('vhost'))];
    await act(async () => {
      /** @type {Api.Named[]} */
      const existing = await ask(`/parameters${path(component.name, vhost)}?columns=name`);
      const text = `The ${component.noun} of this name loses its definition.`;
      if (existing.some(one => one.name === name) &&
          !await confirmed({title: `Replace ${name}?`, text, action: 'Replace'})) {
        return `${name} is unchanged.`;
      }
      const body = {value: {...valueOf(form), ...others}};
      await ask(`/parameters${path(component.name, vhost, name)}`, {method: 'PUT', body});
      location.hash = link(component.screen, vhost, name);
      return `The ${component.noun} ${name} is set.`;
    });
  });
  // The browser must not remember URIs, because they contain passwords.
  return vhosts && html`<details class="card"><summary>New ${component.noun}</summary>
    <form autocomplete="off" onSubmit=${submit}>
      <div class="row"><label>Name <input name="name" required/></label>
        <${VhostField} vhosts=${vhosts}/></div>
      ${children}
      <${JsonField} label="Other parameters" name="others" isWrong=${isWrong}
        example=${component.example}/>
      <button class="main">Create</button></form></details>`;
}

/** @param {{component: Component, title: string}} props */
export function Parameters({component, title}) {
  /** @type {Polled<Api.Parameter[]>} */
  const {value: all, refusal} =
    usePolled(signal => ask(`/parameters${path(component.name)}`, {signal}), [], 15);
  return html`<section class="card"><h2>${title}</h2><${Trouble} refusal=${refusal}/>
    ${all?.length === 0 ? html`<p class="dim">There are none.</p>` : html`<table>
      <thead><tr><th scope="col">Name</th><th scope="col" class="text">Definition</th></tr></thead>
      <tbody>${all?.map(one => html`<tr key=${path(one.vhost, one.name)}>
        <th scope="row"><a href=${link(component.screen, one.vhost, one.name)}>${one.name}</a>
          <${VhostTag} vhost=${one.vhost}/></th>
        <td class="text loose"><code>${JSON.stringify(shown(one.value))}</code></td></tr>`)}
      </tbody></table>`}</section>`;
}

/**
 * The screen of one parameter. `loss` says what deleting it loses, and `up` leads to the list. The
 * children show its links. Only policymakers may read the definition.
 * @param {{component: Component, vhost: string, name: string, isPolicymaker: boolean,
 *          up: {label: string, href: string}, loss: (definition: Api.Table) => string,
 *          children: unknown}} props
 */
export function Parameter({component, vhost, name, isPolicymaker, up, loss, children}) {
  const at = `/parameters${path(component.name, vhost, name)}`;
  /** @type {Polled<Api.Parameter | undefined>} */
  const {value: parameter, refusal} =
    usePolled(async signal => (isPolicymaker ? ask(at, {signal}) : undefined), [at], 15);
  const remove = async () => {
    const text = loss(parameter?.value ?? {});
    if (!await confirmed({title: `Delete ${name}?`, text, action: 'Delete'})) return;
    const gone = await act(() => ask(at, {method: 'DELETE'}).then(() => `${name} is deleted.`));
    if (gone) location.hash = up.href;
  };
  const isMissing = refusal?.status === 404;
  const why = isPolicymaker ? undefined : 'You need the tag "policymaker" for this.';
  return html`
    ${!isMissing && html`<${Trouble} refusal=${refusal}/>`}
    <header class="title"><p class="path"><a href=${up.href}>${up.label}</a></p>
      <h1>${name} <${VhostTag} vhost=${vhost}/></h1>
      <button class="danger" disabled=${!parameter || isMissing} title=${why}
        onClick=${remove}>Delete</button></header>
    ${children}
    <section class="card"><h2>Definition</h2>${why && html`<p class="dim">${why}</p>`}
      ${isMissing ? html`<p>There is no such ${component.noun} in ${vhost}.</p>`
        : html`<${Entries} table=${shown(parameter?.value ?? {})}/>`}</section>`;
}
