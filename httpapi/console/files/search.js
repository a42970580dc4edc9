// @ts-check
// Finding the messages of a queue by a text in their payloads.

import { findMessage, searchPayloads } from './api.js';
import { count, moment, plural } from './ui.js';

/** @typedef {{ items: { id: string }[], found: number, next?: string, searched: number, unreadable: number, at: string }} Matches */

const maxRequests = 10; // Each reads up to 20,000 payloads.

/**
 * Lists one page of matches, or fewer if that takes too many requests.
 * @param {string} queue
 * @param {string} text
 * @param {{ after: string, limit: number }} query
 * @param {AbortSignal} signal
 * @returns {Promise<Matches>}
 */
export async function findText(queue, text, query, signal) {
  /** @type {Matches} */
  const found = { items: [], found: 0, next: query.after, searched: 0, unreadable: 0, at: new Date().toISOString() };
  for (let requests = 0; requests < maxRequests; requests++) {
    const step = await searchPayloads(queue, text, { ...query, after: found.next, limit: query.limit - found.items.length }, signal);
    found.items.push(...step.items);
    found.next = step.next;
    found.searched += step.searched;
    found.unreadable += step.unreadable ?? 0;
    if (!found.next || found.items.length === query.limit) break;
  }
  return { ...found, found: found.items.length };
}

/**
 * Brings the matches up to date without searching again, and drops those that have left the queue.
 * @param {Matches} matches
 * @param {AbortSignal} signal
 * @returns {Promise<Matches>}
 */
export async function followMatches(matches, signal) {
  const items = await Promise.all(matches.items.map(item => findMessage(item.id, signal).catch(() => item))); // The page reports errors.
  return { ...matches, items: items.filter(Boolean) };
}

/**
 * Says how far a search got.
 * @param {Matches} matches
 * @param {string} after The message after which it began, if it continues an earlier search.
 */
export function describeSearch({ items, found, next, searched, unreadable, at }, after) {
  const from = after ? ` after ${after}` : '';
  const to = next ? `up to message ${next}` : 'up to the end of the queue';
  const leftOut = unreadable ? ` The node could not read ${plural(unreadable, 'more payload')}, so search again later.` : '';
  const gone = items.length < found ? ` Since then, ${count(found - items.length)} left the queue.` : '';
  return `At ${moment(at)}, the search found ${count(found)} of ${plural(searched, 'message')}${from}, ${to}.${gone}${leftOut}`;
}
