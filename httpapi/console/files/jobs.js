// Bulk jobs, which act on all of a queue's messages that have a state, a tenant or a failure reason.

import { jobs, openJob, queuePath, randomId, read, spool, stopJob } from './api.js';
import { button, confirm, count, h, moment, plural, rows, set, waitFor } from './ui.js';
import { checkbox, field, naming } from './forms.js';
import { describeReason } from './reasons.js';
import { selectionPrefix } from './selection.js';

const actions = {
  recover: { verb: 'Recover', doing: 'Recovering', done: 'Recovered', means: 'They become visible again, with their retry counts reset.' },
  run: {
    verb: 'Run', doing: 'Running', done: 'Ran',
    means: 'Those that wait for a retry become visible now, and keep their retry counts.',
  },
  redrive: {
    verb: 'Redrive', doing: 'Redriving', done: 'Redrove',
    means: 'Each returns to the end of the queue where it failed, with a new ID and its retry count reset. Messages that are in flight or have no such queue stay here.',
  },
  move: { verb: 'Move', doing: 'Moving', done: 'Moved', means: 'Each goes to the end of the target queue and gets a new ID. Messages in flight stay here.' },
  discard: { verb: 'Discard', doing: 'Discarding', done: 'Discarded', means: 'They are deleted permanently, even if a consumer is processing them.' },
};

/** The buttons that start jobs. latest returns the statistics that the page shows. The caller shows the buttons redrive and purgeResults if they apply. */
export function jobButtons(queue, filter, mayMove, latest, done) {
  const { state, tenant } = filter, reason = filter.reason || filter.reasonContains;
  const make = (action, label = `${actions[action].verb} all${tenant || reason ? ' matches' : ''}…`) => button(label, () => ask(queue, action, filter, latest()).then(done), action === 'discard');
  const redrive = make('redrive');
  const buttons = [state === 'delayed' && make('run', `Run all${tenant || reason ? ' matches' : ''} now…`), state === 'failed' && make('recover'), mayMove && redrive, mayMove && make('move'), make('discard', state || tenant || reason ? undefined : 'Purge queue…')];
  const purgeResults = make('discard', 'Purge the tenant’s results…');
  purgeResults.hidden = true;
  return { redrive, purgeResults, buttons: state === 'pending' ? [] : buttons }; // jobs cannot select leased messages
}

/** Asks for confirmation, then starts a job for the messages that were counted. */
async function ask(queue, action, filter, counts) {
  const { state, tenant, reason, reasonContains } = filter, byReason = reason || reasonContains;
  // The count is never stale, because it is acted on.
  const matches = byReason && await waitFor('Counting the messages with this reason…', signal => read(`${queuePath(queue)}/reasons`, { query: filter, signal }));
  if (byReason && !matches) return;
  const id = `console-${randomId()}`; // the same for each attempt, so that one job starts
  const { verb, means } = actions[action];
  const moves = action === 'move' || action === 'redrive';
  const n = matches ? matches.messages : state ? counts[state] : moves ? counts.total - counts.pending : counts.total;
  const to = action === 'move' && field('Target queue', { name: 'to', ...naming });
  const pace = moves && field('Messages per second', { name: 'perSecond', type: 'number', min: 1, max: 1_000_000, placeholder: 'no limit' }, 'Limit the rate to avoid overloading consumers.');
  const includeLater = action === 'run' && h('input', { type: 'checkbox', name: 'includeLater' });
  const later = includeLater && checkbox(includeLater, h('b', {}, 'Also run messages that were sent for later.'), ' Otherwise they keep their delays and delivery times.');
  const value = label => label && label.querySelector('input').value || undefined;
  const job = () => ({
    action: moves ? 'move' : action === 'run' ? 'recover' : action, state: state || undefined, tenant: tenant || undefined, to: value(to), toOrigin: action === 'redrive' || undefined,
    asOf: (matches || counts).asOf, reason: reason || undefined, reasonContains: reasonContains || undefined, expected: matches ? n : undefined,
    perSecond: Number(value(pace)) || undefined, includeLater: includeLater.checked || undefined,
  });
  const which = `${state && `${state} `}message`;
  const mentionsResults = action === 'discard' && !state && !byReason && counts.keepsResults;
  const resultsNote = tenant ? ' This also removes the kept results and statuses of the tenant’s finished messages.' : ' The kept results stay.';
  return confirm({
    title: `${verb} ${n === 1 ? '' : 'all '}${n === undefined ? `${which}s` : plural(n, which)} of ${tenant && `tenant ${tenant} in `}queue ${queue} in spool ${spool.get()}?`,
    text: `${byReason && `These are the messages ${describeReason(filter)}. `}${means}${mentionsResults ? resultsNote : ''} Messages that arrive from now on are not affected.`,
    field: moves ? h('div', { class: 'form' }, to, pace) : later,
    verb, danger: action === 'discard',
    act: () => openJob(queue, id, job()),
  });
}

const ends = { done: '', stopped: 'The job was stopped. ', target_gone: 'The target queue was deleted. ' };

function progress(job) {
  const { action, state, tenant, to, toOrigin, perSecond, status, expected, done, whySkipped, endedAt } = job;
  const runsNow = action === 'recover' && state === 'delayed';
  const { doing, done: past } = actions[toOrigin ? 'redrive' : runsNow ? 'run' : action];
  const which = `${state ? `${state} ` : ''}message`, where = [
    tenant && ` of tenant ${tenant}`, (job.reason || job.reasonContains) && ` ${describeReason(job)}`, to && ` to ${to}`,
  ].filter(Boolean).join('');
  const stayed = whySkipped ? ` ${whySkipped}` : '';
  if (status !== 'running') return `${ends[status]}${past} ${plural(done, which)}${where} at ${moment(endedAt)}.${stayed}`;
  return `${doing} ${which}s${where}${perSecond ? ` at ${count(perSecond)} per second` : ''}: ${count(done)} of about ${count(expected)}.${stayed}`;
}

/** The jobs that run and the last that ended, whoever opened them. */
export function jobList(queue, mayStop, done) {
  const element = h('ul', { class: 'log', 'aria-label': 'Jobs' });
  const row = ({ id }) => {
    const text = h('span'), bar = h('progress', { 'aria-hidden': 'true' }), problem = h('span', { role: 'alert' });
    const stop = mayStop && button('Stop', () => stopJob(queue, id).then(() => Promise.all([refresh(), done()])).catch(error => set(problem, error.message)));
    return {
      element: h('li', { class: 'notice info' }, h('div', { class: 'row' }, text, bar, stop, problem)),
      update(job) {
        const { expected, done } = job, runs = job.status === 'running';
        set(text, progress(job));
        [bar.max, bar.value] = [Math.max(expected, done, 1), done];
        bar.hidden = !runs;
        if (stop) stop.hidden = !runs;
      },
    };
  };
  const refresh = async () => {
    const { items } = await jobs(queue);
    // A selection may take several jobs, so only the current one is shown, and its dialog reports the result.
    const last = items.filter(job => job.endedAt && !job.id.startsWith(selectionPrefix)).sort((a, b) => a.endedAt < b.endedAt ? 1 : -1)[0];
    const queued = items.filter(job => !job.endedAt && job.id.startsWith(selectionPrefix)).slice(1);
    rows(element, items.filter(job => !job.endedAt && !queued.includes(job) || job === last), job => job.id, row);
  };
  return { element, refresh };
}
