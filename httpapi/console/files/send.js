import { linkTo, may, pageOfTopic, queueNames, queuePath, signedIn, spool, topicNames, topicPath } from './api.js';
import { Sending } from './calls.js';
import { copyButton, h, plural, set, time } from './ui.js';
import { attributesField, attributesOf, duration, field, nameField, optionalLabel, unformatted } from './forms.js';

const kinds = {
  queue: { label: 'Queue', verb: 'Send', doing: 'Sending…', names: queueNames, item: 'Message' },
  topic: { label: 'Topic', verb: 'Publish', doing: 'Publishing…', names: topicNames, item: 'Publish' },
};

let forms = {}; // by kind; they stay while the key does, with what was written and answered
export const forgetSends = () => { forms = {}; };

export function sendPage({ refused, query }) {
  const kind = query.has('topic') ? 'topic' : 'queue';
  forms[kind] ??= makeForm(kind, refused);
  const target = forms[kind].querySelector(`[name=${kind}]`);
  if (query.get(kind) && target.value !== query.get(kind)) {
    target.value = query.get(kind);
    target.dispatchEvent(new Event('input', { bubbles: true })); // it is another message
  }
  return [
    h('h1', {}, `${kinds[kind].verb} a message`),
    h('div', { class: 'tabs' }, Object.keys(kinds).map(one => h('a', { href: linkTo(`/send?${one}`), 'aria-current': one === kind && 'true' }, `To a ${one}`))),
    forms[kind],
  ];
}

export const pathOf = ({ queue, topic }) => topic === undefined ? `${queuePath(queue)}/send` : `${topicPath(topic)}/publish`;

/** The same call for a shell, with the key from its environment. */
function curl({ payload, file, ...options }) {
  const quote = text => `'${text.replaceAll("'", "'\\''")}'`;
  return [`curl -i ${quote(new URL(`..${pathOf(options)}`, location.href).href)} -H "Authorization: Bearer $SPOOLER_KEY"`,
    ...Object.entries(headersOf(options)).map(([name, value]) => `-H ${quote(`${name}: ${value}`)}`),
    file.name ? `--data-binary ${quote(`@${file.name}`)}` : `--data-raw ${quote(payload)}`].join(' \\\n  ');
}

/** JSON that a header can carry. */
export const asciiJSON = value => JSON.stringify(value).replace(/[^ -~]/g, unit => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);

const headersOf = ({ key, delay, deliverAt, priority, group, tenant, attributes }) => ({
  'Content-Type': 'application/octet-stream',
  ...key && { 'Spooler-Dedup-String': key },
  ...delay && { 'Spooler-Delay-Seconds': duration.read(delay) },
  ...deliverAt && { 'Spooler-Deliver-At': new Date(deliverAt).toISOString() }, // The field's time is in the browser's zone.
  ...priority && { 'Spooler-Priority': Number(priority) },
  ...group && { 'Spooler-Group': group },
  ...tenant && { 'Spooler-Tenant': tenant },
  ...attributes.trim() && { 'Spooler-Attributes': asciiJSON(attributesOf(attributes)) },
});

function makeForm(kind, refused) {
  const { label, verb, doing, names, item } = kinds[kind];
  const log = h('ol', { class: 'log', role: 'log', 'aria-label': 'Responses' });
  const tell = (title, colour, ...text) => {
    log.prepend(h('li', { class: `notice ${colour}` }, h('strong', {}, title), ' ', h('span', {}, text), ' ', h('span', { class: 'soft' }, time(new Date()))));
    while (log.children.length > 50) log.lastChild.remove();
  };

  let unfinished; // the call of the form's message, while its outcome is unknown

  /** Sends what the form has, and says what the answer means for the message. Returns whether sending it again could store a second copy. */
  const send = async ({ payload, file, ...options }) => {
    const where = `${kind} ${options[kind]} in spool ${spool.get()}`, path = pathOf(options);
    const sending = unfinished?.path === path ? unfinished.sending : new Sending(path, { headers: headersOf(options), body: file.name ? file : payload });
    unfinished = { path, sending };
    try {
      const answer = await sending.run(signedIn());
      unfinished = undefined;
      const what = `${item} ${answer.headers.get('Spooler-Message-Id')} of ${where}`, copies = answer.headers.get('Spooler-Copies');
      const link = options.topic && may('read') && h('a', { href: pageOfTopic(options.topic) }, 'Show subscriptions');
      const isNew = answer.status === 201;
      if (!isNew && !options.key) tell('200 Stored.', 'good', `${what} was stored by an attempt whose response was lost. There is no second copy. `, link);
      else if (!isNew && sending.uncertain) tell('200 Stored once.', 'good', `${what} has this deduplication key. It is from an attempt whose response was lost, or from an earlier send.`);
      else if (!isNew) tell('200 Duplicate.', 'info', `${what} has the same deduplication key, so nothing was stored.`);
      else if (copies === '0') tell('201 Reached no queue.', 'warn', `${what} was accepted, but no copy was stored. `, link);
      else tell('201 Stored.', 'good', `${what} is on disk on a quorum of nodes${copies ? `, as ${plural(Number(copies), 'copy', 'copies')}` : ''}. `, link);
      if (answer.headers.has('Spooler-Warning')) tell('Warning:', 'warn', answer.headers.get('Spooler-Warning'));
      return !options.key;
    } catch (error) {
      if (refused(error) || error.name === 'AbortError') return false;
      if (!sending.repeatable) unfinished = undefined;
      const isSafe = sending.repeatable || options.key !== '';
      const again = isSafe ? `Press ${verb} again without editing it. It will be stored only once.` : `Check ${where} before you send it again, or you may create a duplicate.`;
      if (sending.uncertain) tell(`${error.status || 'No response'}: the message may have been stored.`, 'warn', again);
      else tell(`${error.status || ''} Not stored.`, 'bad', error.message);
      return !isSafe;
    }
  };

  let busy = false, sent = false; // sent: without a key, so that the same again would be a second message
  const button = h('button', { class: 'main' }, verb);
  const another = h('span', { hidden: true }, 'This message was sent. Edit it, or ', h('button', { type: 'button', onclick: () => { become(false, false); button.focus(); } }, 'Allow another copy'));
  const become = (nowBusy, nowSent) => {
    [busy, sent] = [nowBusy, nowSent];
    set(button, busy ? doing : verb);
    button.setAttribute('aria-disabled', busy || sent); // and keeps the focus
    another.hidden = !sent;
  };
  const written = () => Object.fromEntries(new FormData(form));
  const submit = async event => {
    event.preventDefault();
    if (busy || sent) return; // a double click, or Enter held down
    become(true, false);
    become(false, await send(written()));
  };
  const edited = () => {
    unfinished = undefined;
    become(busy, false);
  };
  const payload = field('Payload', { name: 'payload', rows: 3, spellcheck: 'false' }, null, 'textarea');
  const file = field('Or send a file', { name: 'file', type: 'file', onchange: event => { payload.hidden = event.target.files.length > 0; } });
  const form = h('form', { class: 'panel form columns', onsubmit: submit, oninput: edited },
    nameField(label, kind, may('read') && names),
    field('Deduplication key', { name: 'key', maxlength: 256, pattern: '[ -~]+', ...unformatted }, 'Identifies the message, like an order number. Repeats with the same key are stored once.'),
    field('Delay', { name: 'delay', pattern: duration.pattern, placeholder: 'none', ...unformatted }, 'How long the message stays hidden, such as 10m.'),
    field('Deliver at', { name: 'deliverAt', type: 'datetime-local', max: '9999-12-31T23:59' }, `Instead of a delay: a time in ${new Intl.DateTimeFormat().resolvedOptions().timeZone}, up to ten years ahead.`),
    field('Priority', { name: 'priority', type: 'number', min: 0, max: 9, placeholder: '0' }, 'From 0 to 9. Higher ones are delivered first.'),
    field('Group', { name: 'group', ...optionalLabel }, 'A group is delivered in order, one message at a time.'),
    field('Tenant', { name: 'tenant', ...optionalLabel }, 'Tenants take turns, so that one’s backlog does not delay the others. Each has its own groups.'),
    attributesField('One name=value per line. Consumers receive them with the payload.'),
    payload, file,
    h('div', { class: 'row', role: 'status' }, button, another, copyButton('Copy as curl', () => curl(written()))));
  return h('div', { class: 'send' }, form, h('section', {}, h('h2', {}, 'Responses'), log,
    h('p', { class: 'soft' }, `To try deduplication, send twice with the same key. If the ${kind} has a deduplication window, the first response is 201 and the second is 200. Without one, both are 400.`)));
}
