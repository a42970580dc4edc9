// What a queue is made and changed with.

import { changeQueue, createQueue, deleteQueue, linkTo, pageOf, spool } from './api.js';
import { confirm, h, plural, span } from './ui.js';
import { deliveries, duration, field, members, naming, whole } from './forms.js';

const settings = [
  ['dedupWindowSeconds', 'Dedup window', duration, 'For how long a key is remembered, for example 1h 30m. 0: sends with a key are refused'],
  ['leaseTimeoutSeconds', 'Lease', duration, 'How long a receiver has a message for itself. 0: until it settles it'],
  ['maxRetries', 'Retries', whole, 'Before a message fails'],
  ['retentionSeconds', 'Retention', duration, 'How long a message is kept, from when it is first visible'],
  ['recvRateLimit', 'Receive limit', deliveries, 'For example 100/s burst 500'],
];

export function askForQueue() {
  const name = field('Name', { name: 'queue', ...naming });
  const { fields, given } = members(settings);
  return confirm({
    title: `A new queue in the spool ${spool.get()}`, text: 'What is left empty gets the default.', field: h('div', { class: 'form' }, name, fields), verb: 'Create',
    act: async () => {
      const queue = name.querySelector('input').value;
      await createQueue(queue, given());
      location.hash = pageOf(queue);
    },
  });
}

/** Changes the queue that is shown, and none that was made since by its name. */
export function askToChange({ name, uid, settings: now }) {
  const { fields, given } = members(settings, now);
  const agree = h('input', { type: 'checkbox', name: 'forget' });
  const warning = h('label', { class: 'check notice warn', hidden: true }, agree,
    h('span', {}, `Forget all keys of ${name}. Another window does that: what was sent before, and is sent again from now on, is stored a second time.`));
  const warn = () => {
    agree.required = now.dedupWindowSeconds > 0 && 'dedupWindowSeconds' in given();
    warning.hidden = !agree.required;
  };
  return confirm({
    title: `Settings of the queue ${name} in the spool ${spool.get()}`, text: 'Lease and retries hold from the next delivery on, the others at once.',
    field: h('div', { class: 'form', oninput: warn }, fields[0], warning, fields.slice(1)), verb: 'Save',
    act: async () => {
      const change = given();
      if (Object.keys(change).length) await changeQueue(name, uid, change);
    },
  });
}

/** Pauses the queue that is shown, or resumes it where that is paused. */
export function askToPauseOrResume({ name, uid, stats, settings: { paused, effectiveRetentionSeconds } }) {
  const verb = paused ? 'Resume' : 'Pause';
  return confirm({
    title: `${verb} the queue ${name} in the spool ${spool.get()}?`, verb,
    text: paused ? `Its receivers go on at once, with ${plural(stats.visible, 'visible message')}.`
      : `Its receivers wait as if it were empty, and can settle what they have. Sends are stored. Messages still expire after ${span(effectiveRetentionSeconds)}.`,
    act: () => changeQueue(name, uid, { paused: !paused }),
  });
}

/** Deletes the queue that is shown, and none that was made since by its name. */
export function askToDelete({ name, uid, stats }) {
  const drain = h('input', { type: 'checkbox', name: 'drain' });
  return confirm({
    title: `Delete the queue ${name} in the spool ${spool.get()}, with ${plural(stats.total, 'message')} in whatever state?`,
    text: 'They are gone for good, and so are the keys that it remembers.',
    field: h('label', { class: 'check' }, drain, 'Refuse sends, and delete it only when its last message is gone'),
    verb: 'Delete', danger: true,
    act: async () => {
      await deleteQueue(name, uid, drain.checked ? 'drain' : 'force');
      location.hash = linkTo('/queues');
    },
  });
}
