// The frame around the screens: who is logged in, and which screen the address names.

import {html, render, useEffect, useRef, useState} from './libraries.js';
import {ask, hasLogin, logOut, may} from './api.js';
import {read} from './address.js';
import {Login} from './login.js';
import {Now} from './now.js';

/**
 * `names`: what stands in the address behind the screen's own name.
 * @typedef {{user: import('./api.js').User, names: string[], query: URLSearchParams}} ScreenProps
 * Where a link leads, by the first name of its address, with the tag that a user needs.
 * @typedef {{name: string, label: string, tag?: string}} Tab
 */

/** @type {Tab[]} */
const SETTINGS = [
  {name: 'users', label: 'Users', tag: 'administrator'},
  {name: 'vhosts', label: 'Virtual hosts'},
  {name: 'policies', label: 'Policies'},
  {name: 'definitions', label: 'Definitions', tag: 'administrator'},
  {name: 'feature-flags', label: 'Feature flags', tag: 'administrator'},
];
/** @type {Tab[]} */
const TABS = [
  {name: '', label: 'Now'},
  {name: 'queues', label: 'Queues'},
  {name: 'exchanges', label: 'Routes'},
  {name: 'connections', label: 'Clients'},
  {name: 'links', label: 'Links', tag: 'monitoring'},
  {name: 'nodes', label: 'Nodes', tag: 'monitoring'},
  {name: 'log', label: 'Log', tag: 'administrator'},
];

// All but the first screen are loaded when they are first opened.
const FILES = {
  clients: () => import('./clients.js'),
  definitions: () => import('./definitions.js'),
  feature_flags: () => import('./feature_flags.js'),
  links: () => import('./links.js'),
  log: () => import('./log.js'),
  nodes: () => import('./nodes.js'),
  policies: () => import('./policies.js'),
  queue: () => import('./queue.js'),
  queues: () => import('./queues.js'),
  routes: () => import('./routes.js'),
  user: () => import('./user.js'),
  users: () => import('./users.js'),
  vhosts: () => import('./vhosts.js'),
};
/** @typedef {[keyof typeof FILES, string]} Place a screen's file, and what it is called there */

/**
 * @param {string[]} names
 * @returns {Place | undefined}
 */
function placeOf([first, ...names]) {
  /** @type {Record<string, Place>} */
  const places = {
    queues: names.length < 2 ? ['queues', 'Queues'] : ['queue', 'Queue'],
    exchanges: ['routes', names.length < 2 ? 'Routes' : 'Exchange'],
    connections: ['clients', names.length ? 'Client' : 'Clients'],
    channels: ['clients', 'Clients'],
    links: ['links', 'Links'],
    shovels: ['links', 'Links'],
    federation: ['links', 'Links'],
    nodes: ['nodes', 'Nodes'],
    log: ['log', 'Log'],
    users: names.length ? ['user', 'User'] : ['users', 'Users'],
    vhosts: ['vhosts', names.length ? 'Vhost' : 'Vhosts'],
    limits: ['vhosts', 'Vhosts'],
    policies: ['policies', 'Policies'],
    definitions: ['definitions', 'Definitions'],
    'feature-flags': ['feature_flags', 'FeatureFlags'],
  };
  return Object.hasOwn(places, first) ? places[first] : undefined;
}

/** @type {Map<string, any>} */
const loaded = new Map();

/** @param {ScreenProps & {place: Place}} props */
function Loaded({place: [file, part], ...props}) {
  const [module, setModule] = useState(loaded.get(file));
  const [failed, setFailed] = useState(false);
  useEffect(() => {
    let gone = false;
    if (!module) {
      FILES[file]().then(one => {
        loaded.set(file, one);
        if (!gone) setModule(one);
      }, () => setFailed(true));
    }
    return () => {
      gone = true;
    };
  }, []);
  if (module) return html`<${module[part]} ...${props}/>`;
  return failed && html`<section class="card"><h1>This screen cannot be loaded</h1>
    <p>The broker is unreachable, or has been upgraded since the page was opened.</p>
    <button class="main" onClick=${() => location.reload()}>Reload the page</button></section>`;
}

const Missing = () => html`<section class="card"><h1>There is no such page</h1>
  <p>The <a href="api/">HTTP API</a> and <code>leveret ctl</code> can do more than this page.</p>
  </section>`;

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

/** @param {{user: import('./api.js').User}} props */
function Frame({user}) {
  const [address, setAddress] = useState(read(location.hash));
  const content = useRef(/** @type {HTMLElement | null} */ (null));
  const {names, query} = address;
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
    document.title = [...names].reverse().concat('Leveret').join(' · ');
    scrollTo(0, 0);
  }, [names.join('/')]);
  /** @param {Tab[]} tabs */
  const forUser = tabs => tabs.filter(({tag}) => !tag || may(user, tag));
  const settings = forUser(SETTINGS);
  const first = names[0] === 'limits' ? 'vhosts' : names[0] ?? '';
  const isSetting = SETTINGS.some(one => one.name === first);
  // The first of the settings stands for all.
  const tabs = [...forUser(TABS), {name: settings[0].name, label: 'Settings'}];
  const place = placeOf(names);
  const props = {user, names: names.slice(1), query};
  const key = names.join('/');
  return html`<header class="top">
      <a class="skip" href="#content" onClick=${(/** @type {MouseEvent} */ event) => {
        event.preventDefault();
        content.current?.focus();
      }}>To the content</a>
      <b>Leveret</b>
      <${Tabs} tabs=${tabs} label="Screens" current=${isSetting ? settings[0].name : first}/>
      <span class="user">${user.name}</span>
      <button class="quiet" onClick=${logOut}>Log out</button>
    </header>
    <main id="content" tabindex="-1" ref=${content}>
      ${isSetting && html`<${Tabs} tabs=${settings} label="Settings" current=${first}
        kind="below"/>`}
      ${!names.length ? html`<${Now} ...${props}/>`
        : place ? html`<${Loaded} key=${key} place=${place} ...${props}/>`
        : html`<${Missing}/>`}
    </main>`;
}

function App() {
  const [user, setUser] = useState(/** @type {import('./api.js').User | null} */ (null));
  const [asked, setAsked] = useState(!hasLogin());
  useEffect(() => {
    const leave = () => setUser(null);
    addEventListener('leveret-logout', leave);
    if (hasLogin()) ask('/whoami').then(setUser, () => {}).finally(() => setAsked(true));
    return () => removeEventListener('leveret-logout', leave);
  }, []);
  if (user) return html`<${Frame} user=${user}/>`;
  return asked ? html`<${Login} onUser=${setUser}/>` : null;
}

const place = document.createElement('div');
const said = document.createElement('div');
said.id = 'said';
said.setAttribute('role', 'status');
document.body.append(place, said);
render(html`<${App}/>`, place);
