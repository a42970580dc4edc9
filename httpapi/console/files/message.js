// A message in a list, and what can be done to it.

import { findMessage, linkTo, may, mayReadPayloads, pageOf, settle, spool } from './api.js';
import { button, confirm, count, h, moment, plural, set, setNumber, stateNames, tableRow, until } from './ui.js';
import { preview, reveal, showPayload } from './payload.js';
import { redriveAll } from './selection.js';

export const columns = [['Message', 'name'], ['State', 'two'], ['Failure reason', 'wide reason'], ['Payload', 'wide preview'], ['Retries', 'n'], ['Sent'], ['Expires'], ['', 'wide actions']];

/** Explains to a read-only API key why payloads and actions are missing. */
export const onlyLooks = () => !may('receive') && h('p', { class: may('peek') ? 'soft' : 'soft looks' },
  `Your API key can ${may('peek') ? 'read messages.' : 'list messages. Reading payloads needs the peek scope.'} Changes to messages need the receive scope.`);

const causes = { fail: 'failed by the consumer', nack: 'nacked, no retries left', lease: 'lease expired, no retries left', expiry: 'retention ended' };

/** A message's latest failure reason, made safe to display. Until it fails here, that is the one from the queue that it came from. */
const reasonOf = ({ state, reason, movedFrom }) => reveal(reason ?? (state === 'failed' ? '' : movedFrom?.reason ?? ''));

/** Splits a reason into its text and the suffix with a file and line, such as " (at shop/tasks.py:12)", which may be empty. */
const splitPlace = reason => reason.match(/^(.*?)( \(at [^\s()]+:\d+\)|)$/s).slice(1);

/** A reason whose text is cut off after a few lines, and whose file and line stay visible. */
function clampedReason(reason) {
  const [text, place] = splitPlace(reason);
  return [text && h('span', { class: 'clamped', title: text }, text), place && h('small', {}, place)].filter(Boolean);
}

/** Whether a message failed in another queue and lies here untouched. A redriven message keeps its origin. */
const isDead = ({ state, retries, movedFrom }, queue) => state === 'visible' && !retries && Boolean(movedFrom) && movedFrom.queue !== queue;

const retriesOf = (message, queue) => isDead(message, queue) ? message.movedFrom.retries : message.retries;

/** How a dead letter ended. One that expired, or that a topic could not deliver, may have had no attempt. */
function endOf({ failedBy, retries }) {
  if (failedBy === 'expiry') return 'expired';
  return failedBy ? `${plural(retries + 1, 'attempt')} failed` : 'failed';
}

/** A message's state, and a phrase that explains it. */
function stateOf(message, queue) {
  const { state, retries, visibleAt, leaseExpiresAt, failedAt, failedBy, movedFrom } = message;
  if (isDead(message, queue)) return ['Dead letter', `${endOf(movedFrom)} in ${movedFrom.queue}`];
  if (failedAt) return [`Failed ${moment(failedAt)}`, causes[failedBy] ?? ''];
  if (state === 'delayed') return [stateNames.delayed, `${retries ? 'next attempt' : 'visible'} ${until(visibleAt)}`];
  if (state === 'pending') return [stateNames.pending, leaseExpiresAt ? `lease ends ${until(leaseExpiresAt)}` : 'lease never expires'];
  return [stateNames[state], movedFrom ? `failed in ${movedFrom.queue}` : ''];
}

const originOf = ({ queue, id, retries = 0, failedAt, failedBy }) => [
  `Queue ${queue}`, id && `message ${id}`, failedAt && `failed ${moment(failedAt)}`, plural(retries, 'retry', 'retries'), causes[failedBy],
].filter(Boolean).join(' · ');

const expiryOf = ({ expiresAt }) => until(expiresAt) || 'never';

const detailsOf = (message, queue) => [
  ['State', stateOf(message, queue).filter(Boolean).join(': ')], ['Failure reason', reveal(message.reason ?? '')], ['Retries', count(retriesOf(message, queue))], ['Priority', message.priority],
  ['Origin', message.movedFrom && originOf(message.movedFrom)], ['Original reason', reveal(message.movedFrom?.reason ?? '')],
  ['Sent', moment(message.createdAt)], ['Expires', expiryOf(message)],
  ['First ID', message.firstId && h('a', { href: linkTo(`/messages?find=${message.firstId}`) }, message.firstId)],
];

const colours = { failed: 'bad', pending: 'good', delayed: 'warn', visible: 'info' };

/** Whether the user can run, take back, recover, redrive or discard a message of a queue. A redriven message keeps its origin. */
export const permits = (verb, { state, movedFrom }, queue) => may('receive') && ({
  'run-now': state === 'delayed', 'take-back': state === 'pending', recover: state === 'failed', redrive: may('send') && state !== 'pending' && Boolean(movedFrom) && movedFrom.queue !== queue, discard: true,
})[verb];

export const verbs = ['run-now', 'take-back', 'recover', 'redrive', 'discard'];

export const titleOf = verb => verb[0].toUpperCase() + verb.slice(1).replace('-', ' ');

/** Links to the messages of a message's tenant, and to those of its group. */
function labelOf({ group, tenant }, queue) {
  const link = (name, filter) => h('a', { href: `${pageOf(queue)}?${new URLSearchParams(filter)}` }, name);
  return [
    ...tenant ? ['tenant ', link(tenant, { tenant })] : [],
    ...tenant && group ? [', '] : [],
    ...group ? ['group ', link(group, { ...tenant && { tenant }, group })] : [],
  ];
}

/** A table row for a message. The caller fills in the first cell. */
export function messageRow(first, queue, refresh) {
  const { element, cells: [own, name, state, reason, payload, retries, sent, expires, buttons] } = tableRow([first, ...columns]);
  const row = { element, own, latest: null };
  const act = verb => () => actOn(verb, [row.latest], queue).then(refresh);
  const inspect = () => showPayload(row.latest, queue, detailsOf(row.latest, queue),
    verbs.filter(verb => permits(verb, row.latest, queue)).map(verb => [`${titleOf(verb)}…`, act(verb), verb === 'discard']));
  const runNow = button('Run now', act('run-now')), recover = button('Recover', act('recover')), redrive = button('Redrive', act('redrive'));
  const takeBack = button('Take back', act('take-back'));
  const actions = h('span', {}, button('Inspect', inspect), runNow, takeBack, recover, redrive, may('receive') && button('Discard', act('discard'), true));
  const id = h('span'), group = h('small'), stateName = h('span'), stateDetail = h('small');
  name.append(id, ' ', group);
  state.append(stateName, ' ', stateDetail);
  if (mayReadPayloads()) buttons.append(actions);
  let looked = false;
  row.update = now => {
    row.latest = now;
    runNow.hidden = !permits('run-now', now, queue);
    takeBack.hidden = !permits('take-back', now, queue);
    recover.hidden = !permits('recover', now, queue);
    redrive.hidden = !permits('redrive', now, queue);
    const [word, detail] = stateOf(now, queue);
    set(id, now.id);
    set(stateName, word);
    set(stateDetail, [detail, !isDead(now, queue) && now.priority && `priority ${now.priority}`].filter(Boolean).join(', '));
    stateName.className = `state ${isDead(now, queue) ? 'bad' : now.isStuck ? 'warn' : colours[now.state] ?? 'soft'}`;
    if (reason.textContent !== reasonOf(now)) reason.replaceChildren(...clampedReason(reasonOf(now)));
    setNumber(retries, retriesOf(now, queue));
    set(sent, moment(now.createdAt));
    set(expires, expiryOf(now));
    expires.title = moment(now.expiresAt);
    if (looked || !now.handle || !mayReadPayloads()) return;
    looked = true;
    preview(payload, now.handle).then(found => group.replaceChildren(...labelOf(found ?? {}, queue)), () => { looked = false; });
  };
  return row;
}

const byState = messages => Object.entries(Object.groupBy(messages, message => message.state)).map(([state, some]) => `${count(some.length)} ${stateNames[state].toLowerCase()}`).join(' and ');

/** Asks, then runs, takes back, recovers, redrives or discards messages of a queue, which must be in the queue's order. */
export const actOn = (verb, messages, queue) => verb === 'redrive' ? redriveAll(messages, queue) : settleAll(verb, messages, queue);

/** Applies a verb to messages by their handles, and counts the outcomes, also across attempts whose responses were lost. */
export class Settler {
  done = 0;
  skipped = 0; // they had changed state since they were listed
  unsure = 0; // they changed state after an attempt without a response
  #verb;
  #unanswered = new Set();

  constructor(verb) { this.#verb = verb; }

  async settle({ id, handle }, signal) {
    try {
      await settle(this.#verb, handle, signal);
      this.done++;
    } catch (error) {
      if (error.unknown) this.#unanswered.add(id);
      if (error.status !== 410 && error.status !== 409) throw error;
      if (!this.#unanswered.has(id)) this.skipped++;
      else if (this.#verb !== 'discard') this.unsure++;
      else if (await findMessage(id, signal)) this.skipped++;
      else this.done++;
    }
  }
}

const atOnce = 6; // as many connections as a browser opens

/** Asks, then runs, takes back, recovers or discards messages, each by itself: one that has moved on since it was listed is left alone. */
function settleAll(verb, messages, queue) {
  const one = messages.length === 1;
  const left = new Set(messages);
  const settler = new Settler(verb);
  const work = async signal => {
    for (const message of left) {
      left.delete(message); // no other worker takes it
      await settler.settle(message, signal).catch(error => {
        left.add(message);
        throw error;
      });
    }
  };
  const means = {
    discard: ['It is deleted permanently, even if a consumer is processing it.', 'They are deleted permanently, even if a consumer is processing them.'],
    'run-now': ['It becomes visible now, and keeps its retry count.', 'They become visible now, and keep their retry counts.'],
    'take-back': ['It becomes visible again, and keeps its retry count. Its consumer is not stopped, so the job may run twice.',
      'They become visible again, and keep their retry counts. Their consumers are not stopped, so the jobs may run twice.'],
    recover: ['It becomes visible again, with its retry count reset.', 'They become visible again, with their retry counts reset.'],
  };
  const name = titleOf(verb);
  return confirm({
    title: `${name}${verb === 'run-now' ? ':' : ''} ${one ? `${stateNames[messages[0].state].toLowerCase()} message ${messages[0].id}` : `${byState(messages)} messages`} of queue ${queue} in spool ${spool.get()}?`,
    text: means[verb][one ? 0 : 1],
    verb: name, danger: verb === 'discard',
    act: async signal => {
      const ended = await Promise.allSettled(Array.from({ length: atOnce }, () => work(signal)));
      const failed = ended.find(({ reason }) => reason);
      if (failed) throw failed.reason;
      const { skipped, unsure } = settler;
      return [
        unsure && `${plural(unsure, 'message')} changed state after an attempt whose response was lost, so that attempt has probably succeeded.`,
        skipped && `${plural(skipped, 'message')} changed state in the meantime and ${skipped === 1 ? 'was' : 'were'} skipped.`,
      ].filter(Boolean).join(' ') || undefined;
    },
  });
}
