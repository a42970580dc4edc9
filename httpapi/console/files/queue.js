import { explainedQueue, linkTo, may, mayInSpools, mayReadPayloads, messages, pageOf, spool, stats } from './api.js';
import { button, count, facts, filterForm, h, heading, notice, plural, poll, problems, rows, say, secondsSince, set, span, stateNames, table } from './ui.js';
import { chartsToggle, periodChoice, recalling, trafficCharts } from './charts.js';
import { deliveries } from './forms.js';
import { groupPanel, ofOwner } from './groups.js';
import { jobButtons, jobList } from './jobs.js';
import { actOn, columns, messageRow, onlyLooks, permits, titleOf, verbs } from './message.js';
import { reveal } from './payload.js';
import { describeReason, reasonSummary } from './reasons.js';
import { pageOfResults } from './results.js';
import { askToChange, askToDelete, askToPauseOrResume } from './settings.js';
import { tenantCounts, tenantPanel } from './tenants.js';
import { topicLinks } from './topics.js';
import { lastReceive } from './queues.js';
import { causeList } from './causes.js';
import { describeSearch, findText, followMatches } from './search.js';
import { applies } from './trouble.js';

const states = Object.keys(stateNames);
const pick = ['', 'pick'];
const pageSize = 50;

export function queuePage({ signal, query, refused, trouble }, name) {
  const [state, after, period, tenant, group, text] = ['state', 'after', 'period', 'tenant', 'group', 'text'].map(name => query.get(name) ?? '');
  const [reason, reasonContains] = ['reason', 'reasonContains'].map(name => group || text ? '' : query.get(name) ?? '');
  const filter = { state, tenant, reason, reasonContains }, byReason = Boolean(reason || reasonContains), anyReason = { reason: '', reasonContains: '' };
  const address = change => `${pageOf(name)}?${new URLSearchParams(Object.entries({ ...filter, group, text, period, ...change }).filter(([, v]) => v))}`;
  const wrong = problems({ signal, refused, trouble });
  const settings = h('p', { class: 'soft' }), warnings = h('div', { role: 'status' }), overview = h('dl', { class: 'overview' });
  const causes = causeList(may('receive') && ((verb, message) => actOn(verb, [message], name).then(refresh)), address({ state: 'failed', group: '', tenant: '', ...anyReason, text: '' }));
  const searchForm = filterForm('payload', text, text => address({ text, ...anyReason }), { name: 'text', maxlength: 256 });
  searchForm.classList.remove('foldable');
  const searched = h('p', { class: 'soft', role: 'status' }, 'Searching…');
  const charts = trafficCharts();
  const recall = recalling(period, signal, past => past.queues.items.forEach(({ stats }) => charts.recall(past, stats)));
  const tabCounts = ['', ...states].map(() => h('b'));
  const tabs = ['', ...states].map((one, i) => h('a', { href: address({ state: one }), 'aria-current': one === state && 'true' }, `${stateNames[one] ?? 'All'} `, tabCounts[i]));
  const finishedCount = h('b'), finished = h('a', { class: 'finished', href: pageOfResults(name, { tenant }), hidden: true }, 'Finished ', finishedCount);
  const reasons = reasonSummary(name, filter, address, signal);
  const tenants = tenantPanel(name, tenant, tenant => address({ tenant }), signal);
  const groups = groupPanel(name, { tenant, group }, group => address({ group, ...anyReason }), () => refresh());
  const withoutTenant = h('p', { class: 'soft selected', hidden: true }, 'Only the group without a tenant is listed. Filter by a tenant to see its group of this name.');
  const listing = table('Messages', [pick, ...columns]);
  listing.element.hidden = true;
  const next = h('a', { class: 'button', hidden: true }, text ? 'Continue the search' : 'Next page');
  const chosen = new Map(); // by id: the message as it was listed last
  let queue, counts; // as they are shown

  const all = h('input', { type: 'checkbox', 'aria-label': 'Select all on this page', onchange: () => {
    for (const box of listing.body.querySelectorAll('input')) if (box.checked !== all.checked) box.click();
  } });
  const pickedFor = verb => [...listing.body.rowsByKey?.keys() ?? []].flatMap(id => chosen.get(id) ?? []).filter(message => permits(verb, message, name)); // in the queue's order
  const chosenButtons = verbs.map(verb => button('', () => actOn(verb, pickedFor(verb), name).then(refresh), verb === 'discard'));
  const jobs = jobList(name, may('receive'), () => refresh());
  const lookAtJobs = () => jobs.refresh().catch(() => {}); // what is wrong, refresh tells
  const choose = () => {
    chosenButtons.forEach((button, i) => {
      const n = pickedFor(verbs[i]).length;
      button.hidden = n === 0;
      set(button, `${titleOf(verbs[i])} ${count(n)} selected…`);
    });
  };
  choose();
  const bulk = jobButtons(name, filter, may('send'), () => counts, () => Promise.all([refresh(), lookAtJobs()]));
  const tools = h('div', { class: 'row tools', hidden: true }, h('label', { class: 'check' }, all, 'Select all on this page'), chosenButtons,
    !group && !text && h('span', { class: 'row' }, bulk.buttons)); // A job cannot select a group or a text, so it would act on the whole queue.
  const owner = ofOwner({ tenant, group });
  const none = h('p', { class: 'panel empty', hidden: true },
    byReason ? `No ${after ? 'further ' : ''}message has this reason.` : state || owner ? `No ${state && `${(stateNames[state] ?? state).toLowerCase()} `}messages${owner}.` : 'The queue is empty.');

  const row = () => {
    const row = messageRow(pick, name, () => refresh());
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

  const [pause, resume] = ['Pause…', 'Resume…'].map(label => button(label, () => askToPauseOrResume(queue).then(refresh)));
  resume.hidden = true; // It is a remedy, so narrow screens do not fold it.
  const actions = h('span', { class: 'row foldable', hidden: true },
    may('send') && h('a', { class: 'button', href: linkTo(`/send?queue=${encodeURIComponent(name)}`) }, 'Send a message'),
    mayInSpools('admin') && [pause, button('Settings…', () => askToChange(queue).then(refresh)), button('Delete queue…', () => askToDelete(queue), true)]);

  const sqs = h('details', { class: 'sqs', hidden: true }, h('summary', {}, 'SQS attributes and tags'), h('dl'));
  const about = h('div', { class: 'foldable' }, h('div', { class: 'about' }, settings, periodChoice(period, period => address({ after, period }))), sqs, charts.element);
  const pages = h('p', { class: 'row' }, after && h('a', { class: 'button', href: address({}) }, 'First page'), next, bulk.purgeResults);
  const asked = { ...filter, group, after, limit: pageSize, handle: 'true' };

  let matches; // A search reads many payloads, so it is repeated only after the user has changed something.
  const list = async () => {
    if (!text) return messages(name, asked, signal);
    matches = await (matches ? followMatches(matches, signal) : findText(name, text, asked, signal));
    return matches;
  };
  const refresh = () => {
    matches = undefined;
    return update();
  };
  const update = wrong.shown(async () => {
    const [page, explained] = await Promise.all([list(), explainedQueue(name, signal)]);
    queue = explained;
    const now = queue.stats, { deadLetterQueue } = queue.settings;
    const target = deadLetterQueue && (await stats({ queue: deadLetterQueue }, signal)).queues.items[0];
    const keepsResults = queue.settings.resultRetentionSeconds > 0;
    counts = { ...tenant ? await tenantCounts(name, tenant, now, signal) : now, keepsResults };
    // A filter that lists nothing does not tell what the queue holds.
    const sample = page.items.length || !now.total ? page : await messages(name, { limit: 1 }, signal);
    const holdsDeadLetters = sample.items.some(({ movedFrom }) => movedFrom && movedFrom.queue !== name); // a redriven message keeps its origin
    await tenants.refresh(now, holdsDeadLetters);
    groups.refresh(now);
    withoutTenant.hidden = !group || tenant !== '' || !now.tenants;
    set(settings, describe(queue.settings));
    sqs.hidden = !queue.sqs;
    say(sqs.lastChild, ...facts(sqsFacts(queue.sqs ?? {})));
    pause.hidden = Boolean(queue.settings.paused);
    resume.hidden = !pause.hidden;
    causes.show((queue.causes ?? []).filter(applies));
    say(warnings, ...missingScopes(queue, holdsDeadLetters), ...warningsOf(queue));
    rows(overview, overviewOf(queue, target, queue.heldTo), ([term]) => term, factRow);
    actions.hidden = false;
    bulk.redrive.hidden = !holdsDeadLetters;
    recall([queue]);
    charts.push(now);
    reasons.refresh(counts);
    ['total', ...states].forEach((one, i) => set(tabCounts[i], group || counts[one] === undefined ? '' : count(counts[one])));
    finished.hidden = !keepsResults;
    set(finishedCount, tenant || group ? '' : count(now.results ?? 0));
    const here = new Set(page.items.map(message => message.id));
    for (const id of chosen.keys()) if (!here.has(id)) chosen.delete(id);
    const stuck = new Set(queue.causes?.filter(({ severity }) => severity !== 'normal').map(({ message }) => message?.id));
    rows(listing.body, page.items.map(message => ({ ...message, isStuck: stuck.has(message.id) })), message => message.id, row);
    listing.element.hidden = !page.items.length;
    tools.hidden = !page.items.length && !page.next || !may('receive');
    const hasOnlyResults = now.results > 0 && counts.total === 0;
    bulk.purgeResults.hidden = !tenant || !hasOnlyResults || !may('receive') || Boolean(state || byReason || group || text);
    none.hidden = page.items.length > 0 || text !== '';
    if (text) set(searched, describeSearch(page, after));
    choose();
    next.hidden = !page.next;
    next.href = address({ after: page.next });
    return queue;
  });
  poll(signal, byReason || text ? 5000 : 2000, update);
  poll(signal, 2000, lookAtJobs); // apart: without a majority nobody tells of jobs

  const wide = matchMedia('(min-width: 701px)').matches; // The messages come before the charts, which narrow screens fold instead.
  return [
    h('p', { class: 'back' }, h('a', { href: linkTo('/queues') }, `← Queues in ${spool.get()}`)),
    heading(name, mayInSpools('admin') && resume, chartsToggle('Charts and settings'), actions), topicLinks(name, signal), wrong.element, causes.element, warnings, overview,
    !wide && about,
    tenants.element, groups.element, withoutTenant,
    h('div', { class: 'filters' }, h('nav', { class: 'tabs states', 'aria-label': 'Messages by state' }, tabs, finished), mayReadPayloads() && searchForm),
    text && searched,
    jobs.element, !group && !text && reasons.element, byReason && h('p', { class: 'soft selected' }, `Only the messages ${describeReason(filter)} are listed.`),
    tools, onlyLooks(), listing.element, none,
    pages,
    wide && about,
  ].filter(Boolean);
}

const describe = s => [
  s.leaseTimeoutSeconds ? `Lease timeout ${span(s.leaseTimeoutSeconds)}` : 'No lease timeout',
  s.unlimitedRetries ? 'Unlimited retries' : plural(s.maxRetries, 'retry', 'retries'),
  s.retryBackoff ? `Backoff ${span(s.retryBackoff.initialSeconds)} to ${span(s.retryBackoff.maxSeconds)}` : 'No backoff',
  s.effectiveRetentionSeconds ? `Retention ${span(s.effectiveRetentionSeconds)}${s.deadLetterExpired ? ', then dead-lettered' : ''}` : 'Messages never expire',
  s.resultRetentionSeconds && `Results kept for ${span(s.resultRetentionSeconds)}`,
  s.dedupWindowSeconds ? `Deduplication window ${span(s.dedupWindowSeconds)}` : 'No deduplication',
  s.tenantConcurrency && `At most ${count(s.tenantConcurrency)} in flight for each tenant`,
  s.recvRateLimit && `Rate limit ${deliveries.write(s.recvRateLimit)}`,
  s.coalesce && `Coalescing: ${s.coalesce}`,
].filter(Boolean).join(' · ');

const sqsFacts = ({ attributes = {}, tags = {} }) => [
  ...Object.entries(attributes), ...Object.entries(tags).map(([key, value]) => [`Tag ${key}`, value]),
].map(([term, value]) => [reveal(term), reveal(value) || '(empty)']);

/** The figures at the top of the page, as [term, value, link]. A stale read cannot count the long polls, which only the leader knows. */
const overviewOf = ({ stats: s, settings: { deadLetterQueue } }, target, stale) => [
  ['Waiting consumers', stale ? 'unknown' : count(s.waitingReceives ?? 0)],
  ['Last receive', lastReceive(s)],
  ['Oldest active', span(secondsSince(s.oldestActiveAt)) || 'none'],
  s.groups && ['Ordered groups', `${count(s.groups)}${s.failedGroups ? ` (${count(s.failedGroups)} blocked)` : ''}`],
  s.replacedTotal && ['Replaced', count(s.replacedTotal)],
  s.ungroupedTotal && ['Sent without a group', count(s.ungroupedTotal)],
  deadLetterQueue && ['Dead-letter queue', `${deadLetterQueue} (${target ? count(target.stats.total) : 'missing'})`, target && pageOf(deadLetterQueue)],
].filter(Boolean);

function factRow([term]) {
  const text = h('a');
  return {
    element: facts([[term, text]])[0],
    update([, value, link]) {
      set(text, value);
      if (link) text.href = link; else text.removeAttribute('href');
    },
  };
}

/** Says why the key gets no button for the remedy that a cause names. */
const missingScopes = ({ settings: { paused } }, holdsDeadLetters) => [
  paused && !mayInSpools('admin') && 'Your API key cannot resume this queue, because that needs the admin scope.',
  holdsDeadLetters && !(may('receive') && may('send')) && 'Your API key cannot redrive messages, because that needs the receive and send scopes.',
].filter(Boolean).map(text => h('p', { class: 'soft' }, text));

/** The warnings about a queue's coalescing. One about a debounced group would repeat its cause. */
const warningsOf = ({ warningDetails = [] }) => warningDetails.filter(({ kind }) => kind !== 'debounced').map(({ text }) => notice('warn', 'Warning:', text));
