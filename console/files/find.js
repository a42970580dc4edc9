// Where is order-1042?

import { find, linkTo, pageOf, pageOfTopic, queueNames, spool, stats, topicNames } from './api.js';
import { h, plural, poll, problems, rows, say, set, table } from './ui.js';
import { columns, messageRow, onlyLooks } from './message.js';
import { searchMessages } from './reasons.js';

const where = ['Queue', 'name'];
const isName = /^[A-Za-z0-9_:-]+$/;

/** Replaces a message that is gone with its dead letter, if that is near the start of its queue's dead-letter queue. */
async function orDeadLetter(message, signal) {
  if (message.state !== 'gone') return message;
  const [source] = (await stats({ queue: message.queue }, signal)).queues.items;
  const queue = source?.stats.deadLetteredTotal && source.settings.deadLetterQueue;
  if (!queue) return message;
  const { items: [letter] } = await searchMessages(queue, { limit: 1, handle: 'true' }, ({ movedFrom }) => movedFrom?.id === message.id, signal).catch(() => ({ items: [] }));
  return letter ? { ...letter, queue } : message;
}

const matching = (kind, names, addressOf) => names.length ? [h('span', {}, `Matching ${kind}: `), ...names.map(name => h('a', { href: addressOf(name) }, name))] : [];

export function findPage({ signal, query, refused, trouble }) {
  const what = query.get('find') ?? '';
  const name = what.replace(/\.fifo$/, ':fifo'); // the native name of a FIFO queue of SQS or topic of SNS
  const wrong = problems({ signal, refused, trouble });
  const summary = h('p', { role: 'status' }), queues = h('p', { class: 'row' }), topics = h('p', { class: 'row' });
  const listing = table('Messages', [where, ...columns]);
  listing.element.hidden = true;
  const row = ({ queue }) => {
    const row = messageRow(where, queue, () => refresh());
    row.own.append(h('a', { href: pageOf(queue) }, queue));
    return row;
  };
  const refresh = wrong.shown(async () => {
    const named = list => isName.test(name) ? list(`(?i)${name}`) : Promise.resolve([]);
    const [found, ofQueues, ofTopics] = await Promise.all([find(what, signal), named(queueNames), named(topicNames).catch(() => [])]); // An older leader has no topics.
    const exact = [ofQueues.includes(name) && pageOf(name), ofTopics.includes(name) && pageOfTopic(name)].filter(Boolean);
    if (!found.length && exact.length === 1) return location.replace(exact[0]);
    const items = await Promise.all(found.map(message => orDeadLetter(message, signal)));
    set(summary, items.length ? `Found ${plural(items.length, 'message')} for ${what} in spool ${spool.get()}.`
      : `No message in spool ${spool.get()} has the ID or deduplication key ${what}. A queue remembers keys only for its deduplication window.`);
    rows(listing.body, items, ({ queue, id }) => `${queue} ${id}`, row);
    listing.element.hidden = !items.length;
    say(queues, ...matching('queues', ofQueues, pageOf));
    say(topics, ...matching('topics', ofTopics, pageOfTopic));
  });
  poll(signal, 5000, refresh);
  return [h('p', { class: 'back' }, h('a', { href: linkTo('/queues') }, `← Queues in ${spool.get()}`)), h('h1', {}, what), queues, topics, summary, wrong.element, onlyLooks(), listing.element].filter(Boolean);
}
