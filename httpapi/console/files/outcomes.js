import { count, h, moment, notice, set, table, tableRow } from './ui.js';

/**
 * @typedef {object} Outcomes What a node did with a channel's deliveries since it started.
 * @property {Record<string, number>} counts
 * @property {number} rejectedInARow
 * @property {{at: string, kind: string, cause: string}[]} rejections
 */

/**
 * Describes a run of rejections.
 * @param {number} n
 * @returns {string}
 */
export const rejectedLately = n => `This node rejected the latest ${n === 1 ? 'delivery' : `${count(n)} deliveries`}.`;

/**
 * @param {string} caption
 * @param {string[][]} columns
 * @param {string[][]} lines
 * @returns {HTMLElement[]}
 */
function section(caption, columns, lines) {
  if (!lines.length) return [];
  const { element, body } = table(caption, columns);
  for (const line of lines) {
    const row = tableRow(columns);
    for (const [i, text] of line.entries()) set(row.cells[i], text);
    body.append(row.element);
  }
  return [h('h3', {}, caption), element];
}

/**
 * Shows the outcomes of a channel, which are undefined until its first delivery.
 * @param {Outcomes | undefined} outcomes
 * @returns {HTMLElement[]}
 */
export function outcomeSections(outcomes) {
  if (!outcomes) return [];
  const { counts, rejectedInARow, rejections } = outcomes;
  return [
    ...(rejectedInARow ? [notice('bad', rejectedLately(rejectedInARow), 'Fix the cause below, and then have the sender deliver again.')] : []),
    ...section('Latest rejections', [['Time'], ['Kind'], ['Cause', 'wide']], rejections.map(({ at, kind, cause }) => [moment(at), kind, cause])),
    ...section('Outcomes since this node started', [['Kind'], ['Deliveries']], Object.entries(counts).map(([kind, n]) => [kind, count(n)])),
  ];
}
