// @ts-check
// The part of a queue's page that says why its messages wait.

import { causeNotice, kindOf } from './trouble.js';
import { h, rows, set } from './ui.js';

/** @import { Cause, Message } from './trouble.js' */

/**
 * The sentences change with every refresh, because they have times. So each notice keeps its button, which a user
 * may be about to press.
 * @param {((verb: string, message: Message) => unknown) | false} act
 * @param {string} failedTab The address of the queue's failed messages.
 */
export function causeList(act, failedTab) {
  const element = h('div', { class: 'causes' });
  /** @param {Cause} first */
  const row = first => {
    let latest = first;
    const box = causeNotice(first, act && (verb => latest.message && act(verb, latest.message)));
    const title = /** @type {Element} */ (box.querySelector('strong'));
    const text = /** @type {Text} */ (title.nextSibling);
    if (['failed', 'group_failed'].includes(first.cause)) title.parentElement?.append(h('a', { href: failedTab }, 'Show failed messages'));
    return {
      element: box,
      /** @param {Cause} now */
      update(now) {
        latest = now;
        set(title, `${now.title} `);
        set(text, `${now.detail} ${now.advice} `);
      },
    };
  };
  let shownTroubles = '';
  /**
   * The normal causes of a busy queue come and go. The list does not shrink for them, so the page below stays in place.
   * @param {Cause[]} causes
   */
  const show = causes => {
    const troubles = causes.filter(({ severity }) => severity !== 'normal').map(kindOf).join();
    element.style.minHeight = troubles === shownTroubles ? `${element.getBoundingClientRect().height}px` : '';
    shownTroubles = troubles;
    rows(element, causes, kindOf, row);
  };
  return { element, show };
}
