// The shovels: their status, their definitions, and the form that creates one.

import {html, useState} from './libraries.js';
import {may, usePolled} from './api.js';
import {path} from './address.js';
import {NewParameter, Parameter, Parameters, urisOf} from './link_parameters.js';
import {loadShovels} from './link_rows.js';
import {LinkTable} from './link_table.js';
import {Trouble} from './parts.js';

/** @import {OnSelect} from './events.js' */
/** @import {ScreenProps} from './main.js' */
/** @import * as Api from './rows.js' */

const SHOVEL = {
  name: 'shovel', noun: 'shovel', screen: 'dynamic-shovels',
  example: {'src-delete-after': 'queue-length', 'src-prefetch-count': 100},
};

/** @param {{end: 'src' | 'dest', label: string}} props */
function EndFields({end, label}) {
  const [type, setType] = useState('queue');
  return html`<div class="row">
    <label>${label} <select name=${`${end}-type`}
      onChange=${(/** @type {OnSelect} */ event) => setType(event.currentTarget.value)}>
      <option>queue</option><option>exchange</option></select></label>
    <label>Name <input name=${`${end}-name`} required/></label>
    ${type === 'exchange' && html`<label>Routing key <input name=${`${end}-key`}
      placeholder=${end === 'dest' ? "the message's own" : ''}/></label>`}
    <label class="grow">URI, if it is not in the shovel's virtual host <input name=${`${end}-uri`}
      placeholder="amqps://user:password@host/vhost"/></label></div>`;
}

/**
 * @param {FormData} form
 * @param {'src' | 'dest'} end
 * @returns {Api.Table}
 */
function endOf(form, end) {
  const type = String(form.get(`${end}-type`));
  const key = form.get(`${end}-key`);
  // An empty key binds a source. At the destination it would replace the message's own key.
  const hasKey = type === 'exchange' && (key !== '' || end === 'src');
  return {
    [`${end}-uri`]: urisOf(form, `${end}-uri`) || `amqp://${path(String(form.get('vhost')))}`,
    [`${end}-${type}`]: form.get(`${end}-name`),
    ...hasKey && {[`${end}-exchange-key`]: key},
  };
}

/** @param {FormData} form */
const shovelOf = form => ({...endOf(form, 'src'), ...endOf(form, 'dest')});

/**
 * Shows all shovels, or the one that the address names.
 * @param {ScreenProps} props
 */
function Status({names: [vhost, name], cluster}) {
  const {value, refusal, refresh} = usePolled(loadShovels, [], 2);
  const links = value?.filter(one => !name || (one.vhost === vhost && one.name === name));
  return html`<${Trouble} refusal=${refusal}/>
    <section class="card">${name ? html`<h2>Status</h2>` : html`<h1>Shovels</h1>`}
      <${LinkTable} links=${links} isCutOff=${cluster.isCutOff} onChange=${refresh}/></section>`;
}

/** @param {ScreenProps} props */
export const Shovels = props => html`
  ${may(props.user, 'monitoring')
    ? html`<${Status} ...${props}/>` : html`<${Parameters} component=${SHOVEL} title="Shovels"/>`}
  ${may(props.user, 'policymaker') && html`
    <${NewParameter} component=${SHOVEL} valueOf=${shovelOf}>
      <${EndFields} end="src" label="From"/><${EndFields} end="dest" label="To"/><//>`}`;

/** @param {Api.Table} definition */
const lossOf = definition => ('src-exchange' in definition
  ? "The shovel's own queue at the source is deleted, with the messages that wait in it."
  : 'Messages that it has not moved stay in the source queue.');

/** @param {ScreenProps} props */
export const Shovel = props => html`
  <${Parameter} component=${SHOVEL} vhost=${props.names[0]} name=${props.names[1]}
    isPolicymaker=${may(props.user, 'policymaker')} loss=${lossOf}
    up=${{label: 'Shovels', href: '#/shovels'}}>
    ${may(props.user, 'monitoring') && html`<${Status} ...${props}/>`}<//>`;
