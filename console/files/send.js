import { call, may, queueNames, queuePath, spool } from './api.js';
import { copyButton, h, set, time } from './ui.js';
import { duration, field, naming } from './forms.js';

let page; // stays while the key does, with what was written and answered
export const forgetSends = () => { page = null; };

export function sendPage({ refused, query }) {
  page ??= makePage(refused);
  const queue = page.querySelector('[name=queue]');
  if (query.has('queue') && queue.value !== query.get('queue')) {
    queue.value = query.get('queue');
    queue.dispatchEvent(new Event('input', { bubbles: true })); // it is another message
  }
  return [page];
}

/** The same call for a shell, with the key from its environment. */
function curl({ queue, payload, file, ...options }) {
  const quote = text => `'${text.replaceAll("'", "'\\''")}'`;
  return [`curl -i ${quote(new URL(`..${queuePath(queue)}/send`, location.href).href)} -H "Authorization: Bearer $SPOOLER_KEY"`,
    ...Object.entries(headersOf(options)).map(([name, value]) => `-H ${quote(`${name}: ${value}`)}`),
    file.name ? `--data-binary ${quote(`@${file.name}`)}` : `--data-raw ${quote(payload)}`].join(' \\\n  ');
}

/** The [name, value] pairs of lines such as type=paid. A line without = has no value. */
const pairsOf = text => text.split(/\r?\n/).filter(line => line.trim()).map(line => line.split(/=(.*)/s, 2));

function checkAttributes({ target }) {
  const pairs = pairsOf(target.value);
  target.setCustomValidity(pairs.some(([name, value]) => !name || value === undefined) ? 'Write each attribute as name=value, on its own line.'
    : new Map(pairs).size < pairs.length ? 'Each attribute name can appear only once.' : '');
}

/** JSON that a header can carry. */
const asciiJSON = value => JSON.stringify(value).replace(/[^ -~]/g, unit => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);

const headersOf = ({ key, delay, group, tenant, attributes }) => ({
  'Content-Type': 'application/octet-stream',
  ...key && { 'Spooler-Dedup-String': key },
  ...delay && { 'Spooler-Delay-Seconds': duration.read(delay) },
  ...group && { 'Spooler-Group': group },
  ...tenant && { 'Spooler-Tenant': tenant },
  ...attributes.trim() && { 'Spooler-Attributes': asciiJSON(Object.fromEntries(pairsOf(attributes))) },
});

function makePage(refused) {
  const log = h('ol', { class: 'log', role: 'log', 'aria-label': 'Responses' });
  const tell = (title, kind, text) => {
    log.prepend(h('li', { class: `notice ${kind}` }, h('strong', {}, title), ' ', h('span', {}, text), ' ', h('span', { class: 'soft' }, time(new Date()))));
    while (log.children.length > 50) log.lastChild.remove();
  };

  /** Sends what the form has, and says what the answer means for the message. Returns whether it may be stored. */
  const send = async ({ queue, payload, file, ...options }) => {
    const where = `queue ${queue} in spool ${spool.get()}`;
    try {
      const answer = await call('POST', `${queuePath(queue)}/send`, { headers: headersOf(options), body: file.name ? file : payload });
      const id = answer.headers.get('Spooler-Message-Id');
      if (answer.status === 201) tell('201 Stored.', 'good', `Message ${id} of ${where} is on disk on a quorum of nodes.`);
      else tell('200 Duplicate.', 'info', `Message ${id} of ${where} has the same deduplication key, so nothing was stored.`);
      return true;
    } catch (error) {
      if (refused(error) || error.name === 'AbortError') return false;
      const again = options.key ? 'Send it again with the same deduplication key. It will be stored only once.' : `Check ${where} before you send it again, or you may create a duplicate.`;
      if (error.unknown) tell(`${error.status || 'No response'}: the message may have been stored.`, 'warn', again);
      else tell(`${error.status} Not stored.`, 'bad', error.message);
      return error.unknown;
    }
  };

  let busy = false, sent = false; // sent: without a key, so that the same again would be a second message
  const button = h('button', { class: 'main' }, 'Send');
  const another = h('span', { hidden: true }, 'This message was sent. Edit it, or ', h('button', { type: 'button', onclick: () => { become(false, false); button.focus(); } }, 'Allow another copy'));
  const become = (nowBusy, nowSent) => {
    [busy, sent] = [nowBusy, nowSent];
    set(button, busy ? 'Sending…' : 'Send');
    button.setAttribute('aria-disabled', busy || sent); // and keeps the focus
    another.hidden = !sent;
  };
  const written = () => Object.fromEntries(new FormData(form));
  const submit = async event => {
    event.preventDefault();
    if (busy || sent) return; // a double click, or Enter held down
    const message = written();
    become(true, false);
    const stored = await send(message);
    become(false, stored && !message.key);
  };
  const names = h('datalist', { id: 'queue-names' });
  const suggest = async ({ target: { value } }) => {
    const found = await queueNames(`(?i)${value}`).catch(() => []);
    names.replaceChildren(...found.map(name => h('option', { value: name })));
  };
  const unformatted = { autocomplete: 'off', spellcheck: 'false' };
  const optionalLabel = { maxlength: 128, pattern: '[!-~]+', title: 'Use printable ASCII characters without spaces', placeholder: 'none', ...unformatted };
  const payload = field('Payload', { name: 'payload', rows: 6, spellcheck: 'false' }, null, 'textarea');
  const file = field('Or send a file', { name: 'file', type: 'file', onchange: event => { payload.hidden = event.target.files.length > 0; } });
  const form = h('form', { class: 'panel form columns', onsubmit: submit, oninput: () => become(busy, false) },
    field('Queue', { name: 'queue', list: names.id, ...may('read') && { oninput: suggest, onfocus: suggest }, ...naming }), names,
    field('Deduplication key', { name: 'key', maxlength: 256, pattern: '[ -~]+', ...unformatted }, 'Identifies the message, like an order number. Repeats with the same key are stored once.'),
    field('Delay', { name: 'delay', pattern: duration.pattern, placeholder: 'none', ...unformatted }, 'How long the message stays hidden, such as 10m.'),
    field('Group', { name: 'group', ...optionalLabel }, 'Messages of one group are delivered in order, one at a time.'),
    field('Tenant', { name: 'tenant', ...optionalLabel }, 'Tenants take turns, so that one’s backlog does not delay the others. A message cannot also have a group.'),
    field('Attributes', { name: 'attributes', rows: 2, placeholder: 'type=paid', oninput: checkAttributes, ...unformatted }, 'One name=value per line. Consumers receive them with the payload.', 'textarea'),
    payload, file,
    h('div', { class: 'row', role: 'status' }, button, another, copyButton('Copy as curl', () => curl(written()))));
  return h('div', {},
    h('h1', {}, 'Send a message'),
    h('p', { class: 'soft' }, 'To try deduplication, send twice with the same key. The first response is 201 and the second is 200.'),
    form, h('h2', {}, 'Responses'), log);
}
