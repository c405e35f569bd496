// The form that lets a user in, with a password or at an identity provider.

import {html, useEffect, useState} from './libraries.js';
import {Refusal, ask, logIn} from './api.js';

/** @import {OnForm} from './events.js' */

/**
 * The reply to GET /api/auth.
 * @typedef {{oauth_disable_basic_auth?: boolean,
 *            oauth_resource_servers?: import('./oauth.js').Server[]}} Ways
 */

/** An identity provider has sent the browser back. */
export const isReturning = () => new URLSearchParams(location.search).has('state');

/** @param {{onUser: (user: import('./api.js').User) => void}} props */
export function Login({onUser}) {
  const [refused, setRefused] = useState('');
  const [waits, setWaits] = useState(false);
  const [ways, setWays] = useState(/** @type {Ways | null} */ (null));
  /**
   * @param {() => Promise<void>} step
   * @param {string} [failed] replaces the broker's "Login failed"
   */
  const attempt = async (step, failed = 'The broker rejects the token. Its log says why.') => {
    setWaits(true);
    setRefused('');
    try {
      await step();
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      setRefused(error.status === 401 && error.message === 'Login failed' ? failed : error.message);
    }
    setWaits(false);
  };
  useEffect(() => {
    ask('/auth', {login: ''}).then(setWays, () => setWays({}));
    if (isReturning())
      attempt(async () => onUser(await (await import('./oauth.js')).finishLogin()));
  }, []);
  /** @param {OnForm} event */
  const submit = event => {
    event.preventDefault();
    const form = new FormData(event.currentTarget);
    attempt(async () => onUser(await logIn(String(form.get('name')), String(form.get('password')))),
      'The user name or password is wrong.');
  };
  const servers = ways?.oauth_resource_servers ?? [];
  const hasForm = !ways?.oauth_disable_basic_auth;
  return ways && html`<main class="login"><form class="card" onSubmit=${submit}>
    <h1>Leveret</h1>
    ${hasForm && html`<label>User
      <input name="name" autocomplete="username" autocapitalize="off" required autofocus/></label>
    <label>Password
      <input name="password" type="password" autocomplete="current-password"/></label>`}
    <p class="trouble" role="alert">${refused}</p>
    ${hasForm && html`<button class="main" disabled=${waits}>Log in</button>`}
    ${servers.map(server => html`<button key=${server.id} type="button" disabled=${waits}
      class=${hasForm ? undefined : 'main'}
      onClick=${() => attempt(async () => (await import('./oauth.js')).beginLogin(server))}>
      Log in with ${servers.length > 1 ? server.label : 'single sign-on'}</button>`)}
  </form></main>`;
}
