import { changeKey, conflict, deleteKey, keys, putKey, scopesOf, sha256, uninformed } from './api.js';
import { button, confirm, copyButton, h, heading, moment, poll, problems, rows, set, table, tableRow } from './ui.js';
import { field } from './forms.js';

const scopes = { send: 'send messages', receive: 'receive, inspect, recover and discard messages', read: 'list queues and messages, without payloads', peek: 'with read, also see payloads and quotas', schedule: 'with send, manage schedules', admin: 'manage queues and, unless restricted to spools, the whole cluster' };

/** What a key may do, to be filled in. terms returns it as the API takes it. */
function termFields(now) {
  const name = field('Name', { name: 'name', value: now?.name, required: true, maxlength: 64, pattern: '[!-~]+', title: 'Use printable ASCII characters without spaces', autocomplete: 'off', spellcheck: 'false' }, 'Identifies the key’s owner in logs.');
  const boxes = Object.entries(scopes).map(([scope, means]) => h('label', { class: 'check' }, h('input', { type: 'checkbox', name: scope, checked: now && scopesOf(now).includes(scope) }), h('span', {}, h('b', {}, scope), ` ${means}`)));
  const spools = field('Spools', { name: 'spools', value: now?.spools?.join(' '), pattern: '[A-Za-z0-9_:, \\-]*', placeholder: now?.spools?.length === 0 ? 'none' : 'all', autocomplete: 'off', spellcheck: 'false' }, 'Restricts the key to these spools. Separate names with spaces.');
  const terms = () => {
    const { value, defaultValue } = spools.control;
    const named = value === defaultValue ? now?.spools : value.match(/[^, ]+/g); // A key whose spools were all deleted must not get every spool.
    return { name: name.querySelector('input').value, scopes: Object.keys(scopes).filter((_, i) => boxes[i].querySelector('input').checked), ...named && { spools: named } };
  };
  return { element: h('div', { class: 'form' }, name, h('fieldset', {}, h('legend', {}, 'Scopes'), boxes), spools), terms };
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
  const summary = key => JSON.stringify([key.name, scopesOf(key), key.spools]);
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

const columns = [['Name', 'name'], ['Scopes', 'two'], ['Spools', 'two'], ['Created'], ['Last used'], ['', 'wide actions']];

export function keysPage({ signal, refused }) {
  const wrong = problems({ signal, refused });
  const listing = table('API keys', columns);
  const row = () => {
    const { element, cells } = tableRow(columns);
    let latest;
    const act = (label, ask, danger) => button(label, () => ask(latest).then(refresh), danger);
    cells[5].append(act('Edit…', askToChange), act('Revoke…', askToRevoke, true));
    return {
      element,
      update(now) {
        latest = now;
        [now.name, scopesOf(now).join(', '), now.spools?.join(', ') ?? 'all', moment(now.createdAt), now.lastUsedAt ? moment(now.lastUsedAt) : 'never'].forEach((text, i) => set(cells[i], text));
        cells[0].title = `SHA-256 ${now.id}`;
      },
    };
  };
  const refresh = wrong.shown(async () => {
    const { items } = await keys(signal);
    rows(listing.body, items.sort((a, b) => a.name.localeCompare(b.name)), key => key.id, row);
    listing.element.hidden = !items.length;
  });
  listing.element.hidden = true;
  poll(signal, 5000, refresh);
  return [heading('API keys', button('New API key…', () => askForKey().then(refresh))), h('p', { class: 'soft' }, 'These API keys are stored in the cluster. Keys from the nodes’ key files are not listed.'), wrong.element, listing.element];
}
