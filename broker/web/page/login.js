// The form that lets a user in.

import {html, useState} from './libraries.js';
import {Refusal, logIn} from './api.js';

/** @import {OnForm} from './events.js' */

/** @param {{onUser: (user: import('./api.js').User) => void}} props */
export function Login({onUser}) {
  const [refused, setRefused] = useState('');
  const [waits, setWaits] = useState(false);
  /** @param {OnForm} event */
  const submit = async event => {
    event.preventDefault();
    const form = new FormData(event.currentTarget);
    setWaits(true);
    setRefused('');
    try {
      onUser(await logIn(String(form.get('name')), String(form.get('password'))));
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      setRefused(error.status === 401 && error.message === 'Login failed'
        ? 'The user name or password is wrong.' : error.message);
      setWaits(false);
    }
  };
  return html`<main class="login"><form class="card" onSubmit=${submit}>
    <h1>Leveret</h1>
    <label>User
      <input name="name" autocomplete="username" autocapitalize="off" required autofocus/></label>
    <label>Password <input name="password" type="password" autocomplete="current-password"/></label>
    <p class="trouble" role="alert">${refused}</p>
    <button class="main" disabled=${waits}>Log in</button>
  </form></main>`;
}
