// The OAuth 2 login: the authorization code flow with PKCE (RFC 7636), and refresh tokens.

import {Refusal, logInWithToken, logOut} from './api.js';

/**
 * An entry of `oauth_resource_servers` in the reply to GET /api/auth.
 * @typedef {{id: string, label: string, oauth_client_id: string, oauth_client_secret?: string,
 *            oauth_scopes: string, oauth_metadata_url: string,
 *            oauth_authorization_endpoint_params: Record<string, string>,
 *            oauth_token_endpoint_params: Record<string, string>,
 *            authorization_endpoint?: string, token_endpoint?: string,
 *            end_session_endpoint?: string}} Server
 * @typedef {{server: Server, state: string, verifier: string, nonce: string,
 *            hash: string}} Attempt
 * @typedef {{server: Server, idToken?: string, refreshToken?: string, refreshAt: number}} Grant
 */

const ATTEMPT = 'leveret.oauth.attempt';
const GRANT = 'leveret.oauth.grant';
const RETRY_MS = 10_000;
const WAIT_MAX_MS = 24 * 3600_000;

let timer = 0;

const home = () => new URL('.', location.href).href;
// Providers that are set up for RabbitMQ know this address. The broker redirects it to the page.
const callback = () => `${home()}js/oidc-oauth/login-callback.html`;

/** @param {string} key */
const stored = key => JSON.parse(sessionStorage.getItem(key) ?? 'null');

/** @param {Uint8Array} bytes */
const base64url = bytes => btoa(String.fromCharCode(...bytes))
  .replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');

const random = () => base64url(crypto.getRandomValues(new Uint8Array(32)));

/**
 * Resolves to the JSON of the provider's response.
 * @param {string} url
 * @param {RequestInit} [options]
 */
async function askProvider(url, options) {
  const response = await fetch(url, {credentials: 'omit', ...options}).catch(() => {
    throw new Refusal(0, `The identity provider does not respond to ${location.origin}.`);
  });
  const value = await response.json().catch(() => null);
  if (response.ok && value) return value;
  const reason = value?.error_description ?? value?.error ?? response.status;
  throw new Refusal(response.status, `The identity provider replies: ${reason}`);
}

/**
 * Returns the endpoint with more parameters. It rejects addresses such as `javascript:`.
 * @param {string | undefined} endpoint
 * @param {Record<string, string>} parameters
 */
function addressOf(endpoint, parameters) {
  if (!endpoint || !/^https?:/.test(endpoint))
    throw new Refusal(0, 'The identity provider names no valid endpoint.');
  const url = new URL(endpoint);
  for (const [name, value] of Object.entries(parameters)) url.searchParams.set(name, value);
  return url.href;
}

/**
 * Sends the browser to the provider's login page.
 * @param {Server} given
 */
export async function beginLogin(given) {
  if (!isSecureContext) throw new Refusal(0, 'This login needs HTTPS, or the address localhost.');
  const metadata = given.oauth_metadata_url ? await askProvider(given.oauth_metadata_url) : {};
  const {authorization_endpoint, token_endpoint, end_session_endpoint} = metadata;
  const server = {authorization_endpoint, token_endpoint, end_session_endpoint, ...given};
  /** @type {Attempt} */
  const attempt =
    {server, state: random(), verifier: random(), nonce: random(), hash: location.hash};
  const digest = await crypto.subtle.digest('SHA-256', new TextEncoder().encode(attempt.verifier));
  sessionStorage.setItem(ATTEMPT, JSON.stringify(attempt));
  location.assign(addressOf(server.authorization_endpoint, {
    ...server.oauth_authorization_endpoint_params,
    response_type: 'code',
    client_id: server.oauth_client_id,
    redirect_uri: callback(),
    scope: server.oauth_scopes,
    state: attempt.state,
    nonce: attempt.nonce,
    code_challenge: base64url(new Uint8Array(digest)),
    code_challenge_method: 'S256',
  }));
}

/**
 * Asks the token endpoint, and resolves to the access token and what is needed to refresh it.
 * @param {Omit<Grant, 'refreshAt'>} before
 * @param {Record<string, string>} parameters
 * @returns {Promise<[string, Grant]>}
 */
async function redeem(before, parameters) {
  const {server} = before;
  const body = new URLSearchParams(
    {...server.oauth_token_endpoint_params, ...parameters, client_id: server.oauth_client_id});
  if (server.oauth_client_secret) body.set('client_secret', server.oauth_client_secret);
  const reply = await askProvider(addressOf(server.token_endpoint, {}), {method: 'POST', body});
  const lifetime = 1000 * (Number(reply.expires_in) || 300);
  return [String(reply.access_token), {
    server,
    idToken: reply.id_token ?? before.idToken,
    refreshToken: reply.refresh_token ?? before.refreshToken,
    refreshAt: Date.now() + lifetime - Math.min(lifetime / 2, 120_000),
  }];
}

/** Replaces the access token shortly before it expires, for as long as the user is logged in. */
export function keepFresh() {
  /** @type {Grant | null} */
  const grant = stored(GRANT);
  const token = grant?.refreshToken;
  clearTimeout(timer);
  if (!grant || !token) return;
  timer = setTimeout(async () => {
    try {
      const [access, next] =
        await redeem(grant, {grant_type: 'refresh_token', refresh_token: token});
      // The user may have logged out meanwhile.
      if (!stored(GRANT)) return;
      sessionStorage.setItem(GRANT, JSON.stringify(next));
      await logInWithToken(access);
      if (stored(GRANT)) keepFresh(); else logOut();
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      if (error.status === 0 || error.status >= 500) timer = setTimeout(keepFresh, RETRY_MS);
    }
  }, Math.min(grant.refreshAt - Date.now(), WAIT_MAX_MS));
}

/**
 * Returns the claim `nonce` of an ID token, or undefined if there is none that can be read.
 * @param {string | undefined} token
 * @returns {unknown}
 */
function nonceOf(token) {
  try {
    const claims = token?.split('.')[1] ?? '';
    return JSON.parse(atob(claims.replaceAll('-', '+').replaceAll('_', '/'))).nonce;
  } catch {
    return undefined;
  }
}

/**
 * Completes the login after the provider has sent the browser back.
 * @returns {Promise<import('./api.js').User>}
 */
export async function finishLogin() {
  const reply = new URLSearchParams(location.search);
  /** @type {Attempt | null} */
  const attempt = stored(ATTEMPT);
  sessionStorage.removeItem(ATTEMPT);
  history.replaceState(null, '', home() + (attempt?.hash ?? ''));
  if (!attempt || reply.get('state') !== attempt.state)
    throw new Refusal(0, 'The login was not started in this tab. Try again.');
  const code = reply.get('code');
  if (!code) {
    throw new Refusal(0,
      `The identity provider replies: ${reply.get('error_description') ?? reply.get('error')}`);
  }
  const [access, grant] = await redeem({server: attempt.server}, {
    grant_type: 'authorization_code',
    code,
    code_verifier: attempt.verifier,
    redirect_uri: callback(),
  });
  if ((nonceOf(grant.idToken) ?? attempt.nonce) !== attempt.nonce)
    throw new Refusal(0, 'The identity provider has replied to another login. Try again.');
  const user = await logInWithToken(access);
  sessionStorage.setItem(GRANT, JSON.stringify(grant));
  keepFresh();
  return user;
}

/** Logs out here, and also at the provider if it has an endpoint for that. */
export function endLogin() {
  /** @type {Grant | null} */
  const grant = stored(GRANT);
  logOut();
  if (!grant?.server.end_session_endpoint) return;
  location.assign(addressOf(grant.server.end_session_endpoint, {
    client_id: grant.server.oauth_client_id,
    post_logout_redirect_uri: home(),
    ...grant.idToken && {id_token_hint: grant.idToken},
  }));
}

addEventListener('leveret-logout', () => {
  clearTimeout(timer);
  sessionStorage.removeItem(GRANT);
});
