// The queues whose work does not get done, for the first page of an admin.

import { allQueues, linkTo } from './api.js';
import { finishesNothing, hasWaited, isUnattended } from './queues.js';
import { h, linkList, notice, secondsSince, span } from './ui.js';

const rescan = 30_000; // ms between looks at all queues of a spool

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
export function troubleLister(signal) {
  const latest = new Map(); // by spool
  return async (spool, sums, deadLetters) => {
    const urgent = finishesNothing(sums);
    if (!urgent && !hasWaited(sums) && !sums.replacedTotal) return [];
    const isFresh = performance.now() - latest.get(spool)?.at < rescan;
    if (urgent || !isFresh) latest.set(spool, { at: performance.now(), troubles: await scan(spool, deadLetters, signal) });
    return latest.get(spool).troubles;
  };
}

/** Judges the queues as soon as they are read, because older statistics would make a busy consumer look idle. */
async function scan(spool, deadLetters, signal) {
  const queues = await allQueues(undefined, signal, spool);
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
