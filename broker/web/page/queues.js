// All queues: found, put in order and cut into pages by the broker, however many there are.

import {html, useState} from './libraries.js';
import {Refusal, ask, usePolled} from './api.js';
import {change, link, path} from './address.js';
import {counted, number, placed} from './format.js';
import {VhostField, VhostInPath, useVhosts} from './lists.js';
import {COLUMNS, QueueTable, RECENT, keyOf} from './queue_table.js';
import {
  JsonField, Pages, Search, Trouble, act, confirmed, lack, orderBy, useJsonForm,
} from './parts.js';

/** @import {Polled} from './api.js' */
/** @import {OnInput} from './events.js' */
/** @import * as Api from './rows.js' */

const PAGE = 50;

/**
 * Does the same to each; where it goes wrong with one, the others follow all the same.
 * @param {Api.Queue[]} queues
 * @param {string} below `/contents` or nothing
 * @param {string} done
 */
async function deleteEach(queues, below, done) {
  const failed = [];
  for (const {vhost, name} of queues) {
    try {
      await ask(`/queues${path(vhost, name)}${below}`, {method: 'DELETE'});
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      failed.push(`${placed(name, vhost)}: ${error.message}`);
    }
  }
  const count = queues.length - failed.length;
  const said = `${counted(count, 'queue')} ${done}.`;
  if (failed.length) throw new Refusal(400, `${said} ${failed[0]}`);
  return said;
}

/** @param {{vhosts: string[], vhost?: string}} props */
function NewQueue({vhosts, vhost: chosen}) {
  const [type, setType] = useState('');
  const {isWrong, submit} = useJsonForm('arguments', async (form, args) => {
    const [name, vhost, age, size, exchange, key] =
      ['name', 'vhost', 'age', 'size', 'dead_letter_exchange', 'dead_letter_key']
        .map(field => String(form.get(field) ?? ''));
    const body = {durable: true, arguments: {
      ...args,
      ...(exchange || key) && {'x-dead-letter-exchange': exchange},
      ...key && {'x-dead-letter-routing-key': key},
      ...type && {'x-queue-type': type},
      ...age && {'x-max-age': age},
      ...size && {'x-max-length-bytes': Math.round(Number(size) * 1e6)},
    }};
    const made = await act(async () => {
      const at = `/queues${path(vhost, name)}`;
      await ask(at, {method: 'PUT', body});
      const {dead_letter_problem: problem} = await ask(`${at}?columns=dead_letter_problem`);
      const state = problem ? `is created, but ${problem}` : 'is ready for messages';
      return `${placed(name, vhost)} ${state}.`;
    });
    if (made) location.hash = link('queues', vhost, name);
  });
  return html`<details class="card"><summary>New queue</summary>
    <form class="row" onSubmit=${submit}>
      <label>Name <input name="name" required/></label>
      <${VhostField} vhosts=${vhosts} chosen=${chosen}/>
      <label>Type <select name="type"
        onChange=${(/** @type {OnInput} */ event) => setType(event.currentTarget.value)}>
        <option value="">the virtual host's default</option>
        <option>classic</option><option>quorum</option><option>stream</option></select></label>
      ${type === 'stream' ? html`
        <label>Maximum age <input name="age" placeholder="7D" pattern="[1-9][0-9]*[YMDhms]"
          title="A number and one of Y, M, D, h, m and s"/></label>
        <label>Maximum size in MB <input name="size" type="number" min="1" step="any"/></label>`
      : html`
        <label>Dead-letter exchange <input name="dead_letter_exchange"/></label>
        <label>Dead-letter routing key <input name="dead_letter_key"
          title="Without an exchange, this names the queue that gets the dead letters"/></label>`}
      <${JsonField} label="Arguments" name="arguments" isWrong=${isWrong}
        example=${{'x-message-ttl': 60000}}/>
      <button class="main">Create</button></form></details>`;
}

/** @param {{chosen: Map<string, Api.Queue>, onDone: () => void}} props */
function Actions({chosen, onDone}) {
  /**
   * @param {string} action
   * @param {string} text
   * @param {string} below
   * @param {string} done
   */
  const start = async (action, text, below, done) => {
    const queues = [...chosen.values()];
    // A search or another page may hide some of the chosen queues.
    const all = queues.map(({name, vhost}) => placed(name, vhost));
    const what = all.length === 1 ? all[0] : counted(all.length, 'queue');
    const names = all.length > 1 ? `${all.join(', ')}. ` : '';
    if (!await confirmed({title: `${action} ${what}?`, text: names + text, action})) return;
    await act(() => deleteEach(queues, below, done));
    onDone();
  };
  const purge = () =>
    start('Purge', 'All messages that are ready are lost.', '/contents', 'purged');
  const remove = () => start('Delete', 'Their messages and bindings are lost.', '', 'deleted');
  /** @param {keyof import('./parts.js').Rights} right */
  const lacking = right =>
    [...chosen.values()].map(one => lack(one.rights, right, one.name)).find(Boolean);
  const [noPurge, noDelete] = [lacking('read'), lacking('configure')];
  return html`
    <button disabled=${!chosen.size || noPurge} title=${noPurge} onClick=${purge}>Purge</button>
    <button class="danger" disabled=${!chosen.size || noDelete} title=${noDelete}
      onClick=${remove}>Delete</button>`;
}

/** @param {import('./main.js').ScreenProps} props */
export function Queues({names: [vhost], query}) {
  const [chosen, setChosen] = useState(/** @type {Map<string, Api.Queue>} */ (new Map()));
  const page = Number(query.get('page')) || 1;
  const name = query.get('name') ?? '';
  const order = {by: query.get('sort') ?? 'name', reverse: query.get('reverse') === 'true'};
  const asked = new URLSearchParams({
    page: String(page), page_size: String(PAGE), name, sort: order.by,
    sort_reverse: String(order.reverse), columns: `${COLUMNS},rights`,
  });
  const at = `/queues${vhost ? path(vhost) : ''}?${asked}&${RECENT}`;
  /** @type {Polled<Api.Page<Api.Queue>>} */
  const {value, refusal, refresh} = usePolled(signal => ask(at, {signal}), [at]);
  const vhosts = useVhosts();
  const found = value && (name ? `${number(value.filtered_count)} of ` : '') +
    number(value.total_count);

  /**
   * @param {Api.Queue} queue
   * @param {boolean} is
   */
  const choose = (queue, is) => {
    const next = new Map(chosen);
    if (is) next.set(keyOf(queue), queue);
    else next.delete(keyOf(queue));
    setChosen(next);
  };
  const done = () => {
    setChosen(new Map());
    refresh();
  };
  return html`
    <${Trouble} refusal=${refusal}/>
    <section class="card">
      <header><h1>Queues${vhost && ` in ${vhost}`}</h1>
        <${VhostInPath} screen="queues" vhosts=${vhosts} chosen=${vhost}/>
        <${Search} label="Find by name" value=${name}
          onChange=${(/** @type {string} */ text) => change({name: text, page: ''})}/>
        <span class="dim grow" role="status">${found}</span>
        <${Actions} chosen=${chosen} onDone=${done}/></header>
      <${QueueTable} queues=${value?.items} rows=${PAGE} order=${order}
        onOrder=${(/** @type {string} */ by) => orderBy(order, by)}
        chosen=${chosen} onChoose=${choose}/>
      ${value?.items.length === 0 && html`<p class="dim">
        ${name ? 'No queue has this in its name.' : vhosts?.length === 0
          ? 'You have access to no virtual host.' : 'There are no queues yet.'}</p>`}
      <${Pages} page=${page} pages=${value?.page_count}/>
    </section>
    ${vhosts && html`<${NewQueue} vhosts=${vhosts} vhost=${vhost}/>`}`;
}
