// Failure reasons. The server ranks, counts and selects them, so that an action takes what was counted.

import { reasons } from './api.js';
import { reveal } from './payload.js';
import { button, count, filterForm, h, plural, say, set, stateNames } from './ui.js';

const reasonsShown = 5;

/** Says which messages a filter of reasons selects. */
export const describeReason = ({ reason, reasonContains }) => reason ? `with the reason “${reveal(reason)}”` : `whose reason contains “${reveal(reasonContains)}”`;

/**
 * The most common failure reasons in a state, and the filter by a part of a reason. Without a state, it prefers the failed
 * messages. addressOf returns the link to a filtered list.
 */
export function reasonSummary(queue, filter, addressOf, signal) {
  const { state, tenant } = filter, isFiltered = Boolean(filter.reason || filter.reasonContains);
  const scope = h('span', { class: 'soft' }), list = h('ol');
  const form = filterForm('reason', filter.reasonContains, reasonContains => addressOf({ reason: '', reasonContains }), { maxlength: 256, placeholder: 'Reason contains' });
  if (filter.reason) form.append(h('a', { class: 'button', href: addressOf({ reason: '' }) }, 'Show all'));
  form.classList.toggle('foldable', !isFiltered);
  let entries = [], limit = filter.reason ? Infinity : reasonsShown;
  const more = button('More reasons', () => {
    limit = Infinity;
    show();
  });
  const show = () => {
    say(list, ...entries.slice(0, limit));
    more.hidden = entries.length <= limit;
  };
  const element = h('section', { class: 'panel reasons', hidden: !isFiltered }, h('div', { class: 'row' }, h('h2', {}, 'Top failure reasons ', scope), form), list, more);
  show();
  let seen, seenAt;
  const refresh = async counts => {
    const sampled = state || (counts.failed ? 'failed' : '');
    const size = counts[sampled || 'total'];
    if (size === seen && performance.now() - seenAt < 10_000) return;
    [seen, seenAt] = [size, performance.now()];
    const { items, messages, partial } = await reasons(queue, { state: sampled, tenant }, signal).catch(() => ({})); // The page reports errors.
    if (!items) return;
    element.hidden = !items.length && !isFiltered;
    set(scope, `in ${partial ? 'the first ' : ''}${plural(messages, `${sampled && `${stateNames[sampled].toLowerCase()} `}message`)}${tenant && ` of tenant ${tenant}`}`);
    entries = items.map(({ reason, messages }) => h('li', {}, h('b', {}, count(messages)), ' ',
      h('span', {}, h('a', { href: addressOf({ state: sampled, reason, reasonContains: '' }), 'aria-current': reason === filter.reason && 'true' }, reveal(reason)))));
    show();
  };
  return { element, refresh };
}
