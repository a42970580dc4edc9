// A topic's page, which shows where its messages go and at what rate.

import { deleteTopic, linkTo, may, mayInSpools, pageOf, spool, topic, topicPath } from './api.js';
import { Rate, rateChart } from './charts.js';
import { confirmDeletion } from './losses.js';
import { reveal } from './payload.js';
import { askToSubscribe, askToUnsubscribe, showTrial } from './subscriptions.js';
import { button, count, facts, h, heading, notice, plural, poll, problems, rate, rows, say, set, setNumber, span, table, tableRow } from './ui.js';

const columns = [['Queue', 'name'], ['Filter', 'wide filter'], ['Copied', 'n'], ['Filtered out', 'n'], ['Missed', 'n rare'], ['Dead-lettered', 'n rare'], ['Copies/s', 'n'], ['', 'wide actions']];

function subscriptionRow(topicName, { queue }, refresh) {
  const { element, cells: [name, filter, copied, filtered, missed, dead, speed, actions] } = tableRow(columns);
  const link = h('a', {}, queue), badge = h('span', { class: 'badge bad' }), options = h('small');
  const scope = h('span', { class: 'soft' }), text = h('code'), copies = new Rate();
  let latest;
  name.append(link, ' ', badge, ' ', options);
  filter.append(scope, ' ', text);
  if (mayInSpools('admin')) {
    actions.append(button('Edit…', () => askToSubscribe(topicName, latest).then(refresh)), button('Unsubscribe…', () => askToUnsubscribe(topicName, queue).then(refresh), true));
  }
  return {
    element,
    update(now) {
      latest = now;
      if (now.state === 'queue_missing') link.removeAttribute('href'); else link.href = pageOf(queue);
      badge.hidden = now.state === 'active';
      set(badge, now.state.replace('queue_', ''));
      const notes = [now.snsEnvelope && 'SNS envelope', now.unordered && 'unordered', now.deadLetterQueue && 'dead letters to '].filter(Boolean).join(' · ');
      say(options, h('span', {}, notes, now.deadLetterQueue && h('a', { href: pageOf(now.deadLetterQueue) }, now.deadLetterQueue)));
      set(scope, now.filter ? now.filterOn : 'All messages');
      set(text, reveal(now.filterText ?? ''));
      setNumber(copied, now.copiedTotal);
      setNumber(filtered, now.filteredTotal);
      setNumber(missed, now.skippedTotal);
      setNumber(dead, now.deadLetteredTotal);
      missed.classList.toggle('bad', now.skippedTotal > 0);
      setNumber(speed, copies.of(now.copiedTotal), rate);
    },
  };
}

const describe = ({ dedupWindowSeconds, requireMatch }) => [
  dedupWindowSeconds ? `Deduplication window ${span(dedupWindowSeconds)}` : 'No deduplication',
  `${requireMatch ? 'Rejects' : 'Drops'} a publish that matches no subscription`,
].join(' · ');

const overviewOf = stats => facts([
  ['Published', count(stats.publishedTotal)], ['Reached no queue', count(stats.unroutedTotal)], ['Copies', count(stats.copiedTotal)], ['Missed copies', count(stats.skippedTotal)],
  ['Dead-lettered', stats.deadLetteredTotal && count(stats.deadLetteredTotal)], ['Evicted subscriptions', stats.evictedTotal && count(stats.evictedTotal)],
]);

/** Returns the notices about subscriptions that miss publishes or have a doubtful filter. */
function warningsOf(subscriptions) {
  const inactive = subscriptions.filter(({ state }) => state !== 'active');
  const [first] = inactive;
  return [
    first && notice('bad', inactive.length > 1 ? `${count(inactive.length)} subscribed queues are missing or draining.` : `The queue ${first.queue} ${first.state === 'queue_draining' ? 'is draining' : 'does not exist'}.`,
      'Copies are lost unless the subscription has a dead-letter queue. Create the queue again, or unsubscribe it.'),
    ...subscriptions.map(({ queue, warnings }) => warnings && notice('warn', `Check the subscription of ${queue}.`, reveal(warnings.join(' ')))),
  ].filter(Boolean);
}

const askToDelete = ({ name, uid, subscriptionCount }) => confirmDeletion(topicPath(name), {
  title: `Delete topic ${name} in spool ${spool.get()} and its ${plural(subscriptionCount, 'subscription')}?`,
  text: 'Publishes to it will be rejected. The queues keep their messages.',
  act: async () => {
    await deleteTopic(name, uid);
    location.hash = linkTo('/topics');
  },
});

export function topicPage(context, name) {
  const wrong = problems(context);
  const about = h('p', { class: 'soft' }), warnings = h('div', { role: 'status' }), overview = h('dl', { class: 'overview' });
  const listing = table('Subscriptions', columns);
  const none = h('p', { class: 'panel empty' }, 'No queue subscribes, so no publish is stored.');
  const charts = [
    rateChart('Publishes per second', [['Published', 'info', 'publishedTotal'], ['Reached no queue', 'warn', 'unroutedTotal']]),
    rateChart('Copies per second', [['Copied', 'good', 'copiedTotal'], ['Missed', 'bad', 'skippedTotal'], ['Dead-lettered', 'warn', 'deadLetteredTotal']]),
  ];
  let shown;
  const actions = h('span', { class: 'row', hidden: true },
    may('send') && h('a', { class: 'button', href: linkTo(`/send?topic=${encodeURIComponent(name)}`) }, 'Publish a message'),
    button('Try a filter…', () => showTrial(name)),
    mayInSpools('admin') && [button('Subscribe…', () => askToSubscribe(name).then(refresh)), button('Delete topic…', () => askToDelete(shown), true)]);
  const content = h('section', { class: 'topic', hidden: true }, overview, listing.element, none, h('div', { class: 'charts' }, charts.map(({ element }) => element)), about);
  const refresh = wrong.shown(async () => {
    shown = await topic(name, context.signal);
    const { settings, stats, subscriptions } = shown;
    set(about, describe(settings));
    say(warnings, ...warningsOf(subscriptions));
    say(overview, ...overviewOf(stats));
    rows(listing.body, subscriptions, ({ queue }) => queue, one => subscriptionRow(name, one, refresh));
    for (const chart of charts) chart.push(stats);
    listing.element.hidden = !subscriptions.length;
    none.hidden = subscriptions.length > 0;
    content.hidden = actions.hidden = false;
    return shown;
  });
  poll(context.signal, 2000, refresh);
  return [h('p', { class: 'back' }, h('a', { href: linkTo('/topics') }, `← Topics in ${spool.get()}`)), heading(name, actions), wrong.element, warnings, content];
}
