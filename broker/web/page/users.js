// Users: who may log in, and as what.

import {html} from './libraries.js';
import {Refusal, ask, usePolled} from './api.js';
import {change, link, only, path} from './address.js';
import {number} from './format.js';
import {Head, Pages, Search, Trouble, act, optionsOf, orderBy} from './parts.js';

/** @import {Polled} from './api.js' */
/** @import {OnForm} from './events.js' */
/** @import * as Api from './rows.js' */

const PAGE = 50;
/** What each allows. */
const TAGS = [
  ['management', 'this page, for the virtual hosts that the user may access'],
  ['policymaker', 'also policies'],
  ['monitoring', 'also connections of others, and nodes'],
  ['administrator', 'all of it'],
];

/** @param {{tags: string[]}} props */
export const TagFields = ({tags}) => html`<fieldset><legend>On this page and the HTTP API</legend>
  ${TAGS.map(([tag, what]) => html`<label class="check" key=${tag}>
    <input type="checkbox" name="tag" value=${tag} defaultChecked=${tags.includes(tag)}/>
    <span>${tag} <span class="dim">${what}</span></span></label>`)}
  <label>Other tags, with commas between
    <input name="others" defaultValue=${tags.filter(one => !TAGS.some(([tag]) => tag === one))
      .join(', ')}/></label></fieldset>`;

/**
 * What was chosen in TagFields.
 * @param {FormData} form
 */
export const tagsOf = form => [
  ...form.getAll('tag').map(String),
  ...String(form.get('others')).split(',').map(one => one.trim()).filter(Boolean),
];

/**
 * @param {FormData} form
 * @returns {Promise<string>}
 */
async function addUser(form) {
  const [name, password, vhost] = ['name', 'password', 'vhost'].map(one => String(form.get(one)));
  const asked = new URLSearchParams(
    {page: '1', page_size: '1', columns: 'name', use_regex: 'true', name: only(name)});
  // What is put replaces what is there.
  if ((await ask(`/users?${asked}`)).filtered_count)
    throw new Refusal(400, `There is a user ${name} already.`);
  const body = {tags: tagsOf(form), ...(password && {password})};
  await ask(`/users${path(name)}`, {method: 'PUT', body});
  if (vhost) {
    const all = {configure: '.*', write: '.*', read: '.*'};
    await ask(`/permissions${path(vhost, name)}`, {method: 'PUT', body: all});
  }
  return password ? `${name} may log in.`
    : `${name} has no password, and can log in only with a certificate.`;
}

/** @param {{vhosts: string[]}} props */
function NewUser({vhosts}) {
  /** @param {OnForm} event */
  const submit = async event => {
    event.preventDefault();
    const form = new FormData(event.currentTarget);
    if (await act(() => addUser(form))) location.hash = link('users', String(form.get('name')));
  };
  return html`<details class="card"><summary>New user</summary><form onSubmit=${submit}>
    <div class="row"><label>Name <input name="name" autocomplete="off" required/></label>
      <label>Password <input name="password" type="password" autocomplete="new-password"
        placeholder="none: certificates only"/></label>
      <label>May do everything in <select name="vhost">
        <option value="">no virtual host yet</option>
        ${optionsOf(vhosts)}</select></label></div>
    <${TagFields} tags=${[]}/>
    <button class="main">Create</button></form></details>`;
}

/** @param {import('./main.js').ScreenProps} props */
export function Users({query}) {
  const page = Number(query.get('page')) || 1;
  const name = query.get('name') ?? '';
  const order = {by: 'name', reverse: query.get('reverse') === 'true'};
  const asked = new URLSearchParams({
    page: String(page), page_size: String(PAGE), name, columns: 'name,tags,limits',
    sort: order.by, sort_reverse: String(order.reverse),
  });
  /** @type {Polled<Api.Page<Api.Account>>} */
  const {value, refusal} =
    usePolled(signal => ask(`/users?${asked}`, {signal}), [String(asked)], 15);
  /** @type {Api.Named[] | undefined} */
  const shutOut = usePolled(
    signal => ask('/users/without-permissions?columns=name', {signal}), [], 15).value;
  /** @type {Api.Named[] | undefined} */
  const vhosts = usePolled(signal => ask('/vhosts?columns=name', {signal}), [], 60).value;
  const entersNone = new Set(shutOut?.map(one => one.name));
  return html`
    <${Trouble} refusal=${refusal}/>
    <section class="card"><header><h1>Users</h1>
        <${Search} label="Find by name" value=${name}
          onChange=${(/** @type {string} */ text) => change({name: text, page: ''})}/>
        <span class="dim grow" role="status">${number(value?.filtered_count)}</span></header>
      <table><thead><tr>
        <${Head} by="name" order=${order}
          onOrder=${(/** @type {string} */ by) => orderBy(order, by)}>User<//>
        <th scope="col" class="text">Tags</th>
        <th scope="col" class="text wide">Limits</th></tr></thead>
        <tbody>${value?.items.map(one => html`<tr key=${one.name}>
          <th scope="row"><a href=${link('users', one.name)}>${one.name}</a>
            ${entersNone.has(one.name) && html`
              <span class="tag bad">has no virtual host</span>`}</th>
          <td class="text loose">${one.tags.join(', ') || html`
            <span class="dim">none: AMQP alone</span>`}</td>
          <td class="text wide">${Object.entries(one.limits)
            .map(([limit, most]) => `${limit} ${number(Number(most))}`).join(', ')}</td>
        </tr>`)}</tbody></table>
      <${Pages} page=${page} pages=${value?.page_count}/></section>
    ${vhosts && html`<${NewUser} vhosts=${vhosts.map(one => one.name)}/>`}`;
}
