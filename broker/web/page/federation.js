// Federation: the status of its links, the upstreams, and the form that creates an upstream.

import {html} from './libraries.js';
import {may, usePolled} from './api.js';
import {link} from './address.js';
import {NewParameter, Parameter, Parameters, urisOf} from './link_parameters.js';
import {loadFederationLinks} from './link_rows.js';
import {LinkTable} from './link_table.js';
import {Trouble} from './parts.js';

/** @import {ScreenProps} from './main.js' */

const UPSTREAM = {
  name: 'federation-upstream', noun: 'upstream', screen: 'federation-upstreams',
  example: {'expires': 86400000, 'max-hops': 2},
};

/** @param {FormData} form */
const upstreamOf = form => ({
  uri: urisOf(form, 'uri'),
  ...Object.fromEntries(
    ['exchange', 'queue'].filter(key => form.get(key)).map(key => [key, form.get(key)])),
});

/**
 * Shows all links, or those of the upstream that the address names.
 * @param {ScreenProps} props
 */
function Status({names: [vhost, name], cluster}) {
  const {value, refusal, refresh} = usePolled(loadFederationLinks, [], 2);
  const links = value?.filter(one => !name || (one.vhost === vhost && one.upstream === name));
  return html`<${Trouble} refusal=${refusal}/>
    <section class="card">${name ? html`<h2>Links</h2>` : html`<h1>Federation links</h1>`}
      <${LinkTable} links=${links} isCutOff=${cluster.isCutOff} onChange=${refresh}/></section>`;
}

/** @param {ScreenProps} props */
export const Federation = props => html`
  ${may(props.user, 'monitoring') && html`<${Status} ...${props}/>`}
  ${may(props.user, 'policymaker') && html`
    <${Parameters} component=${UPSTREAM} title="Upstreams"/>
    <${NewParameter} component=${UPSTREAM} valueOf=${upstreamOf}><div class="row">
      <label class="grow">URI <input name="uri" required
        placeholder="amqps://user:password@host/vhost"/></label>
      <label>Exchange at the upstream <input name="exchange" placeholder="the same name"/></label>
      <label>Queue at the upstream <input name="queue" placeholder="the same name"/></label>
    </div><//>`}`;

/** @param {{vhost: string, name: string}} props */
function Usage({vhost, name}) {
  /** @param {string} scope */
  const form = scope => `${link('policies', vhost)}?${new URLSearchParams({
    'apply-to': scope, 'definition': JSON.stringify({'federation-upstream': name}),
  })}`;
  return html`<section class="card"><p>A policy selects what is linked to this upstream:
    ${' '}<a href=${form('exchanges')}>federate exchanges</a> or
    ${' '}<a href=${form('queues')}>federate queues</a>.</p></section>`;
}

const lossOf = () => 'Its links stop. Those of exchanges delete their queues at the upstream, ' +
  'with the messages that wait there.';

/** @param {ScreenProps} props */
export function Upstream(props) {
  const {user, names: [vhost, name]} = props;
  return html`<${Parameter} component=${UPSTREAM} vhost=${vhost} name=${name}
    isPolicymaker=${may(user, 'policymaker')} loss=${lossOf}
    up=${{label: 'Federation', href: '#/federation'}}>
    ${may(user, 'monitoring') && html`<${Status} ...${props}/>`}
    ${may(user, 'policymaker') && html`<${Usage} vhost=${vhost} name=${name}/>`}<//>`;
}
