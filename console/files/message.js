// A message in a list, and what can be done to it.

import { may, settle, spool } from './api.js';
import { button, confirm, count, h, moment, plural, set, setNumber, tableRow, until } from './ui.js';
import { preview, showPayload } from './payload.js';

export const columns = [['Message', 'name'], ['State', 'two'], ['Payload', 'wide preview'], ['Retries', 'n rare'], ['Sent'], ['Expires'], ['', 'wide actions']];

/** Says to a key that may only look why there is no more to see. */
export const onlyLooks = () => !may('receive') && h('p', { class: 'soft looks' }, 'Your key has the scope read, and sees where messages are. To see what they hold, or to do something to them, takes the scope receive.');

const failures = { fail: 'given up by its receiver', nack: 'refused, no retry left', lease: 'lease ended, no retry left' };

const failure = (words, { failedAt, failedBy }) => [`${words} ${moment(failedAt)}`.trim(), failures[failedBy]].filter(Boolean).join(': ');

/** How a message is, and below that why it had failed where it was moved from. */
const stateOf = ({ movedFrom, ...message }) => stateHere(message) + (movedFrom ? `\n${failure(`had failed in ${movedFrom.queue}`, movedFrom)}` : '');

function stateHere(message) {
  if (message.state === 'delayed') return `delayed, visible ${until(message.visibleAt)}`;
  if (message.leaseExpiresAt) return `pending, lease ends ${until(message.leaseExpiresAt)}`;
  if (message.state === 'gone') return 'gone: acknowledged, discarded or expired';
  return message.failedAt ? failure('failed', message) : message.state;
}

/** A row of a table with these columns behind its own first one, which is left to the caller. */
export function messageRow(first, queue, refresh) {
  const { element, cells: [own, ...cells] } = tableRow([first, ...columns]);
  const row = { element, own, latest: null };
  const act = verb => () => settleAll(verb, [row.latest], queue).then(refresh);
  const recover = button('Recover', act('recover'));
  const actions = h('span', {}, button('Inspect', () => showPayload(row.latest, queue, stateOf(row.latest).replace('\n', '; '))), recover, button('Discard', act('discard'), true));
  if (may('receive')) cells[6].append(actions);
  let looked = false;
  row.update = now => {
    row.latest = now;
    recover.hidden = now.state !== 'failed';
    actions.hidden = now.state === 'gone';
    set(cells[0], now.id);
    set(cells[1], stateOf(now));
    cells[1].classList.toggle('bad', now.state === 'failed');
    setNumber(cells[3], now.retries);
    set(cells[4], moment(now.createdAt));
    set(cells[5], until(now.expiresAt));
    cells[5].title = moment(now.expiresAt);
    if (looked || !now.handle || !may('receive')) return;
    looked = true;
    preview(cells[2], now.handle).catch(() => { looked = false; });
  };
  return row;
}

const byState = messages => Object.entries(Object.groupBy(messages, message => message.state)).map(([state, some]) => `${count(some.length)} ${state}`).join(' and ');

const atOnce = 6; // as many connections as a browser opens

/** Asks, then recovers or discards messages, each by itself: one that has moved on since it was listed is left alone. */
export function settleAll(verb, messages, queue) {
  const one = messages.length === 1;
  const left = new Set(messages);
  let moved = 0;
  const work = async signal => {
    for (const message of left) {
      left.delete(message); // no other worker takes it
      try {
        await settle(verb, message.handle, signal);
      } catch (error) {
        if (error.status !== 410 && error.status !== 409) {
          left.add(message);
          throw error;
        }
        moved++;
      }
    }
  };
  const means = { discard: ['It is gone for good, whoever works on it.', 'They are gone for good, whoever works on them.'], recover: ['It becomes visible again, with no retry counted.', 'They become visible again, with no retry counted.'] };
  const name = verb[0].toUpperCase() + verb.slice(1);
  return confirm({
    title: `${name} ${one ? `the ${messages[0].state} message ${messages[0].id}` : `${byState(messages)} messages`} of ${queue} in the spool ${spool.get()}?`,
    text: means[verb][one ? 0 : 1],
    verb: name, danger: verb === 'discard',
    act: async signal => {
      const ended = await Promise.allSettled(Array.from({ length: atOnce }, () => work(signal)));
      const failed = ended.find(({ reason }) => reason);
      if (failed) throw failed.reason;
      return moved && `${plural(moved, 'message')} had moved on and ${moved === 1 ? 'was' : 'were'} left alone.`;
    },
  });
}
