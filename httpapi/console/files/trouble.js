// @ts-check
// The troubles of spools, and the causes of a queue's waits. The server finds them and puts them into words.

import { linkTo, outage, troubles } from './api.js';
import { button, count, h, linkList, notice, span } from './ui.js';

/**
 * @typedef {{ cause: string, severity: string, label: string, title?: string, detail?: string, advice: string }} Explanation
 * @typedef {{ name: string, spool: string, count?: number, seconds?: number }} TroubledQueue
 * @typedef {Explanation & { queueCount?: number, queues: TroubledQueue[] }} Trouble
 * @typedef {{ id: string, state: string, handle?: string }} Message
 * @typedef {Explanation & { message?: Message }} Cause
 */

/** @type {Record<string, string>} */
const colours = { error: 'bad', warning: 'warn', notice: 'info', normal: 'soft' }; // the most severe first

/** @param {Explanation} explanation */
export const colourOf = ({ severity }) => colours[severity] ?? 'warn';

/** Without a quorum, no consumer can receive, so none is to blame. @param {Explanation} explanation */
export const applies = ({ cause }) => !outage() || !['no_consumer', 'busy_consumers'].includes(cause);

/**
 * Reads the troubles of a spool, or only those of the named queues.
 * @param {string} spool
 * @param {AbortSignal} signal
 * @param {string[]} [names]
 * @returns {Promise<Trouble[]>}
 */
export async function readTroubles(spool, signal, names) {
  /** @type {{ items: (Explanation & { queues?: TroubledQueue[] })[] }} */
  const { items } = await troubles(spool, { queue: names }, signal);
  return items.filter(applies).map(item => ({ ...item, queues: (item.queues ?? []).map(queue => ({ ...queue, spool })) }));
}

/** The names of the queues in trouble, the most severe first. @param {Trouble[]} all */
export const troubledNames = all => [...new Set(all.flatMap(({ queues }) => queues.map(({ name }) => name)))];

/** Queues with the same kind of trouble share a line. @param {Explanation} explanation */
export const kindOf = ({ cause, severity }) => `${cause}.${severity}`;

const namesPerRequest = 50; // A response names up to 100 queues for each trouble, and a proxy limits the length of a URL.

/**
 * Returns those of the named queues that have one kind of trouble, however many they are.
 * @param {string} spool
 * @param {string} kind
 * @param {string[]} names
 * @param {AbortSignal} signal
 */
export async function namesWithTrouble(spool, kind, names, signal) {
  const found = new Set();
  for (let from = 0; from < names.length; from += namesPerRequest) {
    const some = await readTroubles(spool, signal, names.slice(from, from + namesPerRequest));
    for (const name of troubledNames(some.filter(trouble => kindOf(trouble) === kind))) found.add(name);
  }
  return names.filter(name => found.has(name));
}

/** These causes count what they name. Any other count needs its sentence on the queue's page. */
const counted = new Set(['failed', 'dead_letters']);

const queuesShown = 15;

/**
 * @param {Trouble} trouble
 * @param {boolean} nameSpool
 */
function linkToAll(trouble, nameSpool) {
  const [{ spool }] = trouble.queues;
  return h('a', { href: linkTo(`/queues?trouble=${kindOf(trouble)}`, spool) }, 'Show all', nameSpool && ` of spool ${spool}`);
}

/**
 * A line that links to the queues with one trouble, which may be in several spools.
 * @param {Trouble[]} same
 * @param {boolean} nameSpools
 */
function troubleLine(same, nameSpools) {
  const [{ cause, label, advice }] = same;
  /** @param {TroubledQueue} queue */
  const link = ({ name, spool, count: n = 0, seconds = 0 }) => [
    h('a', { href: linkTo(`/queues/${encodeURIComponent(name)}`, spool) },
      counted.has(cause) && `${count(n)} in `, name, nameSpools && ` of spool ${spool}`),
    seconds >= 60 ? h('small', {}, ` for ${span(seconds - seconds % 60)}`) : '', // Whole minutes keep the line still.
  ];
  const total = same.reduce((sum, { queueCount = 0 }) => sum + queueCount, 0);
  const links = linkList(same.flatMap(({ queues }) => queues), link, queuesShown, total);
  if (total > queuesShown) links.append(...same.map(trouble => h('li', {}, linkToAll(trouble, nameSpools))));
  return h('li', {},
    h('strong', { class: `state ${colourOf(same[0])}` }, label[0].toUpperCase() + label.slice(1)), ' ',
    links, ' ',
    h('span', { class: 'soft advice' }, advice));
}

/**
 * The notices about whole spools, and one list of all troubles of their queues.
 * @param {Trouble[]} all
 * @param {boolean} nameSpools
 * @returns {HTMLElement[]}
 */
export function troubleNotices(all, nameSpools) {
  const order = Object.keys(colours);
  const sorted = all.toSorted((a, b) => order.indexOf(a.severity) - order.indexOf(b.severity));
  const ofSpools = Map.groupBy(sorted.filter(({ queues }) => !queues.length), ({ title, detail }) => `${title} ${detail}`);
  const ofQueues = Map.groupBy(sorted.filter(({ queues }) => queues.length), kindOf);
  const notices = [...ofSpools.values()].map(([first]) => causeNotice(first));
  const lines = [...ofQueues.values()].map(same => troubleLine(same, nameSpools));
  return lines.length ? [...notices, h('ul', { class: 'panel troubles', 'aria-label': 'Queues in trouble' }, lines)] : notices;
}

/** The verb that frees a message in each state, and the label of its button. @type {Record<string, string[]>} */
const remedies = { pending: ['take-back', 'Take back…'], delayed: ['run-now', 'Run now…'] };

/**
 * Explains one cause. If the user may act, it offers to free the message that the cause names.
 * @param {Cause} cause
 * @param {((verb: string, message: Message) => unknown) | false} [act]
 * @returns {HTMLElement}
 */
export function causeNotice(cause, act) {
  const { title, detail, advice, severity, message } = cause;
  const [verb, label] = remedies[message?.state ?? ''] ?? [];
  const isUnusual = severity !== 'normal';
  const remedy = act && message && verb && isUnusual && button(label, () => act(verb, message), false);
  return notice(colourOf(cause), title, `${detail} ${advice} `, remedy);
}
