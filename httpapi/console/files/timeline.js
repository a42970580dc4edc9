// What became of the messages that a search has found.

import { pageOf, pageOfTopic } from './api.js';
import { h, moment, notice, plural, stateNames } from './ui.js';

const endings = {
  acked: ['Acked', 'good'], discarded: ['Discarded', 'bad'], expired: ['Expired', 'bad'],
  'dead-lettered': ['Dead-lettered', 'warn'], moved: ['Moved', 'info'], replaced: ['Replaced', 'info'],
};

export const isGone = ({ state }) => state === 'gone';

const placeOf = ({ queue, id }) => queue ? `${queue} ${id}` : `${id} in a queue that has been deleted; what happened there is no longer known`;

function whenOf({ from, to }) {
  return moment(from) === moment(to) ? `at ${moment(from)}` : `between ${moment(from)} and ${moment(to)}`;
}

/** A step's outcome as a label, a colour and details. */
function outcomeOf(item) {
  const { state, ended, endedBetween, movedTo } = item;
  if (!isGone(item)) return [stateNames[state] ?? state, 'info', 'now'];
  if (!ended) return ['Gone.', 'soft', `The cluster no longer knows ${movedTo ? `its route to ${placeOf(movedTo)}` : 'how it ended'}.`];
  const details = [endedBetween && whenOf(endedBetween), movedTo && `to ${placeOf(movedTo)}`];
  return [...endings[ended] ?? [ended, 'soft'], details.filter(Boolean).join(' ')];
}

function step(item) {
  const [label, colour, details] = outcomeOf(item);
  return h('li', {}, h('a', { href: pageOf(item.queue) }, item.queue), ` ${item.id}: `, h('span', { class: `state ${colour}` }, label), ` ${details}`);
}

export const timeline = items => h('section', { class: 'panel timeline' }, h('h2', {}, 'Timeline'), h('ol', {}, items.map(step)));

/** Explains which copies of a publish the search shows. */
export function publishNotice({ topic, id }, items) {
  const stored = items.filter(item => item.publishId === id && !isGone(item)).length;
  return notice('info', null, 'Topic ', h('a', { href: pageOfTopic(topic) }, topic), ` accepted publish ${id}. `,
    stored ? `${plural(stored, 'copy is', 'copies are')} still stored.` : 'No copy is stored.');
}

/** Says what became of the copies of a publish that are no longer stored. */
export function copiesNotice({ lostCopies, otherCopiesAcked }) {
  if (!lostCopies.length) {
    return notice('info', null, otherCopiesAcked ? 'No copy was lost: each is stored or was acked, or no subscription matched.'
      : 'The cluster cannot tell whether a copy was lost, or whether a subscribed queue missed the publish.');
  }
  return notice('warn', null, `${plural(lostCopies.length, 'copy', 'copies')} ended without an ack. `,
    otherCopiesAcked ? 'No other copy was lost.' : 'The cluster cannot tell whether others were lost too.');
}
