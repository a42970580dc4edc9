// The frame around the pages: who is asked, with which key, and which page it is.

import { cluster, forgetKey, key, keyHasChanged, linkTo, may, meetKey, outage, spool, spoolNames } from './api.js';
import { go, h, notice, poll, rows } from './ui.js';
import { clusterPage, forgetCluster, watch } from './cluster.js';
import { verdict } from './advice.js';
import { spoolsPage } from './spools.js';
import { queuesPage } from './queues.js';
import { queuePage } from './queue.js';
import { resultsPage } from './results.js';
import { topicsPage } from './topics.js';
import { topicPage } from './topic.js';
import { schedulesPage } from './schedules.js';
import { findPage } from './find.js';
import { forgetSends, sendPage } from './send.js';
import { reveal } from './payload.js';
import { channelsPage } from './channels.js';
import { keysPage } from './keys.js';

const main = document.getElementById('main');
const nav = document.querySelector('nav');
const signOutButton = document.getElementById('sign-out');
const spoolForm = document.getElementById('spool');
const findForm = document.getElementById('find');
const health = document.getElementById('health');

const pages = [ // with the scope that each needs, and whether it is about one spool
  [/^\/cluster$/, clusterPage, 'admin'],
  [/^\/spools$/, spoolsPage, 'admin'],
  [/^\/queues$/, queuesPage, 'read', true],
  [/^\/queues\/([^/]+)$/, queuePage, 'read', true],
  [/^\/queues\/([^/]+)\/results$/, resultsPage, 'read', true],
  [/^\/topics$/, topicsPage, 'read', true],
  [/^\/topics\/([^/]+)$/, topicPage, 'read', true],
  [/^\/schedules$/, schedulesPage, 'read', true],
  [/^\/messages$/, findPage, 'read', true],
  [/^\/send$/, sendPage, 'send', true],
  [/^\/channels$/, channelsPage, 'admin'],
  [/^\/keys$/, keysPage, 'admin'],
];

const aboutSpool = /^\/spools\/([^/]+)(\/.+)$/;
const pageAt = path => pages.find(([pattern, , scope]) => pattern.test(path) && may(scope));

let trouble = ''; // why the cluster cannot answer, where that is known

let spoolChoices = []; // null if the spools cannot be listed

let leave = new AbortController();

/** Shows the page that the address names. */
function show() {
  leave.abort();
  document.querySelector('dialog')?.close(); // it asks about the page that was left
  leave = new AbortController();
  if (key.get() === null) return askForKey();
  nav.hidden = spoolForm.hidden = signOutButton.hidden = false;
  findForm.hidden = !may('read');
  const [address, query = ''] = location.hash.slice(1).split('?');
  const [, named, path] = aboutSpool.exec(address) ?? [, , address];
  if (named) choose(decodeURIComponent(named));
  for (const link of nav.children) {
    const { page } = link.dataset;
    link.hidden = !pageAt(page);
    link.href = pageAt(page)?.[3] ? linkTo(page) : `#${page}`;
    if (path.startsWith(page)) link.setAttribute('aria-current', 'page');
    else link.removeAttribute('aria-current');
  }
  if (!pageAt(path)) return showFirst();
  const [pattern, page, , ofSpool] = pageAt(path);
  if (ofSpool && !named) return location.replace(linkTo(location.hash.slice(1))); // a link from before addresses had the spool
  const context = { signal: leave.signal, query: new URLSearchParams(query), refused, trouble: () => trouble || outage() || 'The cluster cannot serve this request right now.' };
  const samePage = main.dataset.path === address;
  const had = document.activeElement;
  main.dataset.path = address;
  main.replaceChildren(...page(context, ...pattern.exec(path).slice(1).map(decodeURIComponent)));
  document.title = [main.querySelector('h1').textContent, ...ofSpool ? [spool.get()] : [], 'spoolraft'].join(' – ');
  // A reader begins with a new page, and goes on where it was in one that only shows others.
  const same = samePage && [...main.querySelectorAll(had.localName)].find(element => (element.name || element.hash) === (had.name || had.hash));
  (same || main).focus({ preventScroll: true });
}

/** Goes to the first page that the key may see. */
function showFirst() {
  const first = nav.querySelector('a:not([hidden])');
  if (first) return location.replace(first.hash);
  main.dataset.path = '';
  main.replaceChildren(h('h1', {}, 'No pages for this API key'), h('p', {}, 'The console needs an API key with the read or send scope, or an admin key that is not restricted to particular spools.'));
}

/** Learns what the key may do, then shows what it may see. */
async function begin() {
  if (key.get() === null) return show();
  try {
    const { spools } = await meetKey();
    if (spools && !spools.includes(spool.get())) choose(spools[0]);
  } catch (error) {
    if (refused(error)) return;
  }
  listSpools();
  show(); // where the node could not tell, the pages say what is wrong
}

/** Looks at what went wrong. Who has a key that the server does not take, or no longer, is signed out. */
function refused(error) {
  if (error.status !== 401 && error.kind !== 'account_blocked') return false;
  signOut(error.status === 401 ? 'This node does not recognize the API key.' : error.message);
  return true;
}

/** Leaves nothing of a person to whoever uses the tab next. */
function signOut(why) {
  leave.abort();
  document.querySelector('dialog')?.close();
  // The address names what was looked at. Where no key was taken yet, it is a link that waits for one.
  if (forgetKey() || !why) history.replaceState(null, '', location.pathname);
  forgetSends();
  forgetCluster();
  spoolChoices = [];
  choose(null);
  [trouble, health.textContent] = ['', ''];
  askForKey(why);
}

function choose(name) {
  spool.set(name || null);
  showSpools();
}

/** Offers the spools in a list. If they cannot be listed, the user types a name instead. */
function showSpools() {
  const kind = spoolChoices ? 'select' : 'input';
  if (spoolForm.spool.localName !== kind) spoolForm.spool.replaceWith(h(kind, { name: 'spool', ...!spoolChoices && { size: 10, maxlength: 128, autocomplete: 'off', spellcheck: 'false' } }));
  const field = spoolForm.spool;
  if (spoolChoices) rows(field, [...new Set([...spoolChoices, spool.get()])].sort(), name => name, name => ({ element: h('option', {}, name), update() {} }));
  field.value = spool.get();
}

async function listSpools() {
  const asked = key.get();
  if (asked === null) return;
  const names = await spoolNames();
  if (key.get() !== asked || String(names) === String(spoolChoices)) return;
  spoolChoices = names;
  showSpools();
}

function askForKey(problem) {
  const input = h('input', { type: 'password', name: 'key', required: true, autocomplete: 'off', maxlength: 256 });
  const use = event => {
    event.preventDefault();
    const foreign = /[^!-~]/u.exec(input.value.trim());
    if (foreign) return askForKey(`An API key cannot contain the character ${reveal(foreign[0])}. Copy your key again.`);
    key.set(input.value.trim());
    begin().then(lookAtCluster);
  };
  main.dataset.path = '';
  document.title = 'spoolraft';
  nav.hidden = spoolForm.hidden = findForm.hidden = signOutButton.hidden = true;
  findForm.reset();
  main.replaceChildren(h('form', { class: 'panel form sign-in', onsubmit: use }, h('h1', {}, 'Sign in to spoolraft'),
    problem && h('div', { role: 'alert' }, notice('bad', null, problem)),
    h('p', {}, 'The console has the same permissions as your API key. The key is kept in this tab until you sign out or close the tab.'),
    h('label', { class: 'field' }, 'API key', input, h('span', {}, 'Create one with spoolraft key create. A server started with spoolraft dev accepts any key, such as dev.')),
    h('div', {}, h('button', { class: 'main' }, 'Sign in'))));
  input.focus();
}

document.getElementById('skip').addEventListener('click', event => {
  event.preventDefault();
  main.focus();
});
signOutButton.addEventListener('click', () => signOut());
showSpools();
spoolForm.addEventListener('pointerenter', listSpools);
spoolForm.addEventListener('focusin', listSpools);
spoolForm.addEventListener('submit', event => event.preventDefault());
spoolForm.addEventListener('change', event => {
  choose(event.target.value.trim());
  const [, , page] = aboutSpool.exec(location.hash.slice(1)) ?? [];
  if (page) location.hash = linkTo(page.replace(/^(\/queues|\/topics)\/.*/, '$1')); // The other spool is unlikely to have the same queue or topic.
  else show();
});
findForm.addEventListener('submit', event => {
  event.preventDefault();
  go(linkTo(`/messages?${new URLSearchParams({ find: findForm.find.value.trim() })}`));
});
addEventListener('hashchange', show);
await begin();

/** Follows a key that is revoked or changed, so that the tab shows only what the key may see now. */
async function lookAtKey() {
  if (key.get() === null || !await keyHasChanged().catch(error => { refused(error); })) return;
  forgetSends();
  forgetCluster();
  begin();
}

async function lookAtCluster() {
  if (key.get() === null) return;
  if (!may('admin')) {
    [trouble, health.className, health.textContent] = ['', 'state bad', outage() && 'No quorum'];
    return;
  }
  try {
    const now = await cluster();
    watch(now);
    const [kind, words, sentence] = verdict(now);
    [health.className, health.textContent] = [`state ${kind}`, words];
    trouble = kind === 'bad' ? sentence : '';
  } catch (error) {
    if (refused(error) || error.name === 'AbortError') return;
    watch(null, error);
    health.className = 'state bad';
    health.textContent = error.kind === 'proxy' ? 'Proxy error' : error.status === 0 ? 'Node not responding' : 'Health unknown';
  }
}

// It is watched on every page, so that its history is there.
poll(new AbortController().signal, 2000, lookAtCluster);
poll(new AbortController().signal, 2000, lookAtKey);
