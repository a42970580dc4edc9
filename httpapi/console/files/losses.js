// @ts-check
// What a change deletes or forgets. The server decides that, and the user has to agree to it.

import { losses } from './api.js';
import { checkbox } from './forms.js';
import { confirm, h, set, waitFor } from './ui.js';

/** @param {string[]} phrases */
const sentenceOf = phrases => phrases.length ? `This ${phrases.join(', and ')}.` : '';

/**
 * A part of a form that asks before a change loses something. The agreement covers only the change for which it was given.
 * @param {string} path The path of what is changed.
 */
export function lossQuestion(path) {
  const agree = /** @type {HTMLInputElement} */ (h('input', { type: 'checkbox', name: 'forget' }));
  const text = h('b');
  const element = h('div', { class: 'notice warn loss', hidden: true }, checkbox(agree, text, ' I accept this loss.'));
  let asked = '';
  /**
   * Throws unless the change loses nothing, or the user has agreed.
   * @param {string} body
   */
  const check = async body => {
    /** @type {{ update: string[] }} */
    const { update } = await losses(path, body);
    const question = `${update.length} ${body}`; // The phrases have counts, which change while the user reads.
    agree.checked &&= question === asked;
    asked = question;
    element.hidden = update.length === 0;
    set(text, sentenceOf(update));
    if (element.hidden || agree.checked) return;
    agree.focus();
    throw new Error('Nothing was saved yet. Accept the loss, or change your input.');
  };
  return { element, check };
}

/**
 * Like confirm, for a deletion. It first asks the server what is lost, and names that before the given text.
 * @param {string} path
 * @param {{ title: string, text: string | ((signal: AbortSignal) => Promise<string>), field?: Element, act: () => unknown }} question
 */
export async function confirmDeletion(path, { title, text, field, act }) {
  /** @param {AbortSignal} signal */
  const describe = async signal => {
    const [lost, more] = await Promise.all([losses(path, undefined, signal), typeof text === 'string' ? text : text(signal)]);
    return `${sentenceOf(lost.delete)} ${more}`;
  };
  const described = await waitFor('Checking what would be lost…', describe);
  if (described) await confirm({ title, text: described, field, verb: 'Delete', danger: true, act });
}
