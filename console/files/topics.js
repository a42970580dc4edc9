// The read-only pages for a spool's topics and their subscriptions.

import { linkTo, pageOf, spool, topic, topics } from './api.js';
import { reveal } from './payload.js';
import { count, h, heading, notice, plural, poll, problems, rows, say, set, setNumber, span, table, tableRow } from './ui.js';

const pageSize = 100;
const topicColumns = [['Topic', 'name'], ['Subscriptions', 'n'], ['Published', 'n'], ['Reached no queue', 'n']];
const subscriptionColumns = [['Queue', 'name'], ['Filter', 'wide filter'], ['Copied', 'n'], ['Filtered out', 'n'], ['Skipped', 'n']];

function topicRow({ name }) {
  const { element, cells: [first, ...numbers] } = tableRow(topicColumns);
  first.append(h('a', { href: linkTo(`/topics/${encodeURIComponent(name)}`) }, name));
  return {
    element,
    update: ({ subscriptionCount, stats }) => [subscriptionCount, stats.publishedTotal, stats.unroutedTotal].forEach((n, i) => { setNumber(numbers[i], n); }),
  };
}

export function topicsPage(context) {
  const { signal, query } = context;
  const after = query.get('after');
  const wrong = problems(context);
  const listing = table('Topics', topicColumns);
  const none = h('p', { class: 'panel empty', hidden: true }, 'There are no topics. Create one with spoolraft topic create.');
  const next = h('a', { class: 'button', hidden: true }, 'Next page');
  listing.element.hidden = true;
  poll(signal, 2000, wrong.shown(async () => {
    const page = await topics({ after, limit: pageSize }, signal);
    rows(listing.body, page.items, ({ uid }) => uid, topicRow);
    listing.element.hidden = !page.items.length;
    none.hidden = page.items.length > 0;
    next.hidden = !page.next;
    next.href = linkTo(`/topics?${new URLSearchParams({ after: page.next })}`);
    return page;
  }));
  return [
    heading('Topics'), h('p', { class: 'soft' }, 'A topic copies each published message to the queues that subscribe to it.'), wrong.element, listing.element, none,
    h('p', { class: 'row' }, after && h('a', { class: 'button', href: linkTo('/topics') }, 'First page'), next),
  ];
}

function subscriptionRow({ queue }) {
  const { element, cells: [name, filter, ...numbers] } = tableRow(subscriptionColumns);
  const badge = h('span', { class: 'badge' }, 'SNS envelope');
  name.append(h('a', { href: pageOf(queue) }, queue), ' ', badge);
  return {
    element,
    update(now) {
      badge.hidden = !now.snsEnvelope;
      set(filter, now.filter ? `${now.filterOn} ${reveal(JSON.stringify(now.filter))}` : 'All messages');
      [now.copiedTotal, now.filteredTotal, now.skippedTotal].forEach((n, i) => { setNumber(numbers[i], n); });
      numbers[2].classList.toggle('bad', now.skippedTotal > 0);
    },
  };
}

const describe = ({ settings, stats }) => [
  `${plural(stats.publishedTotal, 'publish', 'publishes')}, of which ${count(stats.unroutedTotal)} reached no queue`,
  settings.dedupWindowSeconds ? `Deduplication window ${span(settings.dedupWindowSeconds)}` : 'No deduplication',
  settings.requireMatch && 'Rejects a publish that would reach no queue',
].filter(Boolean).join(' · ');

/** Returns a notice for each subscription whose queue misses publishes. */
const warningsOf = subscriptions => subscriptions.filter(({ state }) => state !== 'active').map(({ queue, state }) =>
  notice('bad', `The queue ${queue} ${state === 'queue_draining' ? 'is draining' : 'does not exist'}.`, 'Publishes skip it until you create it again. If it needs no more messages, unsubscribe it.'));

export function topicPage(context, name) {
  const wrong = problems(context);
  const about = h('p', { class: 'soft' }), warnings = h('div', { role: 'status' });
  const listing = table('Subscriptions', subscriptionColumns);
  const none = h('p', { class: 'panel empty', hidden: true }, 'No queue subscribes. Add one with spoolraft topic subscribe.');
  listing.element.hidden = true;
  poll(context.signal, 2000, wrong.shown(async () => {
    const now = await topic(name, context.signal);
    const { subscriptions = [] } = now;
    set(about, describe(now));
    say(warnings, ...warningsOf(subscriptions));
    rows(listing.body, subscriptions, ({ queue }) => queue, subscriptionRow);
    listing.element.hidden = !subscriptions.length;
    none.hidden = subscriptions.length > 0;
    return now;
  }));
  return [h('p', { class: 'back' }, h('a', { href: linkTo('/topics') }, `← Topics in ${spool.get()}`)), heading(name), wrong.element, warnings, about, listing.element, none];
}
