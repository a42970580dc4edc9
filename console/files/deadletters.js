// Which queues hold dead letters. Only other queues and subscriptions say so, so this scans the spool.

import { allQueues, linkTo } from './api.js';
import { count, h, linkList, notice } from './ui.js';

const msPerRequest = 3000, maxAgeMs = 30_000; // A larger spool is scanned less often.

/**
 * Returns a function that takes a spool's name, its statistics and the dead-letter queues of its subscriptions. It resolves to a map
 * from the name of each dead-letter queue to its number of messages, and scans only spools in which a message has been dead-lettered.
 * A caller that needs the spool's queues too can pass its own function to read them.
 */
export function deadLetterCounter(signal) {
  const scans = new Map(); // by spool
  return async (spool, { total, deadLetteredTotal }, ofSubscriptions = [], readQueues = () => allQueues('', signal, spool)) => {
    if (!total || !deadLetteredTotal && !ofSubscriptions.length) return new Map();
    if (!(performance.now() < scans.get(spool)?.validUntil)) {
      const queues = await readQueues();
      const targets = new Set([...ofSubscriptions, ...queues.map(({ settings }) => settings.deadLetterQueue)]);
      scans.set(spool, {
        counts: new Map(queues.filter(({ name }) => targets.has(name)).map(({ name, stats }) => [name, stats.total])),
        validUntil: performance.now() + Math.min(maxAgeMs, msPerRequest * Math.ceil(queues.length / 1000)),
      });
    }
    return scans.get(spool).counts;
  };
}

/** A notice that links to the fullest of the dead-letter queues, which are [spool, queue, count] triples. It is false if all are empty. */
export function deadLetterNotice(queues, nameSpools) {
  const filled = queues.filter(([, , n]) => n > 0).sort(([, , a], [, , b]) => b - a);
  const link = ([spool, queue, n]) => h('a', { href: linkTo(`/queues/${encodeURIComponent(queue)}`, spool) }, `${count(n)} in ${queue}${nameSpools ? ` of spool ${spool}` : ''}`);
  return filled.length > 0 && notice('warn', 'Messages have been dead-lettered.', 'Redrive or discard them: ', linkList(filled, link));
}
