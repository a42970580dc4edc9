// Messages that never reach their queue, and so appear in no queue's statistics: copies that a topic misses, and ticks of blocked schedules.

import { allTopics, firstSchedules, linkTo, pageOfTopic } from './api.js';
import { button, h, linkList, notice, plural } from './ui.js';

const msPerRequest = 500, maxAgeMs = 60_000; // A larger cluster is scanned less often.

/** Leaves out what cannot be read, as in a suspended spool. */
async function scanSpool(spool, signal) {
  const [topics, { items: schedules, next }] = await Promise.all([allTopics(spool, signal).catch(() => []), firstSchedules(spool, signal).catch(() => ({ items: [] }))]);
  return { spool, topics, schedules, partial: Boolean(next), requests: 2 + (topics.length + schedules.length) / 100 };
}

/** Returns a function that takes the names of spools, and resolves to the topics and schedules of each. */
export function undeliveredScanner(signal) {
  let scans, validUntil = -Infinity;
  return async spools => {
    if (performance.now() < validUntil) return scans;
    const found = [];
    for (const spool of spools) found.push(await scanSpool(spool, signal));
    scans = found;
    validUntil = performance.now() + Math.min(maxAgeMs, msPerRequest * found.reduce((sum, { requests }) => sum + requests, 0));
    return scans;
  };
}

// The count of missed copies stays after a repair, so the browser remembers the count that its user has dismissed.
const dismissalOf = uid => `spoolraft.missed.${uid}`;

function pastLossNotice(topics, link) {
  const unseen = topics.filter(({ uid, stats }) => stats.skippedTotal && stats.skippedTotal !== Number(localStorage.getItem(dismissalOf(uid))));
  const element = notice('warn', 'Subscribers missed copies earlier.', 'Their queues are back, but those copies were not stored: ', linkList(unseen, link), button('Dismiss', () => {
    for (const { uid, stats } of unseen) localStorage.setItem(dismissalOf(uid), stats.skippedTotal);
    element.remove();
  }));
  return unseen.length > 0 && element;
}

export function undeliveredNotices(scans, nameSpools) {
  const all = kind => scans.flatMap(scan => scan[kind].map(item => ({ ...item, spool: scan.spool })));
  const nameOf = ({ name, spool }) => nameSpools ? `${name} of spool ${spool}` : name;
  const topicLink = one => h('a', { href: pageOfTopic(one.name, one.spool) }, `${one.stats.skippedTotal ? `${plural(one.stats.skippedTotal, 'copy', 'copies')} missed in ` : ''}topic ${nameOf(one)}`);
  const topics = all('topics').sort((a, b) => b.stats.skippedTotal - a.stats.skippedTotal);
  const { broken, working = [] } = Object.groupBy(topics, ({ stats }) => stats.inactiveSubscriptions ? 'broken' : 'working');
  const blocked = all('schedules').filter(({ state }) => state === 'blocked');
  return [
    broken && notice('bad', 'Subscribed queues are missing or draining.', 'Create them again or unsubscribe them: ', linkList(broken, topicLink)),
    blocked.length > 0 && notice('bad', `${plural(blocked.length, 'schedule is', 'schedules are')} blocked.`,
      linkList(blocked, one => [h('a', { href: linkTo('/schedules', one.spool) }, nameOf(one)), `: ${one.reason}`])),
    scans.some(scan => scan.partial) && notice('info', 'Only the first 1,000 schedules of a spool are checked here.', 'The alert SpoolraftScheduleBlocked covers all of them.'),
    pastLossNotice(working, topicLink),
  ].filter(Boolean);
}
