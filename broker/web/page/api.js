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

// A request may take as long as it needs while the broker responds to others. After this many
// seconds without any response, the page sends a probe, and then it gives up.
const PROBE_SECONDS = 2;
const SILENT_SECONDS = 8;
// A load that has failed is repeated after this many seconds at the latest.
const RETRY_SECONDS = 2;

let responses = 0;

/**
 * Fetches a response with its text, unless the broker stays silent. It counts the timer's ticks,
 * because a browser that sleeps has not waited for the broker.
 * @param {string} path
 * @param {RequestInit} init
 */
async function exchange(path, init) {
  const ending = new AbortController();
  /** @type {(to: string, how: RequestInit) => Promise<Response>} */
  const send = (to, how) => fetch('api' + to, {
    ...how, credentials: 'omit',
    signal: AbortSignal.any([ending.signal, how.signal ?? ending.signal]),
  }).then(response => (++responses, response));
  let [seen, silent] = [responses, 0];
  const timer = setInterval(() => {
    silent = seen === responses ? silent + 1 : 0;
    seen = responses;
    if (silent === PROBE_SECONDS) send('/version', {cache: 'no-store'}).catch(() => {});
    if (silent === SILENT_SECONDS) ending.abort();
  }, 1000);
  try {
    const response = await send(path, init);
    return {response, text: await response.text()};
  } finally {
    clearInterval(timer);
    ending.abort();
  }
}

/** @param {string} text */
const utf8Of = text =>
  Array.from(new TextEncoder().encode(text), byte => String.fromCharCode(byte)).join('');

/**
 * The broker's reasons have RabbitMQ's Erlang terms, such as [{<<"a">>,1}].
 * @param {string} reason
 */
const withoutTerms = reason => reason.replace(/<<(".*?")>>/g, '$1')
  .replace(/\[(\{".*\})\]/g, (_, list) =>
    list.replace(/\{("[^"]*"),(.*?)\}(,|$)/g, '$1: $2$3 ').trim())
  .replace(/^Validation failed\s+/, 'Validation failed: ');

/**
 * `missing` replaces the broker's reason for a 404. A request with a `signal` only reads.
 * @typedef {{method?: string, body?: unknown, login?: string, headers?: Record<string, string>,
 *            missing?: string, signal?: AbortSignal}} Options
 */

/** @type {Map<string, Promise<any>>} */
const unanswered = new Map();

/**
 * Sends one request; `path` is behind /api. Resolves to its JSON, or null where there is none. A
 * request that equals one in progress shares its result, so that a repeated key acts only once.
 * @param {string} path
 * @param {Options} [options]
 * @returns {Promise<any>}
 */
export function ask(path, options = {}) {
  if (options.signal) return request(path, options);
  const key = JSON.stringify([path, options]);
  const answer =
    unanswered.get(key) ?? request(path, options).finally(() => unanswered.delete(key));
  unanswered.set(key, answer);
  return answer;
}

/**
 * @param {string} path
 * @param {Options} options
 */
async function request(path, {method = 'GET', body, headers = {}, signal, ...options}) {
  const login = options.login ?? sessionStorage.getItem(KEY) ?? '';
  // A browser resolves these names as steps in the path, and would address another object.
  if (/\/\.\.?(\/|$)/.test(path.split('?')[0]))
    throw new Refusal(400, 'A browser cannot send the names "." and "..". Use leveret ctl.');
  // A header has bytes instead of letters, and no control characters.
  const fields = Object.entries(headers)
    .map(([name, value]) => [name, utf8Of(value.replace(/\p{Cc}/gu, ' '))]);
  // The address is relative to the page, which may stand below any path.
  const {response, text} = await exchange(path, {
    method, signal, headers: {authorization: login, ...Object.fromEntries(fields)},
    body: body === undefined ? undefined : JSON.stringify(body),
  }).catch(error => {
    if (signal?.aborted) throw error;
    const doubt = method === 'GET' || signal ? '' : ' The request may still take effect.';
    throw new Refusal(0, `The broker does not respond.${doubt}`);
  });
  const isJson = response.headers.get('content-type')?.includes('json');
  const value = text && isJson ? parse(text) : null;
  if (response.ok) return value;
  if (response.status === 401 && value?.error === 'not_authorized' && !options.login) logOut();
  if (response.status === 404 && options.missing) throw new Refusal(404, options.missing);
  const reason = String(value?.reason ?? `The broker replies ${response.status}.`);
  throw new Refusal(response.status, withoutTerms(reason));
}

/**
 * @param {string} name
 * @param {string} password
 * @returns {Promise<User>}
 */
export const logIn = (name, password) => adopt(`Basic ${btoa(utf8Of(`${name}:${password}`))}`);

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
      let pause = seconds;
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
        if (error.status === 0 || error.status >= 500) pause = Math.min(seconds, RETRY_SECONDS);
        setAnswer(before => ({value: isSame ? before.value : undefined, refusal: error}));
      }
      if (!ending.signal.aborted) timer = setTimeout(go, pause * 1000);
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
