// The list of a spool's topics, and the links to them on a queue's page.

import { createTopic, mayInSpools, pageOfTopic, spool, topics } from './api.js';
import { Rate } from './charts.js';
import { duration, field, flag, members, naming } from './forms.js';
import { pagedListing } from './listing.js';
import { button, confirm, h, heading, plural, poll, rate, say, set, setNumber, tableRow } from './ui.js';

const columns = [['Topic', 'name'], ['Subscriptions', 'n'], ['Published', 'n'], ['Reached no queue', 'n rare'], ['Missed copies', 'n rare'], ['Dead-lettered', 'n rare'], ['Published/s', 'n'], ['Copies/s', 'n rare']];

function topicRow({ name }) {
  const { element, cells: [first, subscriptions, published, unrouted, missed, dead, publishRate, copyRate] } = tableRow(columns);
  const badge = h('span', { class: 'badge bad' }), publishes = new Rate(), copies = new Rate();
  first.append(h('a', { href: pageOfTopic(name) }, name), ' ', badge);
  return {
    element,
    update({ subscriptionCount, stats }) {
      badge.hidden = !stats.inactiveSubscriptions;
      set(badge, `${plural(stats.inactiveSubscriptions, 'queue')} unavailable`);
      setNumber(subscriptions, subscriptionCount);
      setNumber(published, stats.publishedTotal);
      setNumber(unrouted, stats.unroutedTotal);
      setNumber(missed, stats.skippedTotal);
      setNumber(dead, stats.deadLetteredTotal);
      unrouted.classList.toggle('warn', stats.unroutedTotal > 0);
      missed.classList.toggle('bad', stats.skippedTotal > 0);
      setNumber(publishRate, publishes.of(stats.publishedTotal), rate);
      setNumber(copyRate, copies.of(stats.copiedTotal), rate);
    },
  };
}

function askForTopic() {
  const name = field('Name', { name: 'topic', ...naming });
  const { fields, given } = members([
    ['dedupWindowSeconds', 'Deduplication window', duration, 'How long a deduplication key is remembered, such as 1h 30m.'],
    ['requireMatch', 'Require a match.', flag, 'Reject a publish that matches none of the subscriptions, instead of dropping it.'],
  ]);
  return confirm({
    title: `New topic in spool ${spool.get()}`, text: 'A queue gets only the messages that are published after it subscribes.', field: h('div', { class: 'form' }, name, fields), verb: 'Create',
    act: async () => {
      const topic = name.querySelector('input').value;
      await createTopic(topic, given());
      location.hash = pageOfTopic(topic);
    },
  });
}

export const topicsPage = context => [
  heading('Topics', mayInSpools('admin') && button('New topic…', askForTopic)),
  h('p', { class: 'soft' }, 'A topic copies each published message to the queues that subscribe to it.'),
  ...pagedListing(context, { path: '/topics', caption: 'Topics', columns, list: topics, makeRow: topicRow, empty: 'There are no topics.' }),
];

/** A line that links to the topics from which a queue gets copies or dead letters. */
export function topicLinks(queue, signal) {
  const element = h('div', { class: 'sources soft' });
  poll(signal, 10_000, async () => {
    const { items, next } = await topics({ queue, limit: 100 }, signal).catch(() => ({})); // The page reports errors.
    if (!items) return;
    const part = (label, role) => {
      const links = items.filter(({ subscriptions }) => subscriptions.some(one => one[role] === queue)).map(({ name }) => h('li', {}, h('a', { href: pageOfTopic(name) }, name)));
      return links.length ? [h('div', {}, `${label} ${links.length === 1 ? 'topic' : 'topics'} `, h('ul', { class: 'links' }, links, next && h('li', {}, 'and more')))] : [];
    };
    say(element, ...part('Subscribes to', 'queue'), ...part('Takes dead letters from', 'deadLetterQueue'));
  });
  return element;
}
