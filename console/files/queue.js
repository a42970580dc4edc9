import { linkTo, may, mayInSpools, messages, pageOf, spool, stats } from './api.js';
import { button, count, h, heading, notice, plural, poll, problems, rate, rows, say, set, span, table } from './ui.js';
import { Rate, chart, levels, periodChoice, rates, recalling } from './charts.js';
import { jobButtons, jobList } from './jobs.js';
import { columns, messageRow, onlyLooks, settleAll } from './message.js';
import { askToChange, askToDelete, askToPauseOrResume } from './settings.js';
import { age } from './queues.js';

const states = ['visible', 'delayed', 'pending', 'failed'];
const pick = ['', 'pick'];
const pageSize = 50;

export function queuePage({ signal, query, refused, trouble }, name) {
  const state = query.get('state') ?? '', after = query.get('after') ?? '', period = query.get('period') ?? '';
  const address = change => `${pageOf(name)}?${new URLSearchParams(Object.entries({ state, period, ...change }).filter(([, v]) => v))}`;
  const wrong = problems({ signal, refused, trouble });
  const settings = h('p', { class: 'soft' }), paused = h('div', { role: 'status' });
  const depth = chart('Messages'), failed = chart('Failed'), oldest = chart('Oldest', span), sent = chart('Sent/s', rate), acked = chart('Acked/s', rate);
  const total = { sent: new Rate(), acked: new Rate() };
  const recall = recalling(period, signal, past => past.queues.items.forEach(({ stats }) => {
    depth.recall(levels(past, stats.total));
    failed.recall(levels(past, stats.failed));
    oldest.recall(levels(past, stats.oldestAgeSeconds));
    sent.recall(rates(past, stats.addedTotal));
    acked.recall(rates(past, stats.ackedTotal));
  }));
  const tabs = ['', ...states].map(one => h('a', { href: address({ state: one }), 'aria-current': one === state && 'true' }, one || 'all'));
  const listing = table('Messages', [pick, ...columns]);
  listing.element.hidden = true;
  const next = h('a', { hidden: true }, 'Next page');
  const chosen = new Map(); // by id: the message as it was listed last
  let queue; // as it is shown

  const all = h('input', { type: 'checkbox', 'aria-label': 'Select all on this page', onchange: () => {
    for (const box of listing.body.querySelectorAll('input')) if (box.checked !== all.checked) box.click();
  } });
  const pickedFor = verb => [...chosen.values()].filter(message => verb === 'discard' || message.state === 'failed');
  const chosenButtons = ['recover', 'discard'].map(verb => h('button', { type: 'button', class: verb === 'discard' && 'danger', onclick: () => settleAll(verb, pickedFor(verb), name).then(refresh) }));
  const jobs = jobList(name, may('receive'), () => refresh());
  const lookAtJobs = () => jobs.refresh().catch(() => {}); // what is wrong, refresh tells
  const choose = () => {
    chosenButtons.forEach((button, i) => {
      const n = pickedFor(i ? 'discard' : 'recover').length;
      button.disabled = n === 0;
      set(button, `${i ? 'Discard' : 'Recover'} ${n ? count(n) : 'selected'}…`);
    });
  };
  choose();
  const tools = h('div', { class: 'row', hidden: true }, h('label', { class: 'check' }, all, 'All on this page'), chosenButtons, jobButtons(name, state, may('send'), () => queue.stats, () => Promise.all([refresh(), lookAtJobs()])));
  const none = h('p', { class: 'soft', hidden: true }, state ? `No ${state} messages.` : 'The queue is empty.');

  const row = () => {
    const row = messageRow(pick, name, refresh);
    const box = h('input', { type: 'checkbox', onchange: () => {
      if (box.checked) chosen.set(row.latest.id, row.latest); else chosen.delete(row.latest.id);
      choose();
    } });
    if (may('receive')) row.own.append(h('label', {}, box));
    return {
      element: row.element,
      update(now) {
        row.update(now);
        if (chosen.has(now.id)) chosen.set(now.id, now);
        box.checked = chosen.has(now.id);
        box.ariaLabel = `Select ${now.id}`;
      },
    };
  };

  const pause = button('Pause…', () => askToPauseOrResume(queue).then(refresh));
  const actions = h('span', { class: 'row', hidden: true },
    may('send') && h('a', { class: 'button', href: linkTo(`/send?queue=${encodeURIComponent(name)}`) }, 'Send a message'),
    mayInSpools('admin') && [pause, button('Settings…', () => askToChange(queue).then(refresh)), button('Delete queue…', () => askToDelete(queue), true)]);

  const refresh = wrong.shown(async () => {
    const [page, all] = await Promise.all([messages(name, { state, after, limit: pageSize, handle: 'true' }, signal), stats({ queue: name }, signal)]);
    [queue] = all.queues.items;
    const now = queue.stats;
    set(settings, describe(queue));
    set(pause, queue.settings.paused ? 'Resume…' : 'Pause…');
    say(paused, ...queue.settings.paused ? [notice('warn', 'This queue is paused.', 'It stores what is sent, and delivers nothing.')] : []);
    actions.hidden = false;
    recall([queue]);
    depth.push(now.total);
    failed.push(now.failed);
    oldest.push(age(now) || 0);
    sent.push(total.sent.of(now.addedTotal));
    acked.push(total.acked.of(now.ackedTotal));
    tabs.forEach((tab, i) => set(tab, i ? `${states[i - 1]} ${count(now[states[i - 1]])}` : `all ${count(now.total)}`));
    const here = new Set(page.items.map(message => message.id));
    for (const id of chosen.keys()) if (!here.has(id)) chosen.delete(id);
    rows(listing.body, page.items, message => message.id, row);
    listing.element.hidden = !page.items.length;
    tools.hidden = !page.items.length || !may('receive');
    none.hidden = page.items.length > 0;
    choose();
    next.hidden = !page.next;
    next.href = address({ after: page.next });
    return page;
  });
  poll(signal, 2000, refresh);
  poll(signal, 2000, lookAtJobs); // apart: without a majority nobody tells of jobs

  return [
    h('p', {}, h('a', { href: linkTo('/queues') }, `← All queues of ${spool.get()}`)),
    heading(name, actions), paused, h('div', { class: 'about' }, settings, periodChoice(period, period => address({ after, period }))), wrong.element,
    h('div', { class: 'charts' }, [depth, failed, oldest, sent, acked].map(({ element }) => element)),
    h('nav', { class: 'tabs', 'aria-label': 'Messages by state' }, tabs),
    jobs.element, tools, onlyLooks(), listing.element, none,
    h('p', { class: 'row' }, after && h('a', { href: address({}) }, 'First page'), next),
  ].filter(Boolean);
}

function describe({ state, settings: s }) {
  const window = s.dedupWindowSeconds ? `Keys are remembered for ${span(s.dedupWindowSeconds)}` : 'No keys are remembered';
  const lease = s.leaseTimeoutSeconds ? `leases last ${span(s.leaseTimeoutSeconds)}` : 'leases never end';
  return `${state === 'active' ? '' : `This queue is ${state}. `}${window}, ${lease}, a message fails after ${plural(s.maxRetries, 'retry').replace('retrys', 'retries')} and is kept for ${span(s.effectiveRetentionSeconds)}.`;
}
