import { channelStatus, conflict, deleteDocument, documentPath, documents, findDocument, putDocument, uninformed } from './api.js';
import { button, confirm, count, dialog, h, heading, moment, notice, plural, poll, problems, rows, set, table, tableRow } from './ui.js';
import { editor } from './editor.js';
import { field, naming } from './forms.js';
import { confirmDeletion, lossQuestion } from './losses.js';
import { outcomeSections, rejectedLately } from './outcomes.js';

const colours = { loaded: 'good', loading: '', fallback: 'warn', quarantined: 'bad' };

/** What there is, with the configuration that a new one begins with, and what a row says beside its name. */
const kinds = {
  channels: {
    one: 'channel', columns: [['Channel', 'name'], ['State'], ['Problem', 'wide']],
    example: { deduplication: { header: 'Idempotency-Key', window_secs: 3600 }, steps: [{ enqueue: { queue: 'orders' } }] },
    about: 'Changes apply immediately on every node. Keep secrets in the nodes’ environment, and refer to them as ${SPOOLRAFT_SECRET_NAME}.',
    without: 'Deliveries to it will be rejected.',
    told: ({ state, rejectedInARow, reason = rejectedInARow && rejectedLately(rejectedInARow) }) => [state, state === 'loaded' && reason ? 'warn' : colours[state], reason],
  },
  connectors: {
    one: 'connector', columns: [['Connector', 'name'], ['Backend'], ['Address', 'wide']],
    example: { type: 'cache', backend: 'redis', url: 'redis://127.0.0.1:6379' },
    about: 'Channels that use this connector store their deduplication keys in it.',
    without: 'Channels that use it will be quarantined. On a single node, those with the allow policy go on and forget their deduplication keys.',
    told: ({ config }) => [config.backend, '', config.url],
  },
};

/** Asks for a configuration, of a new one also for its name. */
function askToPut(kind, now) {
  const { one, example, about } = kinds[kind];
  const name = !now && field('Name', { name: 'name', ...naming });
  const { element, save } = editor(JSON.stringify(now?.config ?? example, null, 2));
  const loss = now && kind === 'channels' && lossQuestion(documentPath(kind, now.name));
  return confirm({
    title: now ? `Edit ${one} ${now.name}` : `New ${one}`, text: about, field: h('div', { class: 'form' }, name, element, loss?.element), verb: 'Save',
    act: () => save(async text => {
      const target = now?.name ?? name.control.value;
      const stored = await findDocument(kind, target); // The request replaces whatever has the name.
      if (stored?.version !== now?.version) throw conflict(one, target, now);
      if (loss) await loss.check(text);
      return uninformed(await putDocument(kind, target, text));
    }),
  });
}

function askToDelete(kind, { name }) {
  const question = { title: `Delete ${kinds[kind].one} ${name}?`, text: kinds[kind].without };
  if (kind === 'connectors') return confirm({ ...question, verb: 'Delete', danger: true, act: () => deleteDocument(kind, name) });
  return confirmDeletion(documentPath(kind, name), { ...question, act: async () => uninformed(await deleteDocument(kind, name)) });
}

/** Names and values of what the API tells, in words. */
const facts = (of, above = '') => Object.entries(of).flatMap(([name, value]) => {
  const words = above + name.replace(/[A-Z]/g, letter => ` ${letter.toLowerCase()}`);
  if (value && typeof value === 'object' && !Array.isArray(value)) return facts(value, `${words}: `);
  return [h('dt', {}, words), h('dd', {}, typeof value === 'number' ? count(value) : /(At|since)$/.test(name) ? moment(value) : [value].flat().map(item => typeof item === 'object' ? JSON.stringify(item) : item).join(', '))];
});

async function showStatus({ name }) {
  const body = h('div', { 'aria-live': 'polite' }, 'Loading…');
  const box = dialog(`Status of channel ${name} on this node`, body, button('Close', () => box.close()));
  try {
    const { name: _, warning, outcomes, ...status } = await channelStatus(name);
    body.replaceChildren(warning ? notice('warn', 'Deduplication keys are at risk.', warning) : '', ...outcomeSections(outcomes), h('dl', {}, facts(status)));
  } catch (error) {
    body.replaceChildren(notice('bad', null, error.message));
  }
}

/** A table of all of a kind, and what brings it up to date. */
function listing(kind, { signal, query, refused }, seen = () => {}) {
  const columns = [...kinds[kind].columns, ['Version'], ['Changed'], ['', 'wide actions']];
  const wrong = problems({ signal, refused });
  const { element, body } = table(kind, columns);
  const next = h('a', { hidden: true }, 'Next page');
  const row = () => {
    const { element, cells: [name, state, why, version, changed, actions] } = tableRow(columns);
    const badge = h('span');
    let latest;
    const act = (label, ask, danger) => button(label, () => ask(kind, latest).then(refresh), danger);
    state.append(badge);
    actions.append(kind === 'channels' ? button('Status', () => showStatus(latest)) : '', act('Edit…', askToPut), act('Delete…', askToDelete, true));
    return {
      element,
      update(now) {
        latest = now;
        const [word, colour, reason = ''] = kinds[kind].told(now);
        set(name, now.name);
        set(badge, word);
        badge.className = `badge ${colour}`;
        set(why, reason);
        set(version, now.version);
        set(changed, moment(now.changedAt));
      },
    };
  };
  const refresh = wrong.shown(async () => {
    const page = await documents(kind, { after: query.get(kind) }, signal);
    rows(body, page.items, found => found.name, row);
    element.hidden = !page.items.length;
    next.hidden = !page.next;
    next.href = `#/channels?${kind}=${encodeURIComponent(page.next ?? '')}`;
    seen(page.items);
  });
  element.hidden = true;
  poll(signal, 2000, refresh);
  return { elements: [wrong.element, element, h('p', {}, next)], add: button(`New ${kinds[kind].one}…`, () => askToPut(kind).then(refresh)) };
}

export function channelsPage(context) {
  const summary = h('p', { role: 'status' });
  const channels = listing('channels', context, items => {
    const quarantined = items.filter(channel => channel.state === 'quarantined').length;
    const rejecting = items.filter(channel => channel.rejectedInARow).length;
    set(summary, !items.length ? 'There are no channels. A channel accepts webhooks or Kafka records, deduplicates them and passes them on.'
      : quarantined ? `${plural(quarantined, 'channel is', 'channels are')} quarantined. This node rejects ${quarantined === 1 ? 'its' : 'their'} deliveries until the problem below is fixed.`
      : rejecting ? `${plural(rejecting, 'channel is', 'channels are')} rejecting deliveries. The status shows the cause.`
      : 'No channel is quarantined.');
    summary.className = items.length ? `state ${quarantined || rejecting ? 'bad' : 'good'}` : 'soft';
  });
  const connectors = listing('connectors', context);
  return [
    heading('Channels', channels.add), summary, ...channels.elements,
    h('div', { class: 'heading' }, h('h2', {}, 'Connectors'), connectors.add), h('p', { class: 'soft' }, 'A connector is a store, such as Redis, in which channels keep their deduplication keys. Without one, they use the cluster.'), ...connectors.elements,
  ];
}
