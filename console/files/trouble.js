// The queues whose work does not get done, for the first page of an admin.

import { allQueues, linkTo } from './api.js';
import { finishesNothing, isUnattended, patienceSeconds } from './queues.js';
import { h, notice, secondsSince, span } from './ui.js';

const rescan = 30_000; // ms between looks at all queues of a spool

const hasWaited = stats => secondsSince(stats.deliverableSince) >= patienceSeconds;

/** Each kind has a title, and returns for how many seconds a queue has had it. */
const kinds = [
  ['Messages are delivered, but none is acked.', ({ stats }) => finishesNothing(stats) && stats.unackedSeconds],
  ['Messages are ready, but no consumer is active.', ({ stats, settings, holdsDeadLetters }) =>
    !settings.paused && !holdsDeadLetters && isUnattended(stats) && hasWaited(stats) && secondsSince(stats.deliverableSince)],
  ['A debounced group does not get to run.', ({ stats }) => stats.postponedSeconds],
];

/** Returns a function that lists the queues of a spool, if the spool's sums leave room for trouble. */
export function suspectLister(signal) {
  const latest = new Map(); // by spool
  return async (spool, sums, deadLetters) => {
    const urgent = finishesNothing(sums);
    if (!urgent && !hasWaited(sums) && !sums.replacedTotal) return [];
    const isFresh = performance.now() - latest.get(spool)?.at < rescan;
    if (urgent || !isFresh) latest.set(spool, { at: performance.now(), queues: await allQueues(undefined, signal, spool) });
    return latest.get(spool).queues.map(queue => ({ ...queue, spool, holdsDeadLetters: deadLetters.has(queue.name) }));
  };
}

function link({ name, spool }, seconds) {
  return h('li', {}, h('a', { href: linkTo(`/queues/${encodeURIComponent(name)}`, spool) }, `${name} in spool ${spool}, for ${span(seconds)}`));
}

export function troubleNotices(queues) {
  return kinds.flatMap(([title, secondsOf]) => {
    const links = queues.filter(secondsOf).map(queue => link(queue, secondsOf(queue)));
    return links.length ? [notice('warn', title, h('ul', { class: 'links' }, links))] : [];
  });
}
