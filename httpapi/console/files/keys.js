import { changeKey, conflict, deleteKey, keys, putKey, scopesOf, sha256, uninformed } from './api.js';
import { button, confirm, copyButton, h, heading, moment, notice, poll, problems, rows, say, set, table, tableRow } from './ui.js';
import { field, unformatted } from './forms.js';

const scopes = { send: 'send messages', receive: 'receive, inspect, recover and discard messages', read: 'list queues and messages, without payloads', peek: 'with read, also see payloads and quotas', schedule: 'with send, manage schedules', admin: 'manage queues and, unless restricted to spools, the whole cluster' };

const patternsField = (label, name, now, hint) => field(label, { name, value: now?.[name]?.join(' '), pattern: '[A-Za-z0-9_:*, \\-]*', ...unformatted }, hint);

/** Formats a time for an input of the type datetime-local. */
const localTime = text => text && new Date(new Date(text) - new Date(text).getTimezoneOffset() * 60_000).toISOString().slice(0, 16);

/** Returns a field of the request if its input was edited. The API keeps what is omitted, and removes what is null. */
const ifEdited = ({ control }, read) => control.value !== control.defaultValue && { [control.name]: read(control.value) };

/** What a key may do, to be filled in. terms returns it as the API takes it. */
function termFields(now) {
  const name = field('Name', { name: 'name', value: now?.name, required: true, maxlength: 64, pattern: '[!-~]+', title: 'Use printable ASCII characters without spaces', autocomplete: 'off', spellcheck: 'false' }, 'Identifies the key’s owner in logs.');
  const boxes = Object.entries(scopes).map(([scope, means]) => h('label', { class: 'check' }, h('input', { type: 'checkbox', name: scope, checked: now && scopesOf(now).includes(scope) }), h('span', {}, h('b', {}, scope), ` ${means}`)));
  const spools = field('Spools', { name: 'spools', value: now?.spools?.join(' '), pattern: '[A-Za-z0-9_:, \\-]*', placeholder: now?.spools?.length === 0 ? 'none' : 'all', autocomplete: 'off', spellcheck: 'false' }, 'Restricts the key to these spools. Separate names with spaces.');
  const queues = patternsField('Queues', 'queues', now, 'Limits the key to these names, or prefixes such as orders-*.');
  const topics = patternsField('Topics', 'topics', now, 'A key that lists any queue or topic can use no other.');
  const expiry = field('Expires', { name: 'expiresAt', type: 'datetime-local', max: '9999-12-31T23:59', value: localTime(now?.expiresAt) }, `A time in ${new Intl.DateTimeFormat().resolvedOptions().timeZone}. Leave it empty for a key that never expires.`);
  const namesIn = text => text.match(/[^, ]+/g);
  const terms = () => {
    const { value, defaultValue } = spools.control;
    const named = value === defaultValue ? now?.spools : namesIn(value); // A key whose spools were all deleted must not get every spool.
    return {
      name: name.querySelector('input').value, scopes: Object.keys(scopes).filter((_, i) => boxes[i].querySelector('input').checked), ...named && { spools: named },
      ...ifEdited(queues, namesIn), ...ifEdited(topics, namesIn), ...ifEdited(expiry, text => text ? new Date(text).toISOString() : null),
    };
  };
  return { element: h('div', { class: 'form' }, name, h('fieldset', {}, h('legend', {}, 'Scopes'), boxes), spools, queues, topics, expiry), terms };
}

/** Makes a key up, at random, and returns it with its id, by which alone the cluster knows it. */
async function makeUp() {
  if (!crypto.subtle) throw new Error('The browser can generate API keys only over HTTPS or on localhost. Use the command spoolraft key create instead.');
  const key = `srk_${btoa(String.fromCharCode(...crypto.getRandomValues(new Uint8Array(32)))).replace(/[+/=]/g, sign => ({ '+': '-', '/': '_' })[sign] ?? '')}`;
  return { key, id: await sha256(key) };
}

function askForKey() {
  const { element, terms } = termFields();
  let made; // stays the same for each try, so that there is one
  return confirm({
    title: 'New API key', text: 'Give each application its own key, with only the scopes it needs.', field: element, verb: 'Create',
    act: async () => {
      made ??= await makeUp();
      await putKey(made.id, terms());
      return h('span', {}, h('strong', {}, 'Copy this key now. It is shown only once. '), 'The cluster stores only its digest.', h('pre', { class: 'key' }, made.key), copyButton('Copy', () => made.key));
    },
  });
}

function askToChange({ id, ...now }) {
  const { element, terms } = termFields(now);
  const explain = error => Promise.reject(error.kind === 'key_not_found' ? new Error('This API key was revoked in the meantime, and stays revoked. Create a new key instead.') : error);
  const summary = key => JSON.stringify([key.name, scopesOf(key), key.spools, key.queues, key.topics, key.expiresAt]);
  return confirm({
    title: `Edit API key ${now.name}`, text: 'Changes apply immediately on every node that the cluster reaches.', field: element, verb: 'Save',
    act: async signal => {
      const stored = (await keys(signal)).items.find(key => key.id === id); // The request replaces every field.
      if (stored && summary(stored) !== summary(now)) throw conflict('API key', now.name, now);
      return uninformed(await changeKey(id, terms()).catch(explain));
    },
  });
}

const askToRevoke = ({ id, name }) => confirm({
  title: `Revoke API key ${name}?`, text: 'Every node that the cluster reaches rejects the key and ends its requests in progress. You cannot undo this in the console.', verb: 'Revoke', danger: true,
  act: async () => uninformed(await deleteKey(id)),
});

const columns = [['Name', 'name'], ['Scopes', 'two'], ['Access', 'two'], ['Created'], ['Last used'], ['Expires'], ['', 'wide actions']];

function accessOf({ spools, queues, topics }) {
  const limits = Object.entries({ queues, topics }).filter(([, names]) => names).map(([kind, names]) => `${kind} ${names.join(', ')}`);
  return [spools?.join(', ') ?? 'all spools', ...limits].join('; ');
}

const expiryOf = ({ expiresAt, expiry }) => expiresAt ? `${expiry === 'past' ? 'expired ' : ''}${moment(expiresAt)}` : 'never';

const warnOfExpiry = ({ name, expiresAt }) => notice('warn', `The API key ${name} expires at ${moment(expiresAt)}.`, 'Give its programs a new key, and then revoke it.');

export function keysPage({ signal, refused }) {
  const wrong = problems({ signal, refused });
  const listing = table('API keys', columns);
  const expiring = h('div');
  const row = () => {
    const { element, cells } = tableRow(columns);
    let latest;
    const act = (label, ask, danger) => button(label, () => ask(latest).then(refresh), danger);
    cells[6].append(act('Edit…', askToChange), act('Revoke…', askToRevoke, true));
    return {
      element,
      update(now) {
        latest = now;
        [now.name, scopesOf(now).join(', '), accessOf(now), moment(now.createdAt), now.lastUsedAt ? moment(now.lastUsedAt) : 'never', expiryOf(now)].forEach((text, i) => set(cells[i], text));
        cells[0].title = `SHA-256 ${now.id}`;
      },
    };
  };
  const refresh = wrong.shown(async () => {
    const { items } = await keys(signal);
    rows(listing.body, items.sort((a, b) => a.name.localeCompare(b.name)), key => key.id, row);
    listing.element.hidden = !items.length;
    say(expiring, ...items.filter(key => key.expiry === 'soon').map(warnOfExpiry));
  });
  listing.element.hidden = true;
  poll(signal, 5000, refresh);
  return [heading('API keys', button('New API key…', () => askForKey().then(refresh))), h('p', { class: 'soft' }, 'These API keys are stored in the cluster. Keys from the nodes’ key files are not listed.'), wrong.element, expiring, listing.element];
}
