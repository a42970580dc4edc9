import { deleteKey, keys, putKey, sha256 } from './api.js';
import { button, confirm, copyButton, h, heading, moment, poll, problems, rows, set, table, tableRow } from './ui.js';
import { field } from './forms.js';

const scopes = { send: 'send messages', receive: 'receive, inspect, recover and discard messages', read: 'look at queues, without payloads', admin: 'create, change and delete queues; without spools below, everything else too' };

/** What a key may do, to be filled in. terms returns it as the API takes it. */
function termFields(now) {
  const name = field('Name', { name: 'name', value: now?.name, required: true, maxlength: 64, pattern: '[!-~]+', title: 'No spaces', autocomplete: 'off', spellcheck: 'false' }, 'Whose key it is. Logs show it');
  const boxes = Object.entries(scopes).map(([scope, means]) => h('label', { class: 'check' }, h('input', { type: 'checkbox', name: scope, checked: now?.scopes.includes(scope) }), h('span', {}, h('b', {}, scope), ` ${means}`)));
  const spools = field('Spools', { name: 'spools', value: now?.spools?.join(' '), pattern: '[A-Za-z0-9_:, \\-]*', placeholder: 'all', autocomplete: 'off', spellcheck: 'false' }, 'Names with spaces between them');
  const terms = () => {
    const named = spools.querySelector('input').value.match(/[^, ]+/g);
    return { name: name.querySelector('input').value, scopes: Object.keys(scopes).filter((_, i) => boxes[i].querySelector('input').checked), ...named && { spools: named } };
  };
  return { element: h('div', { class: 'form' }, name, h('fieldset', {}, h('legend', {}, 'What it may do'), boxes), spools), terms };
}

/** Makes a key up, at random, and returns it with its id, by which alone the cluster knows it. */
async function makeUp() {
  if (!crypto.subtle) throw new Error('Browsers make keys only where the page came over HTTPS or from this machine. The command spoolraft key create does it anywhere.');
  const key = `srk_${btoa(String.fromCharCode(...crypto.getRandomValues(new Uint8Array(32)))).replace(/[+/=]/g, sign => ({ '+': '-', '/': '_' })[sign] ?? '')}`;
  return { key, id: await sha256(key) };
}

function askForKey() {
  const { element, terms } = termFields();
  let made; // stays the same for each try, so that there is one
  return confirm({
    title: 'A new key', text: 'Give each program one of its own, with no more than it needs.', field: element, verb: 'Create',
    act: async () => {
      made ??= await makeUp();
      await putKey(made.id, terms());
      return h('span', {}, h('strong', {}, 'This key is shown once. '), 'The cluster does not know it, only its digest.', h('pre', { class: 'key' }, made.key), copyButton('Copy', () => made.key));
    },
  });
}

function askToChange({ id, ...now }) {
  const { element, terms } = termFields(now);
  return confirm({ title: `What the key ${now.name} may do`, text: 'Every node goes by it at once.', field: element, verb: 'Save', act: async () => { await putKey(id, terms()); } });
}

const askToRevoke = ({ id, name }) => confirm({
  title: `Revoke the key ${name}?`, text: 'Every node refuses it from then on, and ends what is under way with it. It can’t be brought back here.', verb: 'Revoke', danger: true,
  act: () => deleteKey(id),
});

const columns = [['Key', 'name'], ['Scopes', 'two'], ['Spools', 'two'], ['Created'], ['Last used'], ['', 'wide actions']];

export function keysPage({ signal, refused }) {
  const wrong = problems({ signal, refused });
  const listing = table('Keys', columns);
  const row = () => {
    const { element, cells } = tableRow(columns);
    let latest;
    const act = (label, ask, danger) => button(label, () => ask(latest).then(refresh), danger);
    cells[5].append(act('Change…', askToChange), act('Revoke…', askToRevoke, true));
    return {
      element,
      update(now) {
        latest = now;
        [now.name, now.scopes.join(', '), now.spools?.join(', ') ?? 'all', moment(now.createdAt), now.lastUsedAt ? moment(now.lastUsedAt) : 'never'].forEach((text, i) => set(cells[i], text));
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
  return [heading('Keys', button('New key…', () => askForKey().then(refresh))), h('p', { class: 'soft' }, 'Those that the cluster keeps. Keys in the files of its nodes are not listed.'), wrong.element, listing.element];
}
