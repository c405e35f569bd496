// Limits of a user or a virtual host: numbers, or nothing.

import {html} from './libraries.js';
import {ask} from './api.js';
import {act} from './parts.js';

/** @import {OnForm} from './events.js' */

/**
 * `at`: where the HTTP API has them; `names`: what each is called there, and on the page.
 * @param {{at: string, names: [string, string][], limits: Record<string, number>,
 *          onSet: () => void}} props
 */
export function Limits({at, names, limits, onSet}) {
  /** @param {OnForm} event */
  const submit = async event => {
    event.preventDefault();
    const form = new FormData(event.currentTarget);
    await act(async () => {
      for (const [name] of names) {
        const wanted = String(form.get(name));
        if (wanted === String(limits[name] ?? '')) continue;
        const value = Number(wanted);
        await ask(`${at}/${name}`,
          wanted === '' ? {method: 'DELETE'} : {method: 'PUT', body: {value}});
      }
      return 'The limits are set.';
    });
    onSet();
  };
  return html`<section class="card"><h2>Limits</h2><form class="row" onSubmit=${submit}>
    ${names.map(([name, label]) => html`<label key=${name}>${label}
      <input name=${name} type="number" min="0" placeholder="no limit"
        defaultValue=${limits[name] ?? ''}/></label>`)}
    <button>Set</button></form></section>`;
}
