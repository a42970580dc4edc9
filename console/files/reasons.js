// Failure reasons: grouping them by their constant part, and finding the messages that have one.

import { messages } from './api.js';
import { reasonOf, splitPlace } from './message.js';
import { count, filterForm, h, plural, say, set, stateNames } from './ui.js';

const gap = '…'; // stands for the part of a reason that varies
const sampleSize = 1000, reasonsShown = 5;
const minVariants = 4; // A word that takes this many values in otherwise equal reasons is a variable.

// Quoted text, and words with a digit or an @, usually name one message's data. A status code names the cause.
const variable = /(\b(?:http(?:\/[\d.]+)?|status|code|error)[ :=]+\d{1,3}\b|⟨U\+\w+⟩)|"[^"]*"|(?<!\w)'[^']*'|[\p{L}\d][\p{L}\d_.@+/-]*/giu;

const wordsOf = reason => reason.replace(variable, (word, kept) => kept ?? (/^["']|[\d@]/.test(word) ? gap : word)).trim().split(/\s+/);

const cutFromBytes = 253; // A reason is cut at 256 bytes, between two characters.
const unfinishedWord = /[\p{L}\d_.@+/-]{1,40}$/u, unfinishedQuote = /("|(?<!\w)').*/;

/**
 * Returns a function from a reason to its constant part. Long reasons with one cause are cut at different points, because
 * their variables differ in length. They all get the shortest of their beginnings.
 */
function shapeAmong(reasons) {
  const parts = new Map([...new Set(reasons)].map(reason => {
    const [text, place] = splitPlace(reason), isCut = new TextEncoder().encode(reason).length >= cutFromBytes;
    const shape = isCut ? wordsOf(text.replace(unfinishedWord, '')).join(' ').replace(unfinishedQuote, gap) : wordsOf(text).join(' ');
    return [reason, { shape, place, isCut }];
  }));
  const stems = [...parts.values()].filter(({ isCut }) => isCut).sort((a, b) => a.shape.length - b.shape.length);
  return reason => {
    const { shape, place } = parts.get(reason);
    const stem = stems.find(cut => cut.place === place && shape.startsWith(cut.shape))?.shape;
    if (stem === undefined) return shape + place;
    return (stem.endsWith(gap) ? stem : stem + gap) + place;
  };
}

/** Groups reasons by their constant part. It returns [pattern, count] pairs, the most common first. */
export function groupReasons(reasons) {
  const shapes = [...Map.groupBy(reasons, shapeAmong(reasons))];
  const withOneGap = shape => {
    const [text, place] = splitPlace(shape), words = text.split(' ');
    return words.length < 3 ? [] : words.map((_, i) => words.with(i, gap).join(' ') + place);
  };
  const variants = Map.groupBy(shapes.flatMap(([shape]) => withOneGap(shape)), pattern => pattern);
  const patternOf = ([shape]) => withOneGap(shape).find(pattern => variants.get(pattern).length >= minVariants) ?? shape;
  return [...Map.groupBy(shapes, patternOf)].map(([pattern, some]) => {
    const texts = some.flatMap(([, texts]) => texts);
    return [new Set(texts).size === 1 ? texts[0].replace(/\s+/g, ' ') : pattern, texts.length];
  }).sort(([, a], [, b]) => b - a);
}

/** Returns a test for the messages whose reason contains the parts of a pattern, in order and in any case. */
export function hasReason(pattern) {
  const plain = text => text.toLowerCase().replace(/\s+/g, ' ');
  const parts = plain(pattern).trim().split(gap);
  return message => {
    const reason = plain(reasonOf(message));
    let at = 0;
    return reason !== '' && parts.every(part => {
      const found = reason.indexOf(part, at);
      at = found + part.length;
      return found >= 0;
    });
  };
}

const maxSearched = 5 * sampleSize;

/** Lists one page of the messages that pass a test. The server has no filter, so this reads at most maxSearched messages. */
export async function searchMessages(queue, query, wanted, signal) {
  const found = { items: [], next: query.after, searched: 0 };
  do {
    const { items, next, heldTo } = await messages(queue, { ...query, after: found.next, limit: sampleSize }, signal);
    found.items.push(...items.filter(wanted));
    Object.assign(found, { next, heldTo, searched: found.searched + items.length });
  } while (found.next && found.items.length < query.limit && found.searched < maxSearched);
  if (found.items.length > query.limit) {
    found.items.length = query.limit;
    found.next = found.items.at(-1).id;
  }
  return found;
}

/**
 * The most common failure reasons among the first messages in a state, and the filter by reason. Without a state, it prefers the
 * failed messages. addressOf returns the link to a filtered list.
 */
export function reasonSummary(queue, { state, tenant, reason: filter }, addressOf, signal) {
  const scope = h('span', { class: 'soft' }), list = h('ol');
  const element = h('section', { class: 'panel reasons', hidden: !filter },
    h('div', { class: 'row' }, h('h2', {}, 'Top failure reasons ', scope), filterForm('reason', filter, reason => addressOf({ reason }), { maxlength: 1000 })), list);
  let seen, seenAt;
  const refresh = async counts => {
    const sampled = state || (counts.failed ? 'failed' : '');
    const size = counts[sampled || 'total'];
    if (size === seen && performance.now() - seenAt < 10_000) return;
    [seen, seenAt] = [size, performance.now()];
    const { items, next } = await messages(queue, { state: sampled, tenant, limit: sampleSize }, signal).catch(() => ({})); // The page reports errors.
    if (!items) return;
    const ranked = groupReasons(items.map(reasonOf).filter(Boolean));
    element.hidden = !ranked.length && !filter;
    set(scope, `in ${next ? 'the first ' : ''}${plural(items.length, `${sampled && `${stateNames[sampled].toLowerCase()} `}message`)}${tenant && ` of tenant ${tenant}`}`);
    say(list, ...ranked.slice(0, reasonsShown).map(([reason, n]) =>
      h('li', {}, h('b', {}, count(n)), ' ', h('span', {}, h('a', { href: addressOf({ state: sampled, reason }), 'aria-current': reason === filter && 'true' }, reason)))));
  };
  return { element, refresh };
}
