// The frame around the screens: who is logged in, and which screen the address names.

import {html, render, useEffect, useRef, useState} from './libraries.js';
import {ask, hasLogin, hasToken, logOut, may} from './api.js';
import {path, read} from './address.js';
import {Brand, LostMajority, useCluster} from './cluster.js';
import {Login, isReturning} from './login.js';
import {SETTINGS, TABS, keyOf, screenOf, tabOf, tagsFor} from './screens.js';

/** @import {Tab} from './screens.js' */

/**
 * `names` are the parts of the address that follow the screen's own name.
 * @typedef {{user: import('./api.js').User, cluster: import('./cluster.js').Cluster,
 *            names: string[], query: URLSearchParams}} ScreenProps
 */

const Missing = () => html`<section class="card"><h1>There is no such page</h1>
  <p>The <a href="api/">HTTP API</a> and <code>leveret ctl</code> can do more than this page.</p>
  </section>`;

/** @param {{tags: string[]}} props */
const Forbidden = ({tags}) => html`<section class="card"><h1>You may not open this screen</h1>
  <p>You need the tag ${tags.map(tag => `"${tag}"`).join(' or ')} for this.</p></section>`;

/** @param {KeyboardEvent} event */
function followKey(event) {
  const at = event.target;
  const isTyping = at instanceof HTMLElement && at.matches('input, textarea, select');
  if (event.key !== '/' || isTyping || event.ctrlKey || event.metaKey || event.altKey) return;
  const search = /** @type {HTMLInputElement | null} */ (document.querySelector('.search'));
  if (!search) return;
  event.preventDefault();
  search.select();
}

/**
 * @param {{tabs: Tab[], current: string, label: string, kind?: string}} props
 */
const Tabs = ({tabs, current, label, kind}) => html`<nav class=${kind} aria-label=${label}>
  ${tabs.map(one => html`<a key=${one.name} href=${`#/${one.name}`}
    aria-current=${current === one.name ? 'page' : undefined}>${one.label}</a>`)}</nav>`;

const endLogin = () => (hasToken() ? import('./oauth.js').then(one => one.endLogin()) : logOut());

/** @param {{user: import('./api.js').User}} props */
function Frame({user}) {
  const [address, setAddress] = useState(read(location.hash));
  const content = useRef(/** @type {HTMLElement | null} */ (null));
  const cluster = useCluster();
  const {names, query} = address;
  const key = path(...names);
  useEffect(() => {
    const follow = () => setAddress(read(location.hash));
    addEventListener('hashchange', follow);
    addEventListener('keydown', followKey);
    return () => {
      removeEventListener('hashchange', follow);
      removeEventListener('keydown', followKey);
    };
  }, []);
  useEffect(() => {
    document.title = [...names].reverse().concat(cluster.name ?? [], 'Leveret').join(' · ');
  }, [key, cluster.name]);
  useEffect(() => {
    scrollTo(0, 0);
  }, [key]);
  /** @param {string[] | undefined} tags */
  const hasOne = tags => tags?.some(tag => may(user, tag)) ?? true;
  /** @param {Tab[]} tabs */
  const forUser = tabs => tabs.filter(({tags}) => hasOne(tags));
  const settings = forUser(SETTINGS);
  const first = tabOf(names);
  const isSetting = SETTINGS.some(one => one.name === first);
  // The first of the settings stands for all.
  const tabs = [...forUser(TABS), {name: settings[0].name, label: 'Settings'}];
  const Screen = screenOf(names) ?? Missing;
  const props = {user, cluster, names: names.slice(1), query};
  return html`<header class="top">
      <a class="skip" href="#content" onClick=${(/** @type {MouseEvent} */ event) => {
        event.preventDefault();
        content.current?.focus();
      }}>To the content</a>
      <${Brand} cluster=${cluster}/>
      <${Tabs} tabs=${tabs} label="Screens" current=${isSetting ? settings[0].name : first}/>
      <span class="user clip">${user.name}</span>
      <button class="quiet" onClick=${endLogin}>Log out</button>
    </header>
    <main id="content" tabindex="-1" ref=${content} class=${cluster.isSilent ? 'stale' : ''}>
      ${cluster.isCutOff && html`<${LostMajority}/>`}
      ${isSetting && html`<${Tabs} tabs=${settings} label="Settings" current=${first}
        kind="below"/>`}
      ${hasOne(tagsFor(names)) ? html`<${Screen} key=${keyOf(names)} ...${props}/>`
        : html`<${Forbidden} tags=${tagsFor(names)}/>`}
    </main>`;
}

function App() {
  const resumes = hasLogin() && !isReturning();
  const [user, setUser] = useState(/** @type {import('./api.js').User | null} */ (null));
  const [asked, setAsked] = useState(!resumes);
  useEffect(() => {
    const leave = () => setUser(null);
    addEventListener('leveret-logout', leave);
    if (resumes && hasToken()) import('./oauth.js').then(one => one.keepFresh());
    if (resumes) ask('/whoami').then(setUser, () => {}).finally(() => setAsked(true));
    return () => removeEventListener('leveret-logout', leave);
  }, []);
  if (user) return html`<${Frame} user=${user}/>`;
  return asked ? html`<${Login} onUser=${setUser}/>` : null;
}

/**
 * The second click of a double click, and the repeats of a held Enter key, press no button but
 * those that turn pages.
 * @param {Event} event
 */
function ignoreRepeat(event) {
  const {target} = event;
  const isRepeat = event instanceof KeyboardEvent ? event.repeat && event.key === 'Enter'
    : event instanceof MouseEvent && event.detail > 1;
  if (!isRepeat || !(target instanceof Element) || target.closest('.pages')) return;
  if (!target.closest(event.type === 'click' ? 'button' : 'button, input')) return;
  event.preventDefault();
  event.stopPropagation();
}

for (const type of ['click', 'keydown']) addEventListener(type, ignoreRepeat, {capture: true});
const place = document.createElement('div');
const said = document.createElement('div');
said.id = 'said';
said.setAttribute('role', 'status');
document.body.append(place, said);
render(html`<${App}/>`, place);
