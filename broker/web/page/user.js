// One user: login, tags, permissions, limits.

import {html} from './libraries.js';
import {ask, usePolled} from './api.js';
import {path} from './address.js';
import {Limits} from './limits.js';
import {VhostField} from './lists.js';
import {Trouble, act, confirmed} from './parts.js';
import {TagFields, tagsOf} from './users.js';

/** @import {OnForm} from './events.js' */
/** @import * as Api from './rows.js' */

/** @type {[string, string][]} */
const LIMITS = [['max-connections', 'Connections'], ['max-channels', 'Channels']];

/** @param {{at: string, known: Api.Account, onSet: () => void}} props */
function Login({at, known, onSet}) {
  /** @param {OnForm} event */
  const submit = async event => {
    event.preventDefault();
    const fields = event.currentTarget;
    const form = new FormData(fields);
    const password = String(form.get('password'));
    const {password_hash, hashing_algorithm} = known;
    // A request without a password or a hash clears the password.
    const kept = form.has('none') ? {} : {password_hash, hashing_algorithm};
    const login = password ? {password} : kept;
    const done = await act(async () => {
      await ask(at, {method: 'PUT', body: {tags: tagsOf(form), ...login}});
      return `${known.name} is changed.`;
    });
    if (done) fields.reset();
    onSet();
  };
  return html`<section class="card"><h2>Login</h2>
    <form key=${`${known.tags} ${known.password_hash}`} onSubmit=${submit}>
    <input hidden readonly name="name" autocomplete="username" value=${known.name}/>
    <div class="row"><label>New password <input name="password" type="password"
        autocomplete="new-password" placeholder=${known.password_hash ? 'as it is' : 'none'}/>
      </label><label class="check"><input type="checkbox" name="none"
        defaultChecked=${!known.password_hash}/> <span>No password: certificates only</span></label>
    </div><${TagFields} tags=${known.tags}/>
    <button class="main">Save</button></form></section>`;
}

/**
 * Rows of permissions, and a form for another one. `fields`: names of the HTTP API, with what the
 * page calls them.
 * @param {{title: string, about: string, rows: Record<string, string>[], vhosts: string[],
 *          fields: [string, string, string][],
 *          onPut: (vhost: string, body: Api.Table) => Promise<unknown>,
 *          onRemove: (row: Record<string, string>) => Promise<unknown>, refresh: () => void}} props
 */
function Permissions({title, about, rows, vhosts, fields, onPut, onRemove, refresh}) {
  /** @param {OnForm} event */
  const submit = async event => {
    event.preventDefault();
    const {vhost, ...body} = Object.fromEntries(new FormData(event.currentTarget));
    await act(() => onPut(String(vhost), body).then(() => 'The permissions are set.'));
    refresh();
  };
  /** @param {Record<string, string>} row */
  const remove = async row => {
    await act(() => onRemove(row).then(() => 'The permissions are removed.'));
    refresh();
  };
  return html`<section class="card"><h2>${title}</h2><p class="dim">${about}</p>
    ${rows.length > 0 && html`<table><thead><tr><th scope="col">Virtual host</th>
        ${fields.map(([, label]) => html`<th scope="col" class="text" key=${label}>${label}</th>`)}
        <th><span class="unseen">Remove</span></th></tr></thead>
      <tbody>${rows.map(row => html`<tr key=${path(row.vhost, row.exchange)}>
        <th scope="row">${row.vhost}</th>
        ${fields.map(([name]) => html`<td class="text loose" key=${name}>
          ${row[name] ? html`<code>${row[name]}</code>` : html`<span class="dim">none</span>`}
        </td>`)}
        <td><button class="quiet" aria-label=${`Remove ${row.vhost} ${row.exchange ?? ''}`}
          onClick=${() => remove(row)}>Remove</button></td></tr>`)}</tbody></table>`}
    <form class="row" onSubmit=${submit}><${VhostField} vhosts=${vhosts}/>
      ${fields.map(([name, label, usual]) => html`<label key=${name}>${label}
        <input name=${name} size="12" defaultValue=${usual}/></label>`)}
      <button>Set</button></form></section>`;
}

/**
 * @param {string} name
 * @param {AbortSignal} signal
 */
async function load(name, signal) {
  const at = `/users${path(name)}`;
  const [about, permissions, topics, limits, vhosts] = await Promise.all(
    [at, `${at}/permissions`, `${at}/topic-permissions`, `/user-limits${path(name)}`,
      '/vhosts?columns=name'].map(one => ask(one, {signal})));
  return {about, permissions, topics, limits: limits[0]?.value ?? {},
    vhosts: vhosts.map((/** @type {Api.Named} */ one) => one.name)};
}

/** @param {import('./main.js').ScreenProps} props */
export function User({user, names: [name]}) {
  const at = `/users${path(name)}`;
  const {value, refusal, refresh} = usePolled(signal => load(name, signal), [name], 30);
  const remove = async () => {
    const text = name === user.name ? 'This is you: you are logged out.'
      : 'The user cannot log in any more. Queues and messages stay.';
    if (!await confirmed({title: `Delete ${name}?`, text, action: 'Delete'})) return;
    const gone = await act(() => ask(at, {method: 'DELETE'}).then(() => `${name} is deleted.`));
    if (gone) location.hash = '#/users';
  };
  if (refusal?.status === 404)
    return html`<section class="card"><h1>${name}</h1><p>There is no such user.</p>
      <a href="#/users">All users</a></section>`;
  const shared = value && {vhosts: value.vhosts, refresh};
  return html`
    <${Trouble} refusal=${refusal}/>
    <header class="title"><p class="path"><a href="#/users">Users</a></p><h1>${name}</h1>
      <button class="danger" disabled=${!value} onClick=${remove}>Delete</button></header>
    ${value && html`
      <${Permissions} title="Permissions" ...${shared} rows=${value.permissions}
        about="Regular expressions for the names of queues and exchanges. An empty one allows none."
        fields=${[['configure', 'Declare and delete', '.*'], ['write', 'Publish and bind', '.*'],
          ['read', 'Consume', '.*']]}
        onPut=${(/** @type {string} */ vhost, /** @type {Api.Table} */ body) =>
          ask(`/permissions${path(vhost, name)}`, {method: 'PUT', body})}
        onRemove=${(/** @type {Api.Permission} */ row) =>
          ask(`/permissions${path(row.vhost, name)}`, {method: 'DELETE'})}/>
      <${Login} at=${at} known=${value.about} onSet=${refresh}/>
      <${Permissions} title="Topic permissions" ...${shared} rows=${value.topics}
        about="Regular expressions for routing keys at one exchange. Without them, all are allowed."
        fields=${[['exchange', 'Exchange', 'amq.topic'], ['write', 'Publish with keys', '.*'],
          ['read', 'Bind with keys', '.*']]}
        onPut=${(/** @type {string} */ vhost, /** @type {Api.Table} */ body) =>
          ask(`/topic-permissions${path(vhost, name)}`, {method: 'PUT', body})}
        onRemove=${(/** @type {Api.TopicPermission} */ row) =>
          ask(`/topic-permissions${path(row.vhost, name, row.exchange)}`, {method: 'DELETE'})}/>
      <${Limits} key=${JSON.stringify(value.limits)} at=${`/user-limits${path(name)}`}
        names=${LIMITS} limits=${value.limits} onSet=${refresh}/>`}`;
}
