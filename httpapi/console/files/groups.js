// The part of a queue's page that filters its messages by group, and cancels a group's waiting messages.

import { allOfGroup, may, spool } from './api.js';
import { Settler } from './message.js';
import { button, confirm, filterForm, h, plural, waitFor } from './ui.js';

/** Names a group, a tenant or a tenant's group, as a phrase that follows a noun. It is empty if both names are. */
export const ofOwner = ({ tenant, group }) => `${group && ` of group ${group}`}${tenant && ` of tenant ${tenant}`}`;

/** Lists the group once, before it asks. A second attempt uses the same handles, so it cannot remove a later send. */
async function askToCancel(queue, selected) {
  const listed = await waitFor(`Listing the messages${ofOwner(selected)}…`, signal => allOfGroup(queue, selected, signal));
  if (!listed) return;
  const left = listed.filter(({ state }) => state !== 'pending');
  const running = listed.length - left.length;
  const settler = new Settler('discard');
  return confirm({
    title: `Cancel ${plural(left.length, 'waiting message')}${ofOwner(selected)} in queue ${queue} in spool ${spool.get()}?`,
    text: 'They are deleted permanently, including delayed and failed ones. Messages in flight, and those sent from now on, stay.',
    verb: 'Discard', danger: true,
    act: async signal => {
      // The newest goes first, because discarding a group's first message makes the next one deliverable.
      for (; left.length; left.pop()) await settler.settle(left.at(-1), signal);
      const { done: cancelled, skipped: changed } = settler;
      return [
        `Cancelled ${plural(cancelled, 'message')}.`,
        running && `${plural(running, 'message was', 'messages were')} in flight and stayed.`,
        changed && `${plural(changed, 'message')} had been delivered, replaced or removed since the listing.`,
      ].filter(Boolean).join(' ');
    },
  });
}

/** It shows once the queue has a group. selected has the tenant and the group of the page's filter. addressOf returns the link to a group's messages. */
export function groupPanel(queue, selected, addressOf, done) {
  const element = h('section', { class: 'row', 'aria-label': 'Groups', hidden: !selected.group },
    filterForm('group', selected.group, addressOf, { maxlength: 128, pattern: ' *[!-~]* *' }),
    selected.group !== '' && may('receive') && button('Cancel waiting messages…', () => askToCancel(queue, selected).then(done), true));
  return { element, refresh: stats => { element.hidden = !stats.groups && !selected.group; } };
}
