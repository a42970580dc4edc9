import { changeSpool, createSpool, deleteSpool, linkTo, may, spool, spoolPath, spools } from './api.js';
import { button, bytes, confirm, count, h, heading, poll, problems, rows, set, table, tableRow } from './ui.js';
import { bound, duration, field, members, naming, size, whole } from './forms.js';
import { confirmDeletion, lossQuestion } from './losses.js';

/** What a spool may be held to. A limit of 0 is none. */
const cap = (name, unit, used, most, format = count) => ({
  name, unit, most,
  share: ({ usage, [most]: limit }) => limit ? (usage[used] ?? 0) / limit : 0,
  text: ({ usage, [most]: limit }) => limit ? `${format(usage[used] ?? 0)} of ${format(limit)}` : format(usage[used] ?? 0),
});

export const caps = [
  cap('Queues', 'queues', 'queues', 'maxQueues'),
  cap('Messages', 'messages', 'messages', 'maxMessages'),
  cap('Payload size', 'of payloads', 'dataBytes', 'maxDataBytes', bytes),
  cap('Deduplication keys', 'deduplication keys', 'dedupKeys', 'maxDedupKeys'),
  cap('Schedules', 'schedules', 'schedules', 'maxSchedules'),
];

const limits = [
  ...caps.map(({ name, most }) => [most, `Maximum ${name.toLowerCase()}`, bound(most === 'maxDataBytes' ? size : whole), most === 'maxDataBytes' && 'For example, 10 GiB.']),
  ['maxRetentionSeconds', 'Maximum retention', bound(duration), 'For example, 7d. A number alone means seconds. It also applies to queues that have a longer retention, or none.'],
];

function askForSpool() {
  const name = field('Name', { name: 'name', ...naming });
  const { fields, given } = members(limits);
  return confirm({
    title: 'New spool', text: 'A spool is a namespace of queues with its own quotas. API keys can be restricted to it.', field: h('div', { class: 'form' }, name, fields), verb: 'Create',
    act: () => createSpool(name.querySelector('input').value, given()),
  });
}

function askToChange(now) {
  const { fields, given } = members(limits, now);
  const loss = lossQuestion(spoolPath(now.name));
  return confirm({
    title: `Quotas of spool ${now.name}`, text: 'Requests that exceed a quota are rejected. Lowering a size quota deletes nothing.',
    field: h('div', { class: 'form' }, fields, loss.element), verb: 'Save',
    act: async () => {
      const change = given();
      if (!Object.keys(change).length) return;
      await loss.check(JSON.stringify(change));
      await changeSpool(now.name, change);
    },
  });
}

const askToSuspend = ({ name, suspended }) => confirm({
  title: `${suspended ? 'Resume' : 'Suspend'} spool ${name}?`,
  text: suspended ? 'Its queues accept and deliver messages again.' : 'All requests for its queues and messages are rejected until you resume it. Its messages are kept, but any retention keeps running.',
  verb: suspended ? 'Resume' : 'Suspend', danger: !suspended,
  act: () => changeSpool(name, { suspended: !suspended }),
});

const askToDelete = ({ name }) => confirmDeletion(spoolPath(name), {
  title: `Delete spool ${name}?`, text: 'The spool must have no queues. API keys stored in the cluster lose their access to it.',
  act: () => deleteSpool(name),
});

const columns = [['Spool', 'name'], ...caps.map(({ name }) => [name, 'n']), ['', 'wide actions']];

function spoolRow({ name }, refresh) {
  const { element, cells: [first, ...cells] } = tableRow(columns);
  const state = h('span', { class: 'badge' });
  first.append(may('read') ? h('a', { href: linkTo('/queues', name) }, name) : name, ' ', state);
  const parts = caps.map((_, i) => {
    const text = h('span'), meter = h('meter', { high: 0.9, optimum: 0, 'aria-hidden': 'true' });
    cells[i].append(text, meter);
    return { text, meter };
  });
  let latest;
  const act = (label, ask, danger) => button(label, () => ask(latest).then(refresh), danger);
  const suspend = act('', askToSuspend);
  cells.at(-1).append(act('Quotas…', askToChange), suspend, name === 'default' ? '' : act('Delete…', askToDelete, true));
  return {
    element,
    update(now) {
      latest = now;
      set(suspend, now.suspended ? 'Resume…' : 'Suspend…');
      set(state, now.suspended ? 'suspended' : now.name === spool.get() ? 'selected' : '');
      state.className = now.suspended ? 'badge warn' : 'badge info';
      state.hidden = !state.textContent;
      caps.forEach((cap, i) => {
        const share = cap.share(now);
        set(parts[i].text, cap.text(now));
        parts[i].text.className = share >= 0.9 ? 'bad' : '';
        parts[i].meter.hidden = !share;
        parts[i].meter.value = share;
      });
    },
  };
}

export function spoolsPage({ signal, query, refused, trouble }) {
  const after = query.get('after') ?? '';
  const wrong = problems({ signal, refused, trouble });
  const listing = table('Spools', columns);
  const next = h('a', { hidden: true }, 'Next page');
  const refresh = wrong.shown(async () => {
    const page = await spools({ after, limit: 25 }, signal);
    rows(listing.body, page.items, found => found.name, found => spoolRow(found, refresh));
    next.hidden = !page.next;
    next.href = `#/spools?after=${encodeURIComponent(page.next ?? '')}`;
    return page;
  });
  poll(signal, 2000, refresh);
  return [heading('Spools', button('New spool…', () => askForSpool().then(refresh))), h('p', { class: 'soft' }, 'Select a spool to see its queues.'), wrong.element, listing.element, h('p', {}, next)];
}
