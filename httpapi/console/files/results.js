// @ts-check
// The statuses and results that a queue keeps of its finished messages.

import { linkTo, mayReadPayloads, pageOf, results, spool, statuses } from './api.js';
import { pagedListing } from './listing.js';
import { outputOf, payloadViewer, progressOf, reveal } from './payload.js';
import { button, bytes, count, dialog, filterForm, h, heading, moment, notice, rows, say, set, table, tableRow } from './ui.js';

/**
 * @typedef {{ id: string, state: string, lastId?: string, nextId?: string, tenant?: string, attempts?: number, reason?: string, createdAt?: string,
 *   startedAt?: string, finishedAt?: string, expiresAt?: string, resultBytes?: number, result?: string, resultBase64?: string,
 *   progress?: string, progressBase64?: string }} Status
 */

/** @type {Record<string, string>} */
const colours = { succeeded: 'good', failed: 'bad', cancelled: 'warn', expired: 'bad', replaced: 'info', continued: 'info', moved: 'info' };
const columns = [['Message', 'name'], ['State'], ['Tenant', 'two'], ['Attempts', 'n'], ['Sent'], ['Started'], ['Finished'], ['Details', 'wide reason'], ['', 'wide actions']];

/** @param {string} state */
const nameOf = state => state[0].toUpperCase() + state.slice(1);

/** @param {Record<string, string>} filter */
const inUse = filter => Object.fromEntries(Object.entries(filter).filter(([, value]) => value));

/**
 * @param {string} page
 * @param {Record<string, string>} filter
 */
const filtered = (page, filter) => `${page}?${new URLSearchParams(inUse(filter))}`;

/**
 * The address of a queue's finished messages.
 * @param {string} queue
 * @param {Record<string, string>} filter
 */
export const pageOfResults = (queue, filter) => filtered(`${pageOf(queue)}/results`, filter);

/** @param {string} id */
async function showResult(id) {
  const body = h('div', { 'aria-live': 'polite' }, 'Loading…');
  const close = button('Close', () => box.close());
  const box = dialog(`Result of message ${id} in spool ${spool.get()}`, body, h('div', { class: 'row buttons' }, close));
  try {
    const [status] = await statuses([id]);
    if (status.state !== 'succeeded') throw new Error(status.message ?? 'The result is no longer kept.');
    const result = outputOf(status.result, status.resultBase64);
    body.replaceChildren(...result ? payloadViewer(result) : ['The message was acked without a result.']);
  } catch (error) {
    body.replaceChildren(notice('bad', null, /** @type {Error} */ (error).message));
  }
}

/** @param {Status} status */
function detailsOf(status) {
  const { reason, resultBytes, lastId, nextId } = status;
  const progress = progressOf(status);
  const text = [reason && reveal(reason), progress && `Progress: ${progress}`].filter(Boolean).join(' · ');
  const next = nextId ?? lastId;
  return [
    text && h('span', { class: 'clamped', title: text }, text),
    resultBytes && h('span', { class: 'soft' }, `Result of ${bytes(resultBytes)}`),
    next && h('small', {}, nextId ? 'Next: ' : 'Last stage: ', h('a', { href: linkTo(`/messages?find=${next}`) }, next)),
  ].filter(Boolean);
}

/** @param {Status} status */
function statusRow({ id }) {
  const { element, cells: [name, state, tenant, attempts, sent, started, finished, details, actions] } = tableRow(columns);
  const stateName = h('span');
  const result = button('Result', () => showResult(id));
  name.append(id);
  state.append(stateName);
  if (mayReadPayloads()) actions.append(result);
  return {
    element,
    /** @param {Status} now */
    update(now) {
      set(stateName, nameOf(now.state));
      stateName.className = `state ${colours[now.state] ?? 'info'}`;
      set(tenant, now.tenant ?? '');
      set(attempts, count(now.attempts ?? 0));
      set(sent, moment(now.createdAt));
      set(started, moment(now.startedAt));
      set(finished, moment(now.finishedAt));
      finished.title = now.expiresAt ? `Kept until ${moment(now.expiresAt)}` : '';
      say(details, ...detailsOf(now));
      result.hidden = now.state !== 'succeeded';
    },
  };
}

/**
 * @param {{ signal: AbortSignal, query: URLSearchParams }} context
 * @param {string} queue
 */
export function resultsPage(context, queue) {
  const [state, tenant] = ['state', 'tenant'].map(name => context.query.get(name) ?? '');
  const tabs = ['', ...Object.keys(colours)].map(one => h('a', { href: pageOfResults(queue, { state: one, tenant }), 'aria-current': one === state && 'true' }, nameOf(one || 'all')));
  /** @param {string} tenant */
  const ofTenant = tenant => pageOfResults(queue, { state, tenant });
  const tenantForm = filterForm('tenant', tenant, ofTenant, { maxlength: 128, pattern: ' *[!-~]* *' });
  tenantForm.classList.remove('foldable');
  return [
    h('p', { class: 'back' }, h('a', { href: filtered(pageOf(queue), { tenant }) }, `← Queue ${queue}`)),
    heading(`Finished messages of ${queue}`),
    h('p', { class: 'soft' }, 'The newest is first. Failed messages that are still in the queue are not here, but ',
      h('a', { href: filtered(pageOf(queue), { state: 'failed', tenant }) }, 'among its messages'), '.', !mayReadPayloads() && ' Reading results needs the peek scope.'),
    h('div', { class: 'filters' }, h('nav', { class: 'tabs', 'aria-label': 'Finished messages by state' }, tabs), tenantForm),
    ...pagedListing(context, {
      path: `/queues/${encodeURIComponent(queue)}/results`, caption: 'Finished messages', columns, makeRow: statusRow, filter: inUse({ state, tenant }),
      list: (/** @type {object} */ query, /** @type {AbortSignal} */ signal) => results(queue, query, signal),
      empty: 'No such message is kept.',
    }),
  ];
}

const statusesShown = 100;

/** A table with the statuses of the messages that a search has found, as far as their queues keep results. */
export function statusTable() {
  const { element, body } = table('Statuses', columns);
  element.hidden = true;
  /**
   * @param {{ id: string, movedTo?: { id: string } }[]} places
   * @param {AbortSignal} signal
   */
  const refresh = async (places, signal) => {
    const laterStages = new Set(places.map(({ movedTo }) => movedTo?.id));
    const ids = [...new Set(places.map(({ id }) => id)).difference(laterStages)].slice(0, statusesShown);
    /** @type {Status[]} */
    const found = ids.length > 0 && mayReadPayloads() ? await statuses(ids, signal) : [];
    const kept = found.filter(({ state }) => state && state !== 'gone');
    rows(body, kept, (/** @type {Status} */ { id }) => id, statusRow);
    element.hidden = kept.length === 0;
  };
  return { element, refresh };
}
