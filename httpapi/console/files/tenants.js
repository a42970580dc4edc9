// The part of a queue's page that shows which tenants fill the queue, and filters its messages by tenant.

import { tenants } from './api.js';
import { count, filterForm, h, plural, rows, secondsSince, set, setNumber, span, table, tableRow } from './ui.js';

const linksShown = 5, rowsShown = 10;
const columns = [['Tenant', 'name'], ['Waiting', 'n'], ['Share of queue', 'n'], ['In flight', 'n consumed'], ['Failed', 'n rare consumed'], ['Longest wait', 'n consumed']];
const percent = new Intl.NumberFormat('en', { style: 'percent', maximumFractionDigits: 1 }).format;
const totalOf = ({ waiting, pending, failed }) => waiting + pending + failed;
const limitBadge = () => h('span', { class: 'badge warn', title: 'The tenant has reached the tenant concurrency, so more consumers do not help it.' }, 'at its limit');

/** Narrows a queue's message counts to one tenant. The server adds up its visible and delayed messages, so those can be unknown. */
export async function tenantCounts(queue, tenant, stats, signal) {
  const { items: [found = { waiting: 0, pending: 0, failed: 0 }] } = await tenants(queue, { tenant }, signal);
  const waitingIn = (state, other) => !found.waiting || !stats[state] ? 0 : stats[other] ? undefined : found.waiting;
  return { ...stats, total: totalOf(found), pending: found.pending, failed: found.failed, visible: waitingIn('visible', 'delayed'), delayed: waitingIn('delayed', 'visible') };
}

function tenantItem(link) {
  const total = h('b'), badge = limitBadge();
  return {
    element: h('li', {}, link, ' ', total, ' ', badge),
    update(now) {
      set(total, count(totalOf(now)));
      badge.hidden = !now.limited;
    },
  };
}

function tenantRow(link) {
  const { element, cells: [first, waiting, share, pending, failed, wait] } = tableRow(columns);
  const badge = limitBadge();
  first.append(link, ' ', badge);
  return {
    element,
    update(now) {
      badge.hidden = !now.limited;
      setNumber(waiting, now.waiting);
      setNumber(share, now.share, percent);
      setNumber(pending, now.pending);
      setNumber(failed, now.failed);
      failed.classList.toggle('bad', now.failed > 0);
      setNumber(wait, secondsSince(now.waitingSince), span);
    },
  };
}

/** Describes the longest wait of a tenant that is not being served, even if the table leaves that tenant out. */
const waitOf = ({ quietSince }) => quietSince
  ? `A tenant has waited ${span(secondsSince(quietSince))} for a consumer.` : '';

/**
 * One line with the largest tenants, which unfolds into a table. It makes no request while the queue has no named tenant.
 * addressOf returns the link to a tenant's messages.
 */
export function tenantPanel(queue, selected, addressOf, signal) {
  const links = h('ul', { class: 'links' }), scope = h('p', { class: 'soft' });
  const listing = table('Tenants', columns);
  const details = h('div', { hidden: true }, scope, listing.element);
  const toggle = h('button', { type: 'button', class: 'unfold', 'aria-expanded': 'false', onclick: () => {
    details.hidden = !details.hidden;
    toggle.ariaExpanded = !details.hidden;
  } });
  const element = h('section', { class: 'panel tenants', 'aria-label': 'Tenants', hidden: !selected },
    h('div', { class: 'row' }, toggle, links, filterForm('tenant', selected, addressOf, { maxlength: 128, pattern: ' *[!-~]* *' })), details);
  const link = ({ name }) => h('a', { href: addressOf(name), 'aria-current': name === selected && 'true' }, name);
  const refresh = async (stats, holdsDeadLetters) => {
    const { items } = stats.tenants ? await tenants(queue, { order: 'backlog', limit: rowsShown }, signal) : { items: [] };
    const parked = holdsDeadLetters && !stats.pending && !stats.failed; // Nobody consumes these, so figures about consumers would mislead.
    element.hidden = !items.length && !selected;
    element.classList.toggle('parked', parked);
    set(toggle, plural(stats.tenants ?? 0, 'tenant'));
    set(scope, `${stats.tenants > items.length ? `These are the ${count(items.length)} largest backlogs.` : 'The largest backlog is first.'} ${parked ? '' : waitOf(stats)}`);
    rows(links, items.slice(0, linksShown), ({ name }) => name, tenant => tenantItem(link(tenant)));
    // The two responses are from different moments, so a tenant can seem larger than its queue.
    rows(listing.body, items.map(tenant => ({ ...tenant, share: Math.min(totalOf(tenant) / stats.total, 1) })), ({ name }) => name, tenant => tenantRow(link(tenant)));
  };
  return { element, refresh };
}
