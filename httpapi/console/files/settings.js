// What a queue is made and changed with.

import { allQueues, changeQueue, createQueue, deleteQueue, linkTo, pageOf, queuePath, spool, topics } from './api.js';
import { confirm, h, plural, span } from './ui.js';
import { backoff, bound, coalescing, deliveries, duration, durationOrNone, field, flag, members, naming, optionalName, whole } from './forms.js';
import { confirmDeletion, lossQuestion } from './losses.js';

const settings = [
  ['dedupWindowSeconds', 'Deduplication window', duration, 'How long a deduplication key is remembered, such as 1h 30m. With 0, sends that have a key are rejected.'],
  ['leaseTimeoutSeconds', 'Lease timeout', duration, 'How long a received message is hidden from other consumers (the visibility timeout). With 0, leases never expire.'],
  ['maxRetries', 'Maximum retries', whole, 'How many times a message is retried before it fails.'],
  ['retryBackoff', 'Retry backoff', backoff, 'The first and the longest delay, such as 1s to 5m. It doubles with each retry.'],
  ['unlimitedRetries', 'Unlimited retries.', flag, 'Ignore the maximum number of retries.'],
  ['deadLetterQueue', 'Dead-letter queue', optionalName, 'An existing queue that failed messages move to, including those that have already failed.'],
  ['deadLetterExpired', 'Dead-letter expired messages.', flag, 'If there is a dead-letter queue, move them there instead of deleting them.'],
  ['retentionSeconds', 'Retention', durationOrNone, 'How long a message is kept after it first becomes visible, such as 4d. A number alone means seconds. With none, it stays until someone settles it.'],
  ['resultRetentionSeconds', 'Retention of results', durationOrNone, 'How long the status and the result of a finished message are kept, such as 1d. With none, nothing is kept, and no sender can wait for a result.'],
  ['recvRateLimit', 'Receive rate limit', deliveries, 'For example, 14/s, 600/m or 100/s burst 500.'],
  ['tenantConcurrency', 'Tenant concurrency', bound(whole), 'How many messages of each tenant can be in flight. Messages without a tenant count as one tenant.'],
  ['coalesce', 'Coalescing', coalescing, 'A new message replaces the waiting one of its group. With throttle it keeps the earlier time, and with debounce its own delay. It needs a dead-letter queue, and cannot be changed later.'],
];
const changeable = settings.filter(([name]) => name !== 'coalesce');

/** Like members. The box for expired messages starts ticked in a queue that has no dead-letter queue yet, and is sent along with one. */
function settingFields(list, now) {
  const { fields, given } = members(list, now);
  const expired = fields[list.findIndex(([name]) => name === 'deadLetterExpired')].querySelector('input');
  if (!now?.deadLetterQueue) expired.defaultChecked = true;
  return {
    fields,
    given() {
      const change = given();
      if (change.deadLetterQueue) change.deadLetterExpired = expired.checked;
      if (change.deadLetterQueue === null) delete change.deadLetterExpired;
      return change;
    },
  };
}

export function askForQueue() {
  const name = field('Name', { name: 'queue', ...naming });
  const { fields, given } = settingFields(settings);
  return confirm({
    title: `New queue in spool ${spool.get()}`, text: 'Empty fields use the default.', field: h('div', { class: 'form columns' }, name, fields), verb: 'Create',
    act: async () => {
      const queue = name.querySelector('input').value;
      await createQueue(queue, given());
      location.hash = pageOf(queue);
    },
  });
}

/** Changes the queue that is shown, and none that was made since by its name. */
export function askToChange({ name, uid, settings: now }) {
  const { fields, given } = settingFields(changeable, now);
  const loss = lossQuestion(queuePath(name));
  return confirm({
    title: `Settings of queue ${name} in spool ${spool.get()}`, text: 'Changes to the lease timeout, retries and backoff apply from the next delivery. Other changes apply immediately.',
    field: h('div', { class: 'form columns' }, fields, loss.element), verb: 'Save',
    act: async () => {
      const change = given();
      if (!Object.keys(change).length) return;
      await loss.check(JSON.stringify(change));
      await changeQueue(name, uid, change);
    },
  });
}

/** Pauses the queue that is shown, or resumes it where that is paused. */
export function askToPauseOrResume({ name, uid, stats, settings: { paused, effectiveRetentionSeconds } }) {
  const verb = paused ? 'Resume' : 'Pause';
  const expiry = effectiveRetentionSeconds ? ` Messages still expire after ${span(effectiveRetentionSeconds)}.` : '';
  return confirm({
    title: `${verb} queue ${name} in spool ${spool.get()}?`, verb,
    text: paused ? `Deliveries resume immediately. The queue has ${plural(stats.visible, 'visible message')}.`
      : `Consumers wait as if the queue were empty, and can settle the messages they hold. Sends are still accepted.${expiry}`,
    act: () => changeQueue(name, uid, { paused: !paused }),
  });
}

/** Names the queues and topics that send their messages to a queue. */
async function rolesOf(name, signal) {
  const [queues, { items }] = await Promise.all([allQueues('', signal), topics({ queue: name, limit: 1000 }, signal)]);
  const topicsWith = role => items.filter(({ subscriptions }) => subscriptions.some(one => one[role] === name));
  const sentence = (start, some) => some.length && `${start} ${some.slice(0, 5).map(one => one.name).join(', ')}${some.length > 5 ? ` and ${some.length - 5} more` : ''}.`;
  return [
    sentence('It is the dead-letter queue of', queues.filter(({ settings }) => settings.deadLetterQueue === name)),
    sentence('It subscribes to, and will miss the messages of,', topicsWith('queue')),
    sentence('It takes the dead letters of the subscriptions of', topicsWith('deadLetterQueue')),
  ].filter(Boolean).join(' ');
}

/** Deletes the queue that is shown, and none that was made since by its name. */
export function askToDelete({ name, uid, stats }) {
  const drain = h('input', { type: 'checkbox', name: 'drain' });
  return confirmDeletion(queuePath(name), {
    title: `Delete queue ${name} in spool ${spool.get()} and its ${plural(stats.total, 'message')}?`,
    text: signal => rolesOf(name, signal),
    field: h('label', { class: 'check' }, drain, 'Drain first: reject sends, and delete the queue once it is empty'),
    act: async () => {
      await deleteQueue(name, uid, drain.checked ? 'drain' : 'force');
      location.hash = linkTo('/queues');
    },
  });
}
