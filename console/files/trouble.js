// The queues whose work does not get done.

import { linkTo } from './api.js';
import { h, linkList, notice, secondsSince, span } from './ui.js';

const rescan = 30_000; // ms between looks at all queues of a spool

/** How long a queue may go without an ack, or without a receive, before the console says so. */
const patienceSeconds = 60;

export const finishesNothing = stats => stats?.unackedSeconds >= patienceSeconds;

const hasWaited = stats => secondsSince(stats.deliverableSince) >= patienceSeconds;

/** Whether a queue's messages are ready for a consumer, but none waits, holds a lease or has received lately. */
export function lacksConsumer({ settings, stats }, holdsDeadLetters) {
  const needsConsumer = Boolean(stats.deliverableSince) && !settings.paused && !holdsDeadLetters;
  // After a delivery, a rate limit can turn every consumer away for its interval.
  const limitSeconds = (settings.recvRateLimit?.intervalMicros ?? 0) / 1e6;
  const receivedLately = secondsSince(stats.lastReceiveAt) < patienceSeconds + limitSeconds;
  const hasConsumer = stats.waitingReceives > 0 || stats.pending > 0 || receivedLately;
  return needsConsumer && !hasConsumer;
}

/** Pages with many queues also wait for a minute, so that they do not mark a queue whose consumer is about to poll. */
export const isUnattended = (queue, holdsDeadLetters) => hasWaited(queue.stats) && lacksConsumer(queue, holdsDeadLetters);

/** `secondsOf` returns for how long a queue has had the trouble, and `shown` replaces the usual number of links. */
const kinds = [
  {
    title: 'Messages are delivered, but none is acked.',
    secondsOf: ({ stats }) => finishesNothing(stats) && stats.unackedSeconds,
    shown: Infinity,
  },
  {
    title: 'Messages are ready, but no consumer is active.',
    secondsOf: ({ stats, settings, holdsDeadLetters }) => isUnattended({ settings, stats }, holdsDeadLetters) && secondsSince(stats.deliverableSince),
  },
  { title: 'A debounced group does not get to run.', secondsOf: ({ stats }) => stats.postponedSeconds },
];

/** Returns a function that lists the troubles of a spool's queues, if the spool's sums leave room for any. */
export function troubleLister() {
  const latest = new Map(); // by spool
  return async (spool, sums, deadLetters, readQueues) => {
    const hasStuckQueue = finishesNothing(sums);
    if (!hasStuckQueue && !hasWaited(sums) && !sums.replacedTotal) return [];
    if (!hasStuckQueue && performance.now() < latest.get(spool)?.validUntil) return latest.get(spool).troubles;
    const troubles = judge(spool, await readQueues(), deadLetters);
    // While a queue finishes nothing, each call scans again, so that the notice ends as soon as the queue acks.
    latest.set(spool, { troubles, validUntil: hasStuckQueue ? 0 : performance.now() + rescan });
    return troubles;
  };
}

/** The queues must have been read just now, because older statistics would make a busy consumer look idle. */
function judge(spool, queues, deadLetters) {
  return queues.flatMap(queue => kinds
    .map(({ title, secondsOf }) => ({ title, spool, name: queue.name, seconds: secondsOf({ ...queue, holdsDeadLetters: deadLetters.has(queue.name) }) }))
    .filter(({ seconds }) => seconds));
}

const link = ({ name, spool, seconds }) => h('a', { href: linkTo(`/queues/${encodeURIComponent(name)}`, spool) }, `${name} in spool ${spool}, for ${span(seconds)}`);

export function troubleNotices(troubles) {
  return kinds.flatMap(({ title, shown }) => {
    const longestFirst = troubles.filter(one => one.title === title).sort((a, b) => b.seconds - a.seconds);
    return longestFirst.length ? [notice('warn', title, linkList(longestFirst, link, shown))] : [];
  });
}
