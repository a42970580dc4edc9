// The redrive of messages that the user has ticked. A job can select only one range of IDs, so a selection takes several jobs.

import { jobs, openJob, randomId, spool } from './api.js';
import { confirm, count, plural } from './ui.js';

/** The IDs of a selection's jobs begin with this. */
export const selectionPrefix = 'console-selection-';

const jobsAtOnce = 16; // half of the jobs that a queue always remembers

/** Messages of one queue, as ranges of IDs that include no other message. */
class Selection {
  size = 0;
  done = 0; // the number of messages that its jobs have handled
  whySkipped = []; // what each of its jobs has said
  #queue;
  #ranges = []; // whose jobs have not ended
  #prefix = selectionPrefix + randomId();

  constructor(queue) { this.#queue = queue; }

  /** Adds a message. It is adjacent if no message lies between it and the one added last. */
  add(id, adjacent) {
    this.size++;
    if (adjacent) this.#ranges.at(-1).lastId = id;
    else this.#ranges.push({ id: `${this.#prefix}-${this.size}`, firstId: id, lastId: id });
  }

  /**
   * Runs a job for each range, until somebody stops one. The cluster runs them in the order of opening, which
   * keeps the messages in order. A second attempt continues with the same job IDs, so it handles nothing twice.
   */
  async run(job, signal) {
    while (this.#ranges.length) {
      const batch = this.#ranges.slice(0, jobsAtOnce);
      for (const range of batch) {
        signal.throwIfAborted();
        const { id, firstId, lastId } = range;
        range.opened ||= await openJob(this.#queue, id, { ...job, firstId, lastId });
      }
      const ended = await this.#awaitJobs(batch, signal);
      this.done += ended.reduce((sum, { done }) => sum + done, 0);
      this.whySkipped.push(...ended.flatMap(({ whySkipped }) => whySkipped ?? []));
      this.#ranges.splice(0, batch.length);
      if (ended.some(({ status }) => status !== 'done')) return;
    }
  }

  async #awaitJobs(batch, signal) {
    for (let pause = 20; ; pause = Math.min(1.5 * pause, 1000)) {
      const own = (await jobs(this.#queue, signal)).items.filter(job => batch.some(({ id }) => id === job.id));
      if (own.every(({ status }) => status !== 'running')) return own;
      await new Promise(resolve => setTimeout(resolve, pause));
    }
  }
}

/** Asks, then redrives messages, which must be in the queue's order. */
export function redriveAll(messages, queue) {
  const selection = new Selection(queue), one = messages.length === 1;
  const numberOf = ({ id }) => BigInt(id.split('-')[1]);
  for (const [i, message] of messages.entries()) selection.add(message.id, i > 0 && numberOf(message) === numberOf(messages[i - 1]) + 1n);
  return confirm({
    title: `Redrive ${one ? `message ${messages[0].id}` : plural(messages.length, 'message')} of queue ${queue} in spool ${spool.get()}?`,
    text: `${one ? 'It' : 'Each'} returns to the end of the queue where it failed, with a new ID and its retry count reset.`,
    verb: 'Redrive',
    act: async signal => {
      await selection.run({ action: 'move', toOrigin: true }, signal);
      const why = [...new Set(selection.whySkipped)].join(' ') || 'The others had left the queue, or a job was stopped.';
      return selection.done < selection.size && `Redrove ${count(selection.done)} of ${plural(selection.size, 'message')}. ${why}`;
    },
  });
}
