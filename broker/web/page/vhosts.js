// Virtual hosts: what is in them, who may enter, and what limits them.

import {html} from './libraries.js';
import {ask, may, usePolled} from './api.js';
import {link, path} from './address.js';
import {atLeast, counted, number} from './format.js';
import {Limits} from './limits.js';
import {useList, useVhosts} from './lists.js';
import {Trouble, act, confirmed, optionsOf} from './parts.js';

/** @import {OnForm} from './events.js' */
/** @import * as Api from './rows.js' */

const COLUMNS = 'name,description,tags,default_queue_type,tracing,messages,unavailable_queues';
/** @type {[string, string][]} */
const LIMITS = [['max-connections', 'Connections'], ['max-queues', 'Queues']];
const TYPES = ['classic', 'quorum', 'stream'];

/** @param {{about?: Partial<Api.Vhost>}} props */
const Fields = ({about = {}}) => html`
  <label>Description <input name="description" defaultValue=${about.description ?? ''}/></label>
  <label>Type of new queues <select name="default_queue_type">
    <option value="">the node's default</option>
    ${optionsOf(TYPES, about.default_queue_type)}</select></label>`;

/** @param {{known: string[]}} props */
function NewVhost({known}) {
  /** @param {OnForm} event */
  const submit = async event => {
    event.preventDefault();
    const {name: given, ...body} = Object.fromEntries(new FormData(event.currentTarget));
    const name = String(given);
    // What is put replaces what is there.
    if (known.includes(name)) {
      location.hash = link('vhosts', name);
      return;
    }
    const made = await act(() => ask(`/vhosts${path(name)}`, {method: 'PUT', body})
      .then(() => `${name} is created, and you have access to it.`));
    if (made) location.hash = link('vhosts', name);
  };
  return html`<details class="card"><summary>New virtual host</summary>
    <form class="row" onSubmit=${submit}><label>Name <input name="name" required/></label>
      <${Fields}/><button class="main">Create</button></form></details>`;
}

/** @param {Record<string, number> | undefined} limits */
const limitsText = limits => LIMITS.filter(([name]) => limits?.[name] != null)
  .map(([name, label]) => `${number(limits?.[name])} ${label.toLowerCase()}`).join(', ');

/** @param {import('./main.js').ScreenProps} props */
export function Vhosts({user, query}) {
  const {rows, refusal, search, head, pages} =
    useList('/vhosts', query, {columns: COLUMNS, seconds: 15});
  /** @type {Api.VhostLimits[] | undefined} */
  const limits = usePolled(signal => ask('/vhost-limits', {signal}), [], 15).value;
  const all = useVhosts();
  const isAdministrator = may(user, 'administrator');
  const of = new Map(limits?.map(one => [one.vhost, one.value]));
  return html`
    <${Trouble} refusal=${refusal}/>
    <section class="card"><header><h1>Virtual hosts</h1>${search('Find by name')}</header>
      <table><thead><tr>${head('Virtual host', 'name')}
          <th scope="col" class="text wide">Description</th>${head('Messages', 'messages')}
          <th scope="col" class="text wide">At most</th>
          <th><span class="unseen">Queues</span></th></tr></thead>
        <tbody>${rows?.map(one => html`<tr key=${one.name}>
          <th scope="row">${isAdministrator
            ? html`<a href=${link('vhosts', one.name)}>${one.name}</a>` : one.name}
            ${one.tracing && html`<span class="tag bad">traced</span>`}</th>
          <td class="text wide loose">${one.description}</td>
          <td>${(one.unavailable_queues ? atLeast : number)(one.messages ?? 0)}</td>
          <td class="text wide">${limitsText(of.get(one.name))}</td>
          <td><a href=${link('queues', one.name)}
            aria-label=${`Queues of ${one.name}`}>Queues</a></td></tr>`)}</tbody></table>
      ${pages}</section>
    ${isAdministrator && all && html`<${NewVhost} known=${all}/>`}`;
}

/** @param {{at: string, about: Api.Vhost, onSet: () => void}} props */
function About({at, about, onSet}) {
  /**
   * @param {Api.Table} body
   * @param {string} said
   */
  const put = async (body, said) => {
    await act(() => ask(at, {method: 'PUT', body}).then(() => said));
    onSet();
  };
  /** @param {OnForm} event */
  const submit = event => {
    event.preventDefault();
    const body = Object.fromEntries(new FormData(event.currentTarget));
    // The type that is shown may be the node's default, which must not become the host's own.
    if (body.default_queue_type === about.default_queue_type) delete body.default_queue_type;
    return put(body, `${about.name} is changed.`);
  };
  const trace = () => put({tracing: !about.tracing},
    about.tracing ? 'Tracing has stopped.' : 'Messages are traced.');
  return html`<section class="card"><h2>About</h2><form class="row" onSubmit=${submit}>
      <${Fields} about=${about}/><button>Save</button></form></section>
    <section class="card"><h2>Tracing</h2><p class="dim">A copy of every message that is published
        or delivered here goes to the exchange <code>amq.rabbitmq.trace</code>. That takes time:
        stop it when you have seen enough.</p>
      <button aria-pressed=${about.tracing} onClick=${trace}>
        ${about.tracing ? 'Stop tracing' : 'Trace messages'}</button></section>`;
}

/** @param {{permissions: Api.Permission[]}} props */
const Visitors = ({permissions}) => html`<section class="card"><h2>Users with access</h2>
  ${permissions.length === 0 ? html`<p class="dim">None.</p>` : html`<table><thead><tr>
      <th scope="col">User</th><th scope="col" class="text">Declare and delete</th>
      <th scope="col" class="text">Publish and bind</th><th scope="col" class="text">Consume</th>
    </tr></thead><tbody>${permissions.map(one => html`<tr key=${one.user}>
      <th scope="row"><a href=${link('users', one.user)}>${one.user}</a></th>
      ${[one.configure, one.write, one.read].map((pattern, i) => html`
        <td class="text loose" key=${i}>
          ${pattern ? html`<code>${pattern}</code>` : html`<span class="dim">none</span>`}</td>`)}
    </tr>`)}</tbody></table>`}</section>`;

/**
 * @param {string} name
 * @param {AbortSignal} signal
 */
async function load(name, signal) {
  const [about, permissions, limits, queues] = await Promise.all(
    [`/vhosts${path(name)}?columns=${COLUMNS}`, `/vhosts${path(name)}/permissions`,
      `/vhost-limits${path(name)}`, `/queues${path(name)}?page=1&page_size=1&columns=name`]
      .map(one => ask(one, {signal})));
  return {about, permissions, limits: limits[0]?.value ?? {}, queues: queues.total_count};
}

/** @param {import('./main.js').ScreenProps} props */
export function Vhost({names: [name]}) {
  const at = `/vhosts${path(name)}`;
  const {value, refusal, refresh} = usePolled(signal => load(name, signal), [name], 30);
  const remove = async () => {
    const messages = value?.about.unavailable_queues ? 'an unknown number of messages'
      : counted(value?.about.messages ?? 0, 'message');
    const text = `${counted(value?.queues ?? 0, 'queue')} with ${messages} are lost, ` +
      'and all exchanges and policies.';
    if (!await confirmed({title: `Delete ${name}?`, text, action: 'Delete all of it'})) return;
    const gone = await act(() => ask(at, {method: 'DELETE'}).then(() => `${name} is deleted.`));
    if (gone) location.hash = '#/vhosts';
  };
  if (refusal?.status === 404)
    return html`<section class="card"><h1>${name}</h1><p>There is no such virtual host.</p>
      <a href="#/vhosts">All virtual hosts</a></section>`;
  return html`
    <${Trouble} refusal=${refusal}/>
    <header class="title"><p class="path"><a href="#/vhosts">Virtual hosts</a></p><h1>${name}</h1>
      <a href=${link('queues', name)}>${value && counted(value.queues, 'queue')}</a>
      <button class="danger" disabled=${!value} onClick=${remove}>Delete</button></header>
    ${value && html`
      <${Visitors} permissions=${value.permissions}/>
      <${Limits} key=${JSON.stringify(value.limits)} at=${`/vhost-limits${path(name)}`}
        names=${LIMITS} limits=${value.limits} onSet=${refresh}/>
      <${About} key=${JSON.stringify(value.about.description)} at=${at} about=${value.about}
        onSet=${refresh}/>`}`;
}
