// The form that sets a policy, with a preview of the names that its pattern matches.

import {html, useState} from './libraries.js';
import {ask, usePolled} from './api.js';
import {link, path} from './address.js';
import {counted, number, placed} from './format.js';
import {act, confirmed, objectOf, useJsonForm} from './parts.js';
import {Losses} from './policy_losses.js';

/** @import {Polled} from './api.js' */
/** @import {OnInput, OnSelect} from './events.js' */
/** @import * as Api from './rows.js' */

const SHOWN = 10;
const QUEUE_TYPES = ['classic_queues', 'quorum_queues', 'streams'];

/** Each kind has its path in the HTTP API, the tag that may change it, and its `apply-to` words. */
export const KINDS = {
  regular: {
    at: '/policies', noun: 'policy', tag: 'policymaker', query: '',
    scopes: ['queues', 'exchanges', 'all', ...QUEUE_TYPES],
  },
  operator: {
    at: '/operator-policies', noun: 'operator policy', tag: 'administrator',
    query: '?operator=true', scopes: ['queues', 'all', ...QUEUE_TYPES],
  },
};
/** @typedef {keyof typeof KINDS} Kind */

/**
 * Maps each type of queue that the policy does not apply to, to the reason.
 * @param {string} scope
 * @param {string} definition
 * @param {Record<string, string[]>} typesOfKeys
 */
function skippingTypes(scope, definition, typesOfKeys) {
  // The keys that only some types support say which types the policy is meant for.
  const keys = Object.keys(objectOf(definition) ?? {})
    .filter(one => Object.hasOwn(typesOfKeys, one) && typesOfKeys[one].length < QUEUE_TYPES.length);
  /** @type {Map<string, string>} */
  const reasons = new Map();
  for (const [at, type] of ['classic', 'quorum', 'stream'].entries()) {
    if (QUEUE_TYPES.includes(scope) && scope !== QUEUE_TYPES[at])
      reasons.set(type, `it applies only to ${scope.replace('_', ' ')}`);
    else if (keys.length > 0 && !keys.some(one => typesOfKeys[one].includes(type)))
      reasons.set(type, `they do not support ${keys.join(' or ')}`);
  }
  return reasons;
}

/**
 * @param {{vhost: string, pattern: string, noun: 'queue' | 'exchange',
 *          skipping?: Map<string, string>}} props
 */
function Preview({vhost, pattern, noun, skipping = new Map()}) {
  // Lists ignore case unless they are told otherwise, and policies do not.
  const at = `/${noun}s${path(vhost)}?${new URLSearchParams({
    page: '1', page_size: String(SHOWN), use_regex: 'true', name: `(?-i)${pattern}`,
    columns: 'name,type',
  })}`;
  /** @type {Polled<Api.Page<{name: string, type: string}>>} */
  const {value, refusal} = usePolled(signal => ask(at, {signal}), [at], 15);
  if (refusal) return html`<p class="trouble">${refusal.message.replace(/^name/, 'This')}</p>`;
  if (!value) return null;
  const more = value.filtered_count - value.items.length;
  return html`<div role="status">
    <p>It matches ${number(value.filtered_count)} of ${counted(value.total_count, noun)}.</p>
    <ul class="names">${value.items.map(({name, type}) => html`<li key=${name}>
      <a href=${link(`${noun}s`, vhost, name || 'amq.default')}>
        ${name || 'the default exchange'}</a>
      ${skipping.has(type) && html`<span class="tag bad">skips the policy</span>`}</li>`)}
      ${more > 0 && html`<li class="dim">and ${number(more)} more</li>`}</ul>
    ${[...skipping].map(([type, reason]) => html`<p class="dim" key=${type}>
      ${`Queues of the type ${type} skip the whole policy, because ${reason}.`}</p>`)}</div>`;
}

/**
 * @param {{label: string, name: string, options: string[], value: string,
 *          onChange: (value: any) => void}} props
 */
const Choice = ({label, name, options, value, onChange}) => html`<label>${label}
  <select name=${name} value=${value}
    onChange=${(/** @type {OnSelect} */ event) => onChange(event.currentTarget.value)}>
    ${options.map(one => html`<option key=${one} value=${one}>${one}</option>`)}</select></label>`;

/**
 * `draft` and `definition` are the form's first contents. If the draft has a name, the form
 * changes that policy.
 * @param {{kinds: Kind[], all: Record<Kind, Api.Policy[]>, vhosts: string[],
 *          draft: Partial<Api.Policy>, definition: string, onSet: () => void}} props
 */
export function PolicyForm({kinds, all, vhosts, draft, definition: firstDefinition, onSet}) {
  const [kind, setKind] = useState(kinds[0]);
  const [vhost, setVhost] = useState(draft.vhost ?? vhosts[0]);
  const [pattern, setPattern] = useState(draft.pattern ?? '');
  const [wantedScope, setScope] = useState(draft['apply-to'] ?? 'queues');
  const [name, setName] = useState(draft.name ?? '');
  const [priority, setPriority] = useState(draft.priority ?? 0);
  const [typed, setTyped] = useState(firstDefinition);
  /** @type {Polled<{policy_keys?: Record<string, string[]>}>} */
  const {value: overview} =
    usePolled(signal => ask('/overview?columns=policy_keys', {signal}), [], 600);
  const {at, noun, scopes} = KINDS[kind];
  const isNew = draft.name === undefined;
  const scope = scopes.includes(wantedScope) ? wantedScope : scopes[0];
  const {isWrong, submit} = useJsonForm('definition', async (_form, definition) => {
    if (isNew && all[kind].some(one => one.vhost === vhost && one.name === name)) {
      const text = `The ${noun} of this name loses its pattern and its definition.`;
      if (!await confirmed({title: `Replace ${name}?`, text, action: 'Replace'})) return;
    }
    const body = {pattern, definition, priority, 'apply-to': scope};
    await act(() => ask(at + path(vhost, name), {method: 'PUT', body})
      .then(() => `The ${noun} ${placed(name, vhost)} is set.`));
    onSet();
  });
  const skipping = skippingTypes(scope, typed, overview?.policy_keys ?? {});
  /** @param {'queue' | 'exchange'} of */
  const preview = of => html`<${Preview} key=${of} vhost=${vhost} pattern=${pattern} noun=${of}
    skipping=${of === 'queue' ? skipping : undefined}/>`;
  return html`<section class="card"><h2>${isNew ? 'Set a policy' : `Change this ${noun}`}</h2>
    <form onSubmit=${submit}><div class="row">
      ${kinds.length > 1 && html`<${Choice} label="Kind" name="kind" options=${kinds}
        value=${kind} onChange=${setKind}/>`}
      ${isNew && html`<label>Name <input name="name" required
          onInput=${(/** @type {OnInput} */ event) => setName(event.currentTarget.value)}/></label>
        <${Choice} label="Virtual host" name="vhost" options=${vhosts} value=${vhost}
          onChange=${setVhost}/>`}
      <label>Pattern <input name="pattern" placeholder="^tasks\\." required=${isNew}
        value=${pattern}
        onInput=${(/** @type {OnInput} */ event) => setPattern(event.currentTarget.value)}/></label>
      <${Choice} label="Applies to" name="apply-to" options=${scopes} value=${scope}
        onChange=${setScope}/>
      <label>Priority <input name="priority" type="number"
        defaultValue=${String(draft.priority ?? 0)} onInput=${(/** @type {OnInput} */ event) =>
          setPriority(Number(event.currentTarget.value))}/></label></div>
    <label>Definition, as JSON <input name="definition" required defaultValue=${firstDefinition}
      onInput=${(/** @type {OnInput} */ event) => setTyped(event.currentTarget.value)}
      placeholder=${scope === 'exchanges' ? '{"alternate-exchange": "unrouted"}'
        : '{"max-length": 10000}'} aria-invalid=${isWrong}/></label>
    <p class="trouble" role="alert">${isWrong && 'The definition is not a JSON object.'}</p>
    ${pattern && html`
      ${scope !== 'exchanges' && preview('queue')}
      ${kind === 'regular' && ['exchanges', 'all'].includes(scope) && preview('exchange')}`}
    ${(pattern || !isNew) && scope !== 'exchanges' && html`<${Losses} kind=${kind}
      policy=${{name, vhost, pattern, priority, definition: objectOf(typed) ?? {}}}
      others=${all[kind]} skipping=${skipping}/>`}
    <button class="main">Set</button></form></section>`;
}
