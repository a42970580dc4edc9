// Bulk actions on messages that the console selects. A job can select only one range of IDs, so a selection takes several jobs.

import { jobs, openJob, queuePath, read, spool } from './api.js';
import { confirm, count, plural } from './ui.js';

/** The IDs of a selection's jobs begin with this. */
export const selectionPrefix = 'console-selection-';

const jobsAtOnce = 16; // half of the jobs that a queue remembers

/** Messages of one queue, as ranges of IDs that include no other message. */
class Selection {
  size = 0;
  done = 0; // the number of messages that its jobs have handled
  #queue;
  #ranges = []; // whose jobs have not ended
  #prefix = selectionPrefix + crypto.getRandomValues(new BigUint64Array(1))[0].toString(36);

  constructor(queue) { this.#queue = queue; }

  /** Adds a message. It is adjacent if no message lies between it and the one added last. */
  add(id, adjacent) {
    this.size++;
    if (adjacent) this.#ranges.at(-1).lastId = id;
    else this.#ranges.push({ id: `${this.#prefix}-${this.size}`, firstId: id, lastId: id });
  }

  /**
   * Runs a job for each range, and resolves to false if somebody stopped one. The cluster runs them in the order of opening, which
   * keeps the messages in order. A second attempt continues with the same job IDs, so it handles nothing twice.
   */
  async run(job, signal, progress = () => {}) {
    while (this.#ranges.length) {
      // Each job has its own rate limit, so several at once would exceed it.
      const batch = this.#ranges.slice(0, job.perSecond ? 1 : jobsAtOnce);
      for (const range of batch) {
        signal.throwIfAborted();
        const { id, firstId, lastId } = range;
        range.opened ||= await openJob(this.#queue, id, { ...job, firstId, lastId });
      }
      const ended = await this.#awaitJobs(batch, signal, progress);
      this.done += doneBy(ended);
      this.#ranges.splice(0, batch.length);
      if (ended.some(({ status }) => status !== 'done')) return false;
    }
    return true;
  }

  async #awaitJobs(batch, signal, progress) {
    for (let pause = 20; ; pause = Math.min(1.5 * pause, 1000)) {
      const own = (await jobs(this.#queue, signal)).items.filter(job => batch.some(({ id }) => id === job.id));
      progress(this.done + doneBy(own));
      if (own.every(({ status }) => status !== 'running')) return own;
      await new Promise(resolve => setTimeout(resolve, pause));
    }
  }
}

const doneBy = some => some.reduce((sum, { done }) => sum + done, 0);

/** Selects every message of a queue that has the state and tenant and passes a test. Its jobs must name that state and tenant too. */
export async function selectAll(queue, { state, tenant }, wanted, signal, progress) {
  const selection = new Selection(queue);
  // A range must not span a message that the listing omits but the job takes. A stale listing could omit one, and so could a
  // listing of a state that ends with time.
  const query = { tenant, state: state === 'failed' && state, limit: 1000 };
  let adjacent = false, searched = 0;
  do {
    const { items, next } = await read(`${queuePath(queue)}/messages`, { query, signal });
    for (const message of items) {
      const selected = (!state || message.state === state) && wanted(message);
      if (selected) selection.add(message.id, adjacent);
      adjacent = selected;
    }
    searched += items.length;
    progress(searched);
    query.after = next;
  } while (query.after);
  return selection;
}

export const whyNotMoved = 'A message stays here if it is in flight, if its target queue is unavailable, or if an earlier message of its ordered group stays here.';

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
      return selection.done < selection.size && `Redrove ${count(selection.done)} of ${plural(selection.size, 'message')}. ${whyNotMoved}`;
    },
  });
}
