import { allQueues, dedupHits, firstQueueNames, linkTo, mayInSpools, pageOf, spool, stats } from './api.js';
import { ago, bytes, button, count, go, h, heading, plural, poll, problems, rate, rows, say, secondsSince, set, setNumber, span, table, tableRow } from './ui.js';
import { Line, Rate, chartsToggle, levels, periodChoice, recalling, trafficCharts } from './charts.js';
import { askForQueue } from './settings.js';
import { colourOf, kindOf, namesWithTrouble, readTroubles, troubledNames, troubleNotices } from './trouble.js';
import { undeliveredNotices, undeliveredScanner } from './undelivered.js';

const pageSize = 25;
const rescan = 30_000; // ms between looks at all queues, where that is what it takes

const maxTroubleAge = 5000; // ms for which a large spool's troubles are shown before they are read again

// With the member of the stats by which they can be put in order, those with the most of it first.
const columns = [['Queue', 'name two', 'name'], ['Messages', 'n', 'total'], ['Visible', 'n rare', 'visible'], ['Delayed', 'n rare', 'delayed'], ['In flight', 'n rare', 'pending'],
  ['Failed', 'n rare', 'failed'], ['Size', 'n rare', 'dataBytes'], ['Longest wait', 'n rare', 'deliverableSince'], ['Waiting consumers', 'n rare', 'waitingReceives'],
  ['Last receive', 'n', 'lastReceiveAt'], ['Sent/s', 'n rare', 'addedTotal'], ['Acked/s', 'n rare', 'ackedTotal']];
const orders = [['Trouble', '', ''], ...columns, ['Time without an ack', '', 'unackedSeconds']];

/** When a queue last delivered a message. A queue may have counted deliveries without a recorded time. */
export function lastReceive({ lastReceiveAt, pending, ackedTotal, nackedTotal, releasedTotal, failedTotal }) {
  if (lastReceiveAt) return ago(secondsSince(lastReceiveAt));
  return pending + ackedTotal + nackedTotal + releasedTotal + failedTotal ? 'unknown' : 'never';
}

/** A badge for each trouble of a queue, and for the dead letters that it has caused elsewhere. */
function badgesOf({ name, settings: { deadLetterQueue }, stats }, troubles) {
  const entryOf = (trouble, wanted) => trouble.queues.find(queue => queue.name === wanted);
  return troubles.flatMap(trouble => {
    const badge = (queue, text) => h('a', { class: `badge ${colourOf(trouble)}`, href: pageOf(queue) }, text, ' ');
    const own = entryOf(trouble, name);
    if (trouble.cause !== 'dead_letters') return own ? h('span', { class: `badge ${colourOf(trouble)}` }, trouble.label, ' ') : [];
    if (own) return badge(name, plural(own.count, 'dead letter'));
    const target = stats.deadLetteredTotal && entryOf(trouble, deadLetterQueue);
    return target ? badge(deadLetterQueue, `${count(target.count)} in ${deadLetterQueue}`) : [];
  });
}

function queueRow(queue) {
  const { element, cells } = tableRow(columns);
  const line = new Line(), sent = new Rate(), acked = new Rate();
  const badges = h('span');
  cells[0].append(h('a', { href: pageOf(queue.name) }, queue.name), ' ', badges);
  const total = h('span', { class: 'beside' });
  cells[1].append(line.element, total);
  return {
    element, line,
    update({ troubles, stale, ...now }) {
      const { stats } = now;
      say(badges, ...badgesOf(now, troubles));
      line.push(stats.total);
      [stats.visible, stats.delayed, stats.pending, stats.failed].forEach((n, i) => setNumber(cells[i + 2], n));
      set(total, count(stats.total));
      cells[1].classList.toggle('zero', !stats.total);
      cells[5].classList.toggle('bad', stats.failed > 0);
      setNumber(cells[6], stats.dataBytes, bytes);
      setNumber(cells[7], secondsSince(stats.deliverableSince), span);
      setNumber(cells[8], stale ? NaN : stats.waitingReceives ?? 0); // Only the leader knows the long polls.
      set(cells[9], lastReceive(stats));
      cells[9].classList.toggle('zero', !stats.lastReceiveAt);
      setNumber(cells[10], sent.of(stats.addedTotal), rate);
      setNumber(cells[11], acked.of(stats.ackedTotal), rate);
    },
  };
}

/** The names of the queues that match: by name, or those that have something with the most of it first. */
async function namesBy(most, match, signal) {
  let found = await allQueues(match, signal);
  if (!most || most === 'name') return found.map(({ name }) => name);
  let amount = ({ stats }) => typeof stats[most] === 'string' ? secondsSince(stats[most]) : stats[most];
  if (most.endsWith('Total')) { // that only grows: what counts is how much it does
    const before = new Map(found.map(queue => [queue.uid, amount(queue)]));
    await new Promise(resolve => setTimeout(resolve, 1000));
    found = await allQueues(match, signal);
    amount = ({ uid, stats }) => stats[most] - (before.get(uid) ?? 0);
  }
  return found.filter(queue => amount(queue) > 0).sort((a, b) => amount(b) - amount(a)).map(({ name }) => name);
}

/** Returns a function that repeats a read only if its arguments have changed or its result is older than maxAge() ms. */
function reusing(maxAge, read) {
  let last;
  return async (...args) => {
    const key = JSON.stringify(args);
    const isFresh = last?.key === key && performance.now() - last.at < maxAge();
    if (!isFresh) last = { key, result: await read(...args), at: performance.now() };
    return last.result;
  };
}

export function queuesPage({ signal, query, refused, trouble }) {
  const match = query.get('match') ?? '', most = query.get('most') ?? '', page = Math.max(Number.parseInt(query.get('page')) || 1, 1), period = query.get('period') ?? '';
  const kind = query.get('trouble') ?? '';
  const address = of => `${linkTo('/queues')}?${new URLSearchParams(Object.entries({ period, trouble: kind, ...of }).filter(([, value]) => value))}`;
  const wrong = problems({ signal, refused, trouble });
  const summary = h('p', { class: 'soft' }), warnings = h('div', { role: 'status' });
  const scanUndelivered = undeliveredScanner(signal);
  const charts = trafficCharts({ dedupHits: true });
  const queues = table('Queues', columns.map(([name, kind, by]) => [name, kind, h('a', { href: address({ match, most: by }), title: by !== 'name' ? 'Sort with the highest first' : 'Sort by name', 'aria-current': by === most && 'true' }, name)]));
  queues.element.hidden = true;
  const filter = h('input', { name: 'match', value: match, type: 'search', maxlength: 1000, autocomplete: 'off', spellcheck: 'false', placeholder: '^order-' });
  const order = h('select', { name: 'most', onchange: () => search() }, orders.map(([name, , by]) => h('option', { value: by, selected: by === most }, by === 'name' ? 'Name' : name)));
  const search = event => { event?.preventDefault(); go(address({ match: filter.value, most: order.value })); };
  const at = h('span', { class: 'soft' });
  const [previous, next] = [[page - 1, 'Previous page'], [page + 1, 'Next page']].map(([page, name]) => h('a', { hidden: true, class: 'button', href: address({ match, most, page }) }, name));

  const recall = recalling(period, signal, past => {
    charts.recall(past, past.stats);
    for (const { uid, stats } of past.queues.items) queues.body.rowsByKey.get(uid)?.line.recall(levels(past, stats.total));
  });

  let names = null, lookedAt = -Infinity; // where it takes all queues to know which come first
  const statsOf = async here => {
    const now = await stats({ queue: here, limit: pageSize }, signal);
    now.queues.items = here.flatMap(name => now.queues.items.find(queue => queue.name === name) ?? []);
    return now;
  };
  let queueCount = 0;
  const maxAge = () => Math.min(queueCount, maxTroubleAge); // The node examines every queue, so each adds a millisecond.
  const troublesOfSpool = reusing(maxAge, () => readTroubles(spool.get(), signal));
  const troublesOf = reusing(maxAge, names => readTroubles(spool.get(), signal, names));
  const firstNames = reusing(maxAge, () => firstQueueNames(pageSize, signal));
  const list = async troubled => {
    const first = most ? [] : troubled;
    if (!match && !most && !kind && page === 1) {
      if (!first.length) return stats({ limit: pageSize }, signal);
      const others = first.length < pageSize ? await firstNames() : [];
      return statsOf([...new Set([...first, ...others])].slice(0, pageSize));
    }
    if (performance.now() - lookedAt > rescan) {
      const sorted = await namesBy(most, match && `(?i)${match}`, signal);
      names = kind ? await namesWithTrouble(spool.get(), kind, sorted, signal) : sorted;
      lookedAt = performance.now();
    }
    const matching = new Set(names);
    const exact = most ? [] : names.filter(name => name.toLowerCase() === match.toLowerCase());
    return statsOf([...new Set([...exact, ...first.filter(name => matching.has(name)), ...names])].slice((page - 1) * pageSize, page * pageSize));
  };
  const refresh = wrong.shown(async () => {
    const [troubles, scans] = await Promise.all([troublesOfSpool(), scanUndelivered([spool.get()])]);
    const named = kind ? troubles.filter(one => kindOf(one) === kind) : troubles;
    say(warnings, ...undeliveredNotices(scans), ...troubleNotices(named, false));
    const now = await list(troubledNames(troubles));
    queueCount = now.queueCount;
    charts.push(now.stats);
    const namesEveryQueue = troubles.every(({ queues, queueCount = 0 }) => queues.length === queueCount);
    const ofRows = namesEveryQueue ? troubles : await troublesOf(now.queues.items.flatMap(({ name, settings }) => [name, settings.deadLetterQueue]));
    const items = now.queues.items.map(queue => ({ ...queue, troubles: ofRows, stale: now.heldTo }));
    const listed = names?.length ?? now.queueCount, first = (page - 1) * pageSize;
    if (page > 1 && first >= listed) return location.replace(address({ match, most, page: Math.ceil(listed / pageSize) }));
    set(summary, `${plural(now.queueCount, 'queue')} in spool ${spool.get()}${listed === now.queueCount ? '' : `, ${listed ? count(listed) : 'none'} of them listed`}.`);
    queues.element.hidden = !items.length;
    rows(queues.body, items, queue => queue.uid, queueRow);
    recall(items);
    set(at, items.length < listed ? `${count(first + 1)} to ${count(first + items.length)} of ${count(listed)}` : '');
    previous.hidden = page === 1;
    next.hidden = page * pageSize >= listed;
    return now;
  });
  poll(signal, 2000, refresh);
  poll(signal, 5000, async () => charts.pushDedupHits(await dedupHits(signal).catch(() => NaN)));

  return [
    heading('Queues', chartsToggle('Charts'), mayInSpools('admin') && button('New queue…', askForQueue)),
    h('div', { class: 'about' }, summary, h('span', { class: 'foldable' }, periodChoice(period, period => address({ match, most, page, period })))), wrong.element, warnings,
    kind && h('p', { class: 'soft' }, 'Only the queues with one trouble are listed. ', h('a', { href: address({ trouble: '' }) }, 'List every queue')),
    !kind && h('div', { class: 'foldable' }, charts.element),
    h('form', { class: 'row', role: 'search', onsubmit: search },
      h('label', { class: 'grow' }, 'Filter by name (case-insensitive regular expression)', filter), h('label', {}, 'Sort by', order), h('button', { name: 'go' }, 'Filter')),
    queues.element,
    h('p', { class: 'row pages' }, previous, next, at),
  ].filter(Boolean);
}
