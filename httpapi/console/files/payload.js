// What a message holds, to be read, copied and kept.

import { glance, inspect, pageOfTopic, spool, statuses } from './api.js';
import { button, bytes as sized, copyButton, count, dialog, facts, h, notice, plural, set } from './ui.js';

const shownAtFirst = 64 << 10; // characters

/** Opens the dialog of a message. details are [term, value] pairs, and actions are [label, act, danger]. */
export async function showPayload(message, queue, details, actions) {
  const body = h('div', { 'aria-live': 'polite' }, 'Loading…');
  const close = h('button', { onclick: () => box.close() }, 'Close');
  const buttons = actions.map(([label, act, danger]) => button(label, () => {
    box.addEventListener('close', act); // so that only one dialog exists at a time
    box.close();
  }, danger));
  const box = dialog(`Message ${message.id} of queue ${queue} in spool ${spool.get()}`, body, h('div', { class: 'row buttons' }, buttons, close));
  close.focus({ preventScroll: true });
  try {
    const answer = await inspect(message.handle);
    const bytes = new Uint8Array(await answer.arrayBuffer());
    const [status] = message.state === 'pending' ? await statuses([message.id]).catch(() => []) : []; // Without a quorum, only the payload can be read.
    const trace = answer.headers.get('traceparent')?.split('-')[1], topic = answer.headers.get('Spooler-Topic');
    const { text, json, views } = decode(bytes);
    const file = URL.createObjectURL(new Blob([bytes]));
    box.addEventListener('close', () => URL.revokeObjectURL(file));
    const tools = h('div', { class: 'row' },
      copyButton('Copy', () => text ?? Array.from(bytes, hex).join(' ')),
      h('a', { class: 'button', href: file, download: `${queue}-${message.id}${json ? '.json' : ''}` }, 'Download'));
    body.replaceChildren(...viewer(views), tools, h('dl', {}, facts([...details, ['Progress', status && progressOf(status)],
      ['Stable ID', answer.headers.get('Spooler-Stable-Id')], ['SQS MessageId', answer.headers.get('Spooler-Sqs-Message-Id')],
      ['Topic', topic && h('a', { href: pageOfTopic(topic) }, topic)], ['Publish ID', answer.headers.get('Spooler-Publish-Id')], ['Tenant', answer.headers.get('Spooler-Tenant')],
      ['Group', answer.headers.get('Spooler-Group')], ['Attributes', attributesOf(answer.headers)], ['Trace ID', trace], ['Size', plural(bytes.length, 'byte')],
    ])));
  } catch (error) {
    body.replaceChildren(notice('bad', null, error.message));
  }
}

function decode(bytes) {
  const text = textOf(bytes);
  const json = text && formatJSON(text);
  return { text, json, views: { JSON: json && (() => reveal(json)), Text: text !== null && (() => reveal(text)), Hex: () => dump(bytes) } };
}

/** The elements that show a payload. */
export const payloadViewer = bytes => viewer(decode(bytes).views);

/** The bytes of a status's result or progress, or undefined if it has none. */
export function outputOf(text, base64) {
  if (text !== undefined) return new TextEncoder().encode(text);
  return base64 && Uint8Array.from(atob(base64), character => character.charCodeAt(0));
}

const progressShown = 500; // characters

/** The beginning of a status's progress, made safe to display. */
export function progressOf({ progress = '', progressBase64 = '' }) {
  if (progressBase64) return `${sized(atob(progressBase64).length)} of binary data`;
  return reveal(progress.slice(0, progressShown)) + (progress.length > progressShown ? '…' : '');
}

function attributesOf(headers) {
  if (headers.has('Spooler-Attributes-Omitted')) return 'Larger than 2 KiB, so they cannot be shown here. A batch receive returns them.';
  return attributeList(JSON.parse(headers.get('Spooler-Attributes') ?? '{}'));
}

export function attributeList(attributes) {
  const all = Object.entries(attributes);
  return all.length > 0 && h('ul', { class: 'log attributes' }, all.map(([name, value]) => h('li', {}, h('b', {}, reveal(name)), ' = ', reveal(value))));
}

/** Shows one of several views, the first that there is at first, and of a long one the beginning. */
function viewer(views) {
  const pre = h('pre', { tabindex: 0, 'aria-live': 'off' });
  const more = h('button', { type: 'button', onclick: () => { length = Infinity; show(); } });
  let text, length;
  const search = searcher(() => text, found => show(found));
  const show = found => {
    if (found) {
      length = Math.max(length, found.to + shownAtFirst);
      const mark = h('mark', {}, text.slice(found.from, found.to));
      pre.replaceChildren(text.slice(0, found.from), mark, text.slice(found.to, length));
      mark.scrollIntoView({ block: 'center' });
    } else {
      pre.replaceChildren(text.slice(0, length));
    }
    more.hidden = text.length <= length;
    set(more, `Show all ${count(text.length)} characters`);
  };
  const choices = Object.entries(views).filter(([, view]) => view).map(([name, view], i) => {
    const choose = () => {
      [text, length] = [view(), shownAtFirst];
      pre.className = name;
      search.begin();
    };
    if (!i) choose();
    return h('label', {}, h('input', { type: 'radio', name: 'view', value: name, checked: !i, onchange: choose }), name);
  });
  return [h('div', { class: 'viewer' }, h('div', { class: 'tabs', role: 'radiogroup', 'aria-label': 'Payload format' }, choices), search.element), pre, more];
}

/** Searches all of a text, in any case: the browser would search only what is shown. show gets each place in turn, or nothing. */
function searcher(text, show) {
  const told = h('span', { class: 'soft', role: 'status' });
  let places, at;
  const go = step => {
    at = (at + step + places.length) % places.length;
    set(told, !input.value ? '' : places.length ? `${count(at + 1)} of ${count(places.length)}` : 'No matches');
    show(places.length > 0 && { from: places[at], to: places[at] + input.value.length });
  };
  const begin = () => {
    const literal = new RegExp(input.value.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&'), 'gi');
    [places, at] = [input.value ? Array.from(text().matchAll(literal), ({ index }) => index) : [], 0];
    go(0);
  };
  const input = h('input', { name: 'search', class: 'grow', maxlength: 1000, placeholder: 'Search the payload', 'aria-label': 'Search the payload', autocomplete: 'off', spellcheck: 'false',
    oninput: begin, onkeydown: ({ key, shiftKey }) => key === 'Enter' && go(shiftKey ? -1 : 1) });
  return { begin, element: h('div', { class: 'row', role: 'search' }, input, button('Next', () => go(1)), told) };
}

/** The text that bytes are, or begin with where they are cut; null: they are none. */
function textOf(bytes, cut = false) {
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes, { stream: cut });
  } catch {
    return null;
  }
}

const hex = byte => byte.toString(16).padStart(2, '0');

/** Bytes in hex, 16 a line, with their text beside them. */
function dump(bytes) {
  const lines = [];
  for (let at = 0; at < bytes.length; at += 16) {
    const line = bytes.subarray(at, at + 16);
    const text = String.fromCharCode(...line).replace(/[^ -~]/g, '.');
    lines.push(`${at.toString(16).padStart(8, '0')}  ${Array.from(line, hex).join(' ').padEnd(47)}  ${text}`);
  }
  return lines.join('\n');
}

/** Text with a sign for each character that nobody would see, or that would turn the others around. */
export const reveal = text => text.replace(/(?![\t\n \ufe0f])[\p{C}\p{Default_Ignorable_Code_Point}\s]/gu,
  character => `⟨U+${character.codePointAt(0).toString(16).toUpperCase().padStart(4, '0')}⟩`);

/** JSON with a line for each member, else null. Only spaces change: a long number would not survive being read. */
function formatJSON(text) {
  try {
    if (typeof JSON.parse(text) !== 'object') return null;
  } catch {
    return null;
  }
  let depth = 0;
  const line = () => `\n${'  '.repeat(depth)}`;
  return text.replace(/"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g, token => {
    if (token === '{' || token === '[') return depth++, token + line();
    if (token === '}' || token === ']') return depth--, line() + token;
    if (token === ',') return token + line();
    if (token === ':') return ': ';
    return /^\s/.test(token) ? '' : token;
  });
}

const djangoTask = /^\{(?:"id":"[0-9a-f]{32}",)?"task":"([\w.]+)",(?="args":)/; // A stored task may have its id first.

/** Lets compact JSON wrap between its members. */
const breakable = text => text.split(/(?<=[,:])/).flatMap(part => [part, h('wbr')]);

let looks = Promise.resolve(); // one at a time, so that a list does not take all of the browser's connections

/** Puts the size and the beginning of a payload into a cell, unless that is gone by then. Resolves to the message's group and tenant. */
export function preview(cell, handle) {
  const look = looks.then(async () => {
    if (!cell.isConnected) return;
    const { start, size, group, tenant } = await glance(handle);
    const text = textOf(start.subarray(0, 200), true);
    const [head, task] = text?.match(djangoTask) ?? [];
    const name = task ? h('b', {}, task.split(/(?<=\.)/).flatMap(part => [part, h('wbr')])) : '', rest = task ? `…${text.slice(head.length)}` : text;
    cell.replaceChildren(name, h('div', {}, h('span', { class: 'soft' }, sized(size)), ' ', rest === null ? Array.from(start.subarray(0, 32), hex).join(' ') : breakable(reveal(rest.replace(/\s+/g, ' ')))));
    return { group, tenant };
  });
  looks = look.catch(() => {});
  return look;
}
