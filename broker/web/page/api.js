// The HTTP API, in the name of the user who has logged in.

import {useEffect, useRef, useState} from './libraries.js';
import {parse} from './json.js';

/** @typedef {{name: string, tags: string[]}} User */

// A tab's own storage: the login outlives a reload, and ends with the tab. The value is that of
// the header `authorization`.
const KEY = 'leveret.login';

/** What the broker, or the way to it, says no with. */
export class Refusal extends Error {
  /**
   * @param {number} status 0: nothing was answered
   * @param {string} reason
   */
  constructor(status, reason) {
    super(reason);
    this.status = status;
    /**
     * If a screen still shows an earlier response, this is the time of that response.
     * @type {number | undefined}
     */
    this.staleSince = undefined;
  }
}

/**
 * Sends one request; `path` is behind /api. Resolves to its JSON, or null where there is none.
 * `missing` replaces the broker's reason for a 404.
 * @param {string} path
 * @param {{method?: string, body?: unknown, login?: string, headers?: Record<string, string>,
 *          missing?: string, signal?: AbortSignal}} [options]
 * @returns {Promise<any>}
 */
export async function ask(path, options = {}) {
  const login = options.login ?? sessionStorage.getItem(KEY) ?? '';
  // A browser resolves these names as steps in the path, and would address another object.
  if (/\/\.\.?(\/|$)/.test(path.split('?')[0]))
    throw new Refusal(400, 'A browser cannot send the names "." and "..". Use leveret ctl.');
  let response;
  try {
    // Relative to the page: it may stand below any path.
    response = await fetch('api' + path, {
      method: options.method ?? 'GET',
      headers: {authorization: login, ...options.headers},
      body: options.body === undefined ? undefined : JSON.stringify(options.body),
      credentials: 'omit',
      signal: options.signal,
    });
  } catch (error) {
    if (options.signal?.aborted) throw error;
    throw new Refusal(0, 'The broker does not respond.');
  }
  const text = await response.text();
  const isJson = response.headers.get('content-type')?.includes('json');
  const value = text && isJson ? parse(text) : null;
  if (response.ok) return value;
  if (response.status === 401 && value?.error === 'not_authorized' && !options.login) logOut();
  if (response.status === 404 && options.missing) throw new Refusal(404, options.missing);
  throw new Refusal(response.status, value?.reason ?? `The broker replies ${response.status}.`);
}

/**
 * @param {string} name
 * @param {string} password
 * @returns {Promise<User>}
 */
export async function logIn(name, password) {
  const octets = new TextEncoder().encode(`${name}:${password}`);
  return adopt(`Basic ${btoa(Array.from(octets, octet => String.fromCharCode(octet)).join(''))}`);
}

/** @param {string} token */
export const logInWithToken = token => adopt(`Bearer ${token}`);

/**
 * Keeps the login for all later requests, if the broker accepts it.
 * @param {string} login
 * @returns {Promise<User>}
 */
async function adopt(login) {
  const user = await ask('/whoami', {login});
  sessionStorage.setItem(KEY, login);
  return user;
}

/** Forgets the login; whoever listens for `leveret-logout` shows the form again. */
export function logOut() {
  sessionStorage.removeItem(KEY);
  dispatchEvent(new Event('leveret-logout'));
}

export const hasLogin = () => sessionStorage.getItem(KEY) !== null;
export const hasToken = () => sessionStorage.getItem(KEY)?.startsWith('Bearer ') ?? false;

/**
 * @param {User} user
 * @param {string} tag
 */
export const may = (user, tag) => user.tags.includes(tag) || user.tags.includes('administrator');

/**
 * @template T
 * @typedef {{value?: T, refusal?: Refusal, refresh: () => void}} Polled
 */

/**
 * What `load` resolves to, asked again every few seconds while the page is seen. What was there
 * stays until the next answer, so nothing jumps.
 * @template T
 * @param {(signal: AbortSignal) => Promise<T>} load
 * @param {unknown[]} inputs what `load` depends on
 * @param {number} [seconds]
 * @returns {Polled<T>}
 */
export function usePolled(load, inputs, seconds = 5) {
  const [answer, setAnswer] = useState(/** @type {{value?: T, refusal?: Refusal}} */ ({}));
  const [round, setRound] = useState(0);
  const loadedAt = useRef(/** @type {number | undefined} */ (undefined));
  const loadedFor = useRef(inputs);
  useEffect(() => {
    const ending = new AbortController();
    let timer = 0;
    const go = async () => {
      clearTimeout(timer);
      if (document.hidden) return;
      try {
        const value = await load(ending.signal);
        if (ending.signal.aborted) return;
        loadedAt.current = Date.now();
        loadedFor.current = inputs;
        setAnswer({value});
      } catch (error) {
        if (ending.signal.aborted) return;
        if (!(error instanceof Refusal)) throw error;
        // The rows of another choice must not stay below the label of this one.
        const isSame = inputs.every((one, at) => Object.is(one, loadedFor.current[at]));
        error.staleSince = isSame ? loadedAt.current : undefined;
        setAnswer(before => ({value: isSame ? before.value : undefined, refusal: error}));
      }
      if (!ending.signal.aborted) timer = setTimeout(go, seconds * 1000);
    };
    go();
    document.addEventListener('visibilitychange', go, {signal: ending.signal});
    return () => {
      ending.abort();
      clearTimeout(timer);
    };
  }, [...inputs, round]);
  return {...answer, refresh: () => setRound(before => before + 1)};
}
