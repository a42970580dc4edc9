// Bulk jobs, which act on all of a queue's messages in one state. They run in the cluster, without this page.

import { jobs, openJob, spool, stopJob } from './api.js';
import { button, confirm, count, h, moment, plural, rows, set } from './ui.js';
import { field, naming } from './forms.js';
import { retentionChoice } from './message.js';
import { selectionPrefix } from './redrive.js';

const actions = {
  recover: { verb: 'Recover', doing: 'Recovering', done: 'Recovered', means: 'They become visible again, with their retry counts reset.' },
  redrive: {
    verb: 'Redrive', doing: 'Redriving', done: 'Redrove',
    means: 'Each returns to the end of the queue where it failed, with a new ID and its retry count reset. Messages that are in flight or have no such queue stay here.',
  },
  move: { verb: 'Move', doing: 'Moving', done: 'Moved', means: 'Each goes to the end of the target queue and gets a new ID. Messages in flight stay here.' },
  discard: { verb: 'Discard', doing: 'Discarding', done: 'Discarded', means: 'They are deleted permanently, even if a consumer is processing them.' },
};

/** The buttons that start jobs. latest returns the statistics that the page shows. The caller shows the redrive button if it applies. */
export function jobButtons(queue, state, mayMove, latest, done) {
  const make = (action, label = `${actions[action].verb} all…`) => button(label, () => ask(queue, action, state, latest()).then(done), action === 'discard');
  const redrive = make('redrive');
  const buttons = [state === 'failed' && make('recover'), mayMove && redrive, mayMove && make('move'), make('discard', state ? undefined : 'Purge queue…')];
  return { redrive, buttons: state === 'pending' ? [] : buttons }; // jobs cannot select leased messages
}

/** Asks for confirmation, then starts a job for the messages that were counted. */
function ask(queue, action, state, counts) {
  const id = `console-${crypto.getRandomValues(new BigUint64Array(1))[0].toString(36)}`; // the same for each attempt, so that one job starts
  const { verb, means } = actions[action];
  const moves = action === 'move' || action === 'redrive';
  const n = state ? counts[state] : moves ? counts.total - counts.pending : counts.total;
  const to = action === 'move' && field('Target queue', { name: 'to', ...naming });
  const pace = moves && field('Messages per second', { name: 'perSecond', type: 'number', min: 1, max: 1_000_000, placeholder: 'no limit' }, 'Limit the rate to avoid overloading consumers.');
  const retention = action === 'recover' && retentionChoice(counts.failedExpiresAt, n);
  const value = label => label && label.querySelector('input').value || undefined;
  return confirm({
    title: `${verb} ${n === 1 ? '' : 'all '}${plural(n, `${state && `${state} `}message`)} of queue ${queue} in spool ${spool.get()}?`,
    text: `${means} Messages that arrive from now on are not affected.`,
    field: moves ? h('div', { class: 'form' }, to, pace) : retention.element,
    verb, danger: action === 'discard',
    act: () => openJob(queue, id, {
      action: moves ? 'move' : action, state: state || undefined, asOf: counts.asOf, to: value(to), toOrigin: action === 'redrive' || undefined,
      perSecond: Number(value(pace)) || undefined, restartRetention: retention.restart?.(),
    }),
  });
}

const ends = { done: '', stopped: 'The job was stopped. ', target_gone: 'The target queue was deleted. ' };

function progress({ action, state, tenant, to, toOrigin, perSecond, status, expected, done, skipped, endedAt }) {
  const { doing, done: past } = actions[toOrigin ? 'redrive' : action];
  const which = `${state ? `${state} ` : ''}message`, where = (tenant ? ` of tenant ${tenant}` : '') + (to ? ` to ${to}` : '');
  const stayed = skipped ? ` Skipped ${count(skipped)}: the message was in flight, its original queue is unknown or unavailable, or an earlier message of its group stayed here.` : '';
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
    // The redrive of a selection may take several jobs, so its dialog reports the result.
    const last = items.filter(job => job.endedAt && !job.id.startsWith(selectionPrefix)).sort((a, b) => a.endedAt < b.endedAt ? 1 : -1)[0];
    rows(element, items.filter(job => !job.endedAt || job === last), job => job.id, row);
  };
  return { element, refresh };
}
