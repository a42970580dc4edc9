// The redrive of selected messages.

import { job, openJob, spool } from './api.js';
import { confirm, plural } from './ui.js';

/** The IDs of the jobs that redrive a selection begin with this. */
export const selectionPrefix = 'console-selection-';

/** Splits messages into ranges of consecutive IDs, so that no range includes another message. */
function rangesOf(messages) {
  const numberOf = id => BigInt(id.split('-')[1]);
  const ranges = [];
  for (const { id } of messages) {
    const last = ranges.at(-1);
    if (last && numberOf(id) === numberOf(last.lastId) + 1n) last.lastId = id;
    else ranges.push({ firstId: id, lastId: id });
  }
  return ranges;
}

/** Asks, then runs one job for each range. A second attempt uses the same job IDs, so it moves nothing twice. */
export function redriveAll(messages, queue) {
  const prefix = selectionPrefix + crypto.getRandomValues(new BigUint64Array(1))[0].toString(36);
  const ranges = rangesOf(messages), one = messages.length === 1;
  let finished = 0, moved = 0;
  return confirm({
    title: `Redrive ${one ? `message ${messages[0].id}` : plural(messages.length, 'message')} of queue ${queue} in spool ${spool.get()}?`,
    text: `${one ? 'It' : 'Each'} returns to the end of the queue where it failed, with a new ID and its retry count reset.`,
    verb: 'Redrive',
    act: async signal => {
      for (; finished < ranges.length && !signal.aborted; finished++) {
        const id = `${prefix}-${finished}`;
        let now = await (await openJob(queue, id, { action: 'move', toOrigin: true, ...ranges[finished] })).json();
        for (let pause = 20; now.status === 'running'; pause = Math.min(2 * pause, 1000)) {
          await new Promise(resolve => setTimeout(resolve, pause));
          now = await job(queue, id, signal);
        }
        moved += now.done;
      }
      return moved < messages.length && `Redrove ${moved} of ${plural(messages.length, 'message')}. A message stays here if it is in flight, ` +
        'if its original queue is unavailable, or if an earlier message of its ordered group stays here.';
    },
  });
}
