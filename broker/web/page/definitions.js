// Definitions as a file: saved, and imported once it is known what that changes.

import {html, useState} from './libraries.js';
import {Refusal, ask, usePolled} from './api.js';
import {path} from './address.js';
import {changesOf, faultOf, located} from './changes.js';
import {counted, number} from './format.js';
import {parse} from './json.js';
import {act} from './parts.js';

/** @import {EventAt, OnForm, OnInput, OnSelect} from './events.js' */
/** @import * as Api from './rows.js' */

const SHOWN = 20;

/**
 * @param {string} vhost '': all of the broker
 */
const placeOf = vhost => `/definitions${vhost && path(vhost)}`;

/** @param {string} vhost */
async function save(vhost) {
  const text = JSON.stringify(await ask(placeOf(vhost)), null, 2);
  const link = document.createElement('a');
  link.href = URL.createObjectURL(new Blob([text], {type: 'application/json'}));
  const day = new Date().toISOString().slice(0, 10);
  link.download = `definitions ${vhost.replace(/[^\w.-]+/g, '_')} ${day}.json`.replace(/ +/g, '-');
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60000);
  return `${link.download} is saved.`;
}

/**
 * What a file holds, and what that changes.
 * @param {File} file
 * @param {string} vhost
 */
async function previewImport(file, vhost) {
  let content;
  try {
    content = parse(await file.text());
  } catch (error) {
    throw new Refusal(0, `${file.name} is not JSON: ${/** @type {Error} */ (error).message}`);
  }
  const fault = faultOf(content);
  if (fault) throw new Refusal(0, `${file.name} ${fault}.`);
  const target = vhost || content.original_vhost_name;
  const present = await ask(placeOf(vhost));
  const changes = changesOf(vhost ? content : located(content), present, vhost !== '');
  return {content, changes, target};
}

/** @param {{title: string, names: string[]}} props */
function Names({title, names}) {
  const [all, setAll] = useState(false);
  const shown = all ? names : names.slice(0, SHOWN);
  if (!names.length) return null;
  return html`<h3>${title}</h3><ul class="names">
    ${shown.map((name, i) => html`<li key=${i}>${name}</li>`)}
    ${shown.length < names.length && html`<li><button class="quiet" onClick=${() => setAll(true)}>
      and ${number(names.length - shown.length)} more</button></li>`}</ul>`;
}

/** @param {{changes: import('./changes.js').Change[]}} props */
const Changes = ({changes}) => html`<div class="changes" role="status">
  ${!changes.length && html`<p>All of it is here already: the import changes nothing.</p>`}
  ${changes.map(({noun, added, changed, kept}) => html`<div key=${noun}>
    <${Names} title=${`${counted(added.length, `new ${noun}`)}`} names=${added}/>
    <${Names} title=${`${counted(changed.length, noun)} changed`} names=${changed}/>
    <${Names} title=${`${counted(kept.length, noun)} left as here, though the file differs`}
      names=${kept}/></div>`)}
  <p class="dim">An import deletes nothing.</p></div>`;

/** @param {{vhost: string}} props */
function Import({vhost}) {
  const [found, setFound] = useState(/** @type {any} */ (null));
  const [warnings, setWarnings] = useState(/** @type {string[]} */ ([]));
  // The same file, changed meanwhile, can be chosen again.
  /** @param {OnInput} event */
  const forget = event => {
    event.currentTarget.value = '';
    setFound(null);
  };
  /** @param {EventAt<{files: FileList}>} event */
  const look = async event => {
    const file = event.currentTarget.files[0];
    setFound(null);
    setWarnings([]);
    if (!file) return;
    await act(async () => {
      setFound(await previewImport(file, vhost));
      return 'Nothing has been changed yet.';
    });
  };
  /** @param {OnForm} event */
  const send = async event => {
    event.preventDefault();
    const form = event.currentTarget;
    const headers = {prefer: 'return=representation'};
    const done = await act(() => ask(placeOf(vhost), {method: 'POST', body: found.content, headers})
      .then(answer => {
        setWarnings(answer?.warnings ?? []);
        return answer ? 'The definitions are imported, with warnings.'
          : 'The definitions are imported.';
      }));
    if (!done) return;
    form.reset();
    setFound(null);
  };
  return html`<section class="card"><h2>Import</h2><form onSubmit=${send}>
    <label>File <input type="file" class="file" accept=".json,application/json"
      onClick=${forget} onChange=${look}/></label>
    ${found && html`${found.target && html`<p>
        It goes to the virtual host <b>${found.target}</b>.</p>`}
      <${Changes} changes=${found.changes}/>
      <button class="main" disabled=${!found.changes.length}>Import</button>`}</form>
    ${warnings.length > 0 && html`<h3>Warnings</h3>
      <ul>${warnings.map(line => html`<li>${line}</li>`)}</ul>`}</section>`;
}

export function Definitions() {
  const [vhost, setVhost] = useState('');
  /** @type {Api.Named[] | undefined} */
  const vhosts = usePolled(signal => ask('/vhosts?columns=name', {signal}), [], 60).value;
  return html`<section class="card"><h1>Definitions</h1>
      <p class="dim">Users, virtual hosts, queues, exchanges, bindings and policies, without
        messages. Of a single virtual host: its queues, exchanges, bindings and policies.</p>
      <div class="row"><label>Of <select value=${vhost}
          onChange=${(/** @type {OnSelect} */ event) => setVhost(event.currentTarget.value)}>
          <option value="">the whole broker</option>
          ${vhosts?.map(({name}) => html`<option key=${name} value=${name}>${name}</option>`)}
        </select></label>
        <button onClick=${() => act(() => save(vhost))}>Save as a file</button></div></section>
    <${Import} key=${vhost} vhost=${vhost}/>`;
}
