// What the pages are made of. Whatever comes from a server goes in as text.

import { serverNow } from './api.js';

/** Makes an element. Attributes that are functions listen, false ones are left out. */
export function h(tag, attributes = {}, ...children) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === 'function') element.addEventListener(name.slice(2), value);
    else if (value !== false && value != null) element.setAttribute(name, value === true ? '' : value);
  }
  element.append(...children.flat().filter(child => child != null && child !== false));
  return element;
}

export const button = (label, onclick, danger) => h('button', { type: 'button', class: danger && 'danger', onclick }, label);

/** The heading of a page, and what can be done there. */
export const heading = (title, ...actions) => h('div', { class: 'heading' }, h('h1', {}, title), actions);

/** Goes to an address. If the page has it already, the page starts anew, so that a search can be repeated. */
export function go(address) {
  if (new URL(address, location.href).href === location.href) dispatchEvent(new Event('hashchange'));
  else location.hash = address;
}

/** A form that filters a list by one value. addressOf returns the link to the list for a value, which is empty for no filter. */
export function filterForm(name, value, addressOf, attributes) {
  const label = `Filter by ${name}`;
  const input = h('input', { name, type: 'search', value, placeholder: label, 'aria-label': label, autocomplete: 'off', spellcheck: 'false', ...attributes });
  const onsubmit = event => {
    event.preventDefault();
    go(addressOf(input.value.trim()));
  };
  return h('form', { class: `row filter ${value ? '' : 'foldable'}`, role: 'search', onsubmit }, input, h('button', {}, 'Filter'), value !== '' && h('a', { class: 'button', href: addressOf('') }, 'Show all'));
}

/** A button that copies text, also where the page came without TLS and has no navigator.clipboard. */
export const copyButton = (label, text) => button(label, event => {
  const give = event => {
    event.preventDefault();
    event.clipboardData.setData('text/plain', text());
  };
  document.addEventListener('copy', give);
  document.execCommand('copy');
  document.removeEventListener('copy', give);
  set(event.target, 'Copied');
});

const whole = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });
const short = new Intl.NumberFormat('en', { maximumSignificantDigits: 2 });
const short3 = new Intl.NumberFormat('en', { maximumSignificantDigits: 3 });
export const count = n => whole.format(n);
export const rate = n => n >= 10 || n === 0 ? whole.format(n) : short.format(n);
export const clock = text => new Date(text).toLocaleTimeString('en-GB');

const zones = new Intl.DateTimeFormat('en-GB', { timeZoneName: 'short' });
export const zoneAt = text => zones.formatToParts(new Date(text)).find(({ type }) => type === 'timeZoneName').value;

export const time = text => `${clock(text)} ${zoneAt(text)}`;

/** A time with its zone, and without its day if that is today. */
export function moment(text) {
  if (!text) return '';
  const at = new Date(text);
  return at.toDateString() === new Date().toDateString() ? time(at) : `${at.toLocaleString('sv', { dateStyle: 'short', timeStyle: 'short' })} ${zoneAt(at)}`;
}

/** When something ends that has an end. */
export const until = text => text ? `in ${span(Math.max(0, (new Date(text) - serverNow()) / 1000))}` : '';

/** The seconds since a time, or NaN if there is none. */
export const secondsSince = text => text ? Math.max(0, (serverNow() - new Date(text)) / 1000) : NaN;

export const ago = seconds => seconds < 2 ? 'just now' : `${span(seconds)} ago`;

/** The name of each message state. The API calls a leased message pending. */
export const stateNames = { visible: 'Visible', delayed: 'Delayed', pending: 'In flight', failed: 'Failed' };

/** A size in the largest unit that it fills. */
export function bytes(n) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  const at = Math.min(Math.floor(Math.log2(Math.max(n, 1)) / 10), units.length - 1);
  return `${(at ? short3 : whole).format(n / 1024 ** at)} ${units[at]}`;
}

export const plural = (n, word, words = `${word}s`) => `${count(n)} ${n === 1 ? word : words}`;

/** A time span in its two largest units. */
export function span(seconds) {
  if (!(seconds >= 0)) return '';
  const units = [['d', 86400], ['h', 3600], ['m', 60], ['s', 1]];
  const at = Math.max(units.findIndex(([, size]) => seconds >= size), 0);
  if (seconds < 1) return '0s';
  return units.slice(at, at + 2).map(([unit, size], i) => [Math.floor(i ? seconds % units[at][1] / size : seconds / size), unit])
    .filter(([n], i) => n || !i).map(([n, unit]) => n + unit).join(' ');
}

/** Calls step now and again every ms, while the page is seen, until the signal. */
export async function poll(signal, ms, step) {
  while (!signal.aborted) {
    if (!document.hidden) await step();
    await new Promise(resolve => setTimeout(resolve, ms));
  }
}

/**
 * Brings the rows of a table in line with items, and keeps those that stay. The focus stays too: where its row is gone, it
 * goes to the same thing in the next one.
 */
export function rows(body, items, keyOf, make) {
  const old = body.rowsByKey ?? new Map();
  body.rowsByKey = new Map();
  const elements = items.map(item => {
    const key = keyOf(item);
    const row = old.get(key) ?? make(item);
    row.update(item);
    body.rowsByKey.set(key, row);
    return row.element;
  });
  if (elements.length === body.children.length && elements.every((element, i) => element === body.children[i])) return;
  const box = document.querySelector('dialog'); // gives the focus back when it closes
  const focused = box ? box.opener : document.activeElement;
  const at = [...body.children].findIndex(row => row.contains(focused));
  body.replaceChildren(...elements);
  if (at < 0) return;
  const next = elements[Math.min(at, elements.length - 1)];
  const same = next && [...next.querySelectorAll(focused.localName)].find(element => element.textContent === focused.textContent);
  const now = focused.isConnected ? focused : same ?? document.getElementById('main');
  if (box) box.opener = now;
  else now.focus({ preventScroll: true });
}

/** A table that becomes cards where it is narrow. Columns are [name, class, what the head has in place of the name]. */
export function table(caption, columns) {
  const body = h('tbody');
  const head = h('tr', {}, columns.map(([name, kind, head]) => h('th', { scope: 'col', class: kind }, head || name)));
  return { body, element: h('div', { class: 'panel scroll' }, h('table', { class: 'cards', 'aria-label': caption }, h('thead', {}, head), body)) };
}

/** A row for such a table, and its cells. */
export function tableRow(columns) {
  const cells = columns.map(([name, kind]) => h('td', { class: kind, 'data-label': name || false }));
  return { element: h('tr', {}, cells), cells };
}

export function set(element, text) { if (element.textContent !== String(text)) element.textContent = text; }

/** Puts a number into a cell. Zeros are there to be looked past. */
export function setNumber(cell, n, format = count) {
  set(cell, Number.isFinite(n) ? format(n) : '–');
  cell.classList.toggle('zero', !n);
}

/** The terms and values of a description list, from [term, value] pairs. Pairs without a value are left out. */
export const facts = pairs => pairs.filter(([, value]) => value).map(([term, value]) => h('div', {}, h('dt', {}, term), h('dd', {}, value)));

/** A box that says what is the matter, and what it means or what to do. */
export const notice = (kind, title, ...more) => h('div', { class: `notice ${kind}` }, h('span', {}, title && h('strong', {}, title, ' '), ...more));

const linksShown = 10;

/** A list, within a line of text, of links to the first items. total may count items that are not given. */
export const linkList = (items, link, shown = linksShown, total = items.length) => h('ul', { class: 'links' },
  items.slice(0, shown).map(item => h('li', {}, link(item))), total > shown && h('li', {}, `and ${count(total - shown)} more`));

/** Puts notices into an element. Those that say the same stay, so that they are read out once. */
export function say(element, ...notices) {
  if (element.textContent !== notices.map(one => one.textContent).join('')) element.replaceChildren(...notices);
}

/** Says why a page cannot be refreshed. If it still has data from readAt, the style sheet greys out what follows. */
export const failure = (error, readAt) => notice(readAt ? 'bad outdated' : 'bad', null, error.message, readAt && ` The data below is out of date. It is from ${moment(readAt)}.`);

/**
 * A place of a page for what goes wrong, and steps that show it there until they go well. A step returns what it
 * has read, to have it said where that may be behind.
 */
export function problems({ signal, refused, trouble }) {
  const element = h('div', { role: 'alert' }, h('p', { class: 'soft' }, 'Loading…'));
  let readAt;
  const shown = step => async () => {
    try {
      const { heldTo } = await step() ?? {};
      readAt = new Date();
      say(element, ...heldTo ? [notice('warn', 'This data may be stale.', trouble(), ` It comes from this node alone, as of log entry ${count(heldTo)}.`)] : []);
    } catch (error) {
      if (!signal.aborted && !refused(error)) say(element, failure(error, readAt));
    }
  };
  return { element, shown };
}

/** Opens a dialog and returns it. It is gone once it is closed. */
export function dialog(title, ...children) {
  const heading = h('h2', { id: 'dialog-title' }, title);
  const onclose = () => {
    element.remove();
    // This comes a moment after the closing: who has gone on by then keeps the focus.
    if (document.activeElement === document.body) element.opener.focus({ preventScroll: true });
  };
  const element = h('dialog', { 'aria-labelledby': 'dialog-title', onclose }, heading, children);
  element.opener = document.activeElement;
  document.body.append(element);
  element.showModal();
  return element;
}

/** Shows a dialog while work(signal, report) runs, and resolves to its result. That is undefined if the work fails or is canceled. */
export function waitFor(title, work) {
  const status = h('p', { role: 'status' }), gone = new AbortController();
  const box = dialog(title, status, button('Cancel', () => box.close()));
  let result;
  work(gone.signal, text => set(status, text)).then(value => {
    if (box.open) result = value;
    box.close();
  }, error => status.replaceChildren(notice('bad', null, error.message)));
  return new Promise(resolve => box.addEventListener('close', () => { gone.abort(); resolve(result); }));
}

/**
 * Asks whether to act, and closes once that went well. What goes wrong is said, and can be tried again; so is what act
 * returns to be said. It gets a signal that ends with the dialog, and a function that reports its progress. Resolves when the dialog is gone.
 */
export function confirm({ title, text, field, verb, danger, act }) {
  const result = h('div', { role: 'alert' });
  const main = h('button', { class: danger ? 'main danger' : 'main' }, verb);
  const close = h('button', { type: 'button', onclick: () => box.close() }, 'Cancel');
  const gone = new AbortController();
  let unanswered = false; // an attempt may have had its effect
  const submit = async event => {
    event.preventDefault();
    if (main.disabled) return;
    main.disabled = true;
    try {
      const said = await act(gone.signal, progress => say(result, notice('info', null, progress)));
      if (typeof said !== 'string' && !(said instanceof Node)) return box.close();
      result.replaceChildren(notice('info', null, said));
      question.hidden = main.hidden = true;
      set(close, 'Close');
    } catch (error) {
      const collides = unanswered && (error.status === 409 || error.status === 410);
      const context = collides ? 'An earlier attempt got no response, and has probably made this change.' : error.unknown && 'The change may have been made, and it is safe to try again.';
      unanswered ||= error.unknown;
      result.replaceChildren(notice(collides ? 'warn' : 'bad', context || null, error.message));
      main.disabled = false;
    }
    if (!question.contains(document.activeElement)) close.focus();
  };
  const question = h('div', {}, h('p', {}, text), field);
  const box = dialog(title, h('form', { onsubmit: submit, oninput: () => result.replaceChildren() }, question, result, h('div', { class: 'row buttons' }, main, close)));
  (field && !danger && field.querySelector('input, textarea') || close).focus();
  return new Promise(resolve => box.addEventListener('close', () => { gone.abort(); resolve(); }));
}
