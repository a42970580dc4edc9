// Where is order-1042?

import { find, linkTo, looksLikeId, pageOf, pageOfTopic, queueNames, spool, topicNames } from './api.js';
import { h, plural, poll, problems, rows, say, set, table } from './ui.js';
import { columns, messageRow, onlyLooks } from './message.js';
import { statusTable } from './results.js';
import { copiesNotice, isGone, publishNotice, timeline } from './timeline.js';

const where = ['Queue', 'name'];
const isName = /^[A-Za-z0-9_:-]+$/;

const unknownId = 'This spool has no record of how such a message ended, but another spool may hold it. If you meant a key, its deduplication window may have ended.';
const limitsOfKeys = 'A key is found only within its deduplication window, and only while its queue, topic or channel exists. '
  + 'A channel’s key is found only if the channel has a single step, which enqueues or publishes, and uses the replicated store.';

/** A message that has moved has several items, and counts once. */
function countOf(items, publishes) {
  if (!items.length) return plural(Math.max(publishes.length, 1), 'publish', 'publishes');
  return plural(Math.max(items.filter(({ movedTo }) => !movedTo).length, 1), 'message');
}

const matching = (kind, { names, more }, addressOf, all) => names.length ? [
  h('span', {}, `Matching ${kind}: `), ...names.map(name => h('a', { href: addressOf(name) }, name)), ...more ? [h('a', { href: all }, 'and more…')] : [],
] : [];

export function findPage({ signal, query, refused, trouble }) {
  const what = query.get('find') ?? '';
  const name = what.replace(/\.fifo$/, ':fifo'); // the native name of a FIFO queue of SQS or topic of SNS
  const wrong = problems({ signal, refused, trouble });
  const summary = h('p', { role: 'status' }), queues = h('p', { class: 'row' }), topics = h('p', { class: 'row' });
  const history = h('div'), statuses = statusTable();
  const listing = table('Messages', [where, ...columns]);
  listing.element.hidden = true;
  const row = ({ queue }) => {
    const row = messageRow(where, queue, () => refresh());
    row.own.append(h('a', { href: pageOf(queue) }, queue));
    return row;
  };
  const refresh = wrong.shown(async () => {
    const named = list => isName.test(name) ? list(name) : { names: [] };
    const [trail, ofQueues, ofTopics] = await Promise.all([find(what, signal), named(queueNames), named(topicNames)]);
    const exact = [ofQueues.names.includes(name) && pageOf(name), ofTopics.names.includes(name) && pageOfTopic(name)].filter(Boolean);
    const { items, publishes, lostCopies, otherCopiesAcked } = trail;
    const isPublish = publishes.length + lostCopies.length > 0 || otherCopiesAcked;
    const found = items.length > 0 || isPublish;
    if (!found && exact.length === 1) return location.replace(exact[0]);
    set(summary, found ? `Found ${countOf(items, publishes)} for ${what} in spool ${spool.get()}.`
      : `No message in spool ${spool.get()} has the ID or deduplication key ${what}. ${looksLikeId(what) ? unknownId : limitsOfKeys} To search payloads, open a queue.`);
    const places = [...items, ...lostCopies];
    say(history, ...publishes.map(publish => publishNotice(publish, items)), ...isPublish ? [copiesNotice(trail)] : [], ...places.some(isGone) ? [timeline(places)] : []);
    const stored = items.filter(item => !isGone(item));
    rows(listing.body, stored, ({ queue, id }) => `${queue} ${id}`, row);
    listing.element.hidden = !stored.length;
    say(queues, ...matching('queues', ofQueues, pageOf, linkTo(`/queues?match=${name}`)));
    say(topics, ...matching('topics', ofTopics, pageOfTopic, linkTo('/topics')));
    await statuses.refresh(places, signal);
  });
  poll(signal, 5000, refresh);
  return [h('p', { class: 'back' }, h('a', { href: linkTo('/queues') }, `← Queues in ${spool.get()}`)), h('h1', {}, what), queues, topics, summary, wrong.element, statuses.element, history, onlyLooks(), listing.element].filter(Boolean);
}
