// @ts-check
// The dialog that creates or edits a schedule.

import { conflict, findSchedule, nextTicks, putSchedule, spool } from './api.js';
import { attributesField, attributesOf, duration, field, naming, optionalLabel, unformatted } from './forms.js';
import { confirm, h, moment, notice, until } from './ui.js';

/** @typedef {Record<string, any>} Definition The members of a schedule that a request can set. */

const timing = ['cron', 'timeZone', 'everySeconds', 'startAt', 'endAt'];
const members = [...timing, 'missed', 'queue', 'topic', 'payload', 'payloadBase64', 'attributes', 'group', 'tenant', 'delaySeconds', 'priority'];

/**
 * @param {Definition | undefined} from
 * @param {string[]} names
 * @returns {Definition}
 */
const pick = (from, names) => Object.fromEntries(names.map(name => [name, from?.[name] || undefined]));

/**
 * @param {string} label
 * @param {string} name
 * @param {string[]} values
 * @param {string} [hint]
 */
function choice(label, name, values, hint) {
  const element = field(label, { name }, hint, 'select');
  element.control.append(...values.map(value => h('option', {}, value)));
  return element;
}

/** @param {Definition | undefined} shown */
const fieldsFor = shown => [
  field('Cron expression', { name: 'cron', placeholder: '30 2 * * *', ...unformatted }, 'Five fields, or a name such as @daily.'),
  field('Time zone', { name: 'timeZone', placeholder: 'UTC', ...unformatted }, 'Of the cron expression, such as Europe/Berlin.'),
  field('Or every', { name: 'every', pattern: duration.pattern, ...unformatted }, 'An interval, such as 10m, instead of a cron expression.'),
  field('Start', { name: 'startAt', placeholder: 'none', ...unformatted }, 'Such as 2027-03-01T09:00:00+01:00. An interval counts from it.'),
  field('End', { name: 'endAt', placeholder: 'none', ...unformatted }, 'Every tick is before this time.'),
  choice('Missed ticks', 'missed', ['latest', 'all', 'skip'], 'Which ticks are sent after an outage.'),
  field('Queue', { name: 'queue', ...naming, required: false }),
  field('Or topic', { name: 'topic', ...naming, required: false, maxlength: 256 }),
  field('Payload', { name: 'payload', rows: 3, spellcheck: 'false' }, shown?.payloadBase64 && 'The binary payload stays unless you type another.', 'textarea'),
  attributesField('One name=value per line.'),
  field('Group', { name: 'group', ...optionalLabel }),
  field('Tenant', { name: 'tenant', ...optionalLabel }),
  field('Delay', { name: 'delay', pattern: duration.pattern, placeholder: 'none', ...unformatted }),
  field('Priority', { name: 'priority', type: 'number', min: 0, max: 9, placeholder: '0' }),
];

/**
 * Returns the text of each field.
 * @param {Definition} d
 * @returns {Definition}
 */
const textsOf = d => ({
  missed: 'latest', ...d,
  every: d.everySeconds && duration.write(d.everySeconds),
  delay: d.delaySeconds && duration.write(d.delaySeconds),
  attributes: Object.entries(d.attributes ?? {}).map(pair => pair.join('=')).join('\n'),
});

/**
 * A field cannot hold every payload or attribute, so those come from the stored schedule unless their text was edited.
 * @param {Record<string, string>} typed
 * @param {Record<string, string>} initial
 * @param {Definition | undefined} shown
 */
function definitionOf(typed, initial, shown) {
  const attributes = typed.attributes.trim() && attributesOf(typed.attributes);
  return pick({
    ...typed,
    cron: typed.cron.trim(),
    timeZone: typed.cron.trim() && typed.timeZone.trim(),
    everySeconds: duration.read(typed.every),
    startAt: typed.startAt.trim(),
    endAt: typed.endAt.trim(),
    delaySeconds: duration.read(typed.delay),
    priority: Number(typed.priority),
    attributes: typed.attributes === initial.attributes ? shown?.attributes : attributes,
    ...typed.payload === initial.payload && pick(shown, ['payload', 'payloadBase64']),
  }, members);
}

/**
 * @param {HTMLElement} element
 * @param {Definition} definition
 */
async function showTicks(element, definition) {
  const place = h('div'); // A later edit removes it, so that a late response is not shown beside other input.
  element.replaceChildren(place);
  if (!definition.cron && !definition.everySeconds) return place.append(notice('info', 'Next ticks:', 'Enter a cron expression or an interval to see them.'));
  try {
    /** @type {string[]} */
    const ticks = await nextTicks({ ...pick(definition, timing), queue: 'any' });
    place.append(notice('info', 'Next ticks:', ticks.map(tick => `${moment(tick)} (${until(tick)})`).join(', ') || 'none'));
  } catch (error) {
    place.append(notice('bad', null, /** @type {Error} */ (error).message));
  }
}

/**
 * Asks for a new schedule, or for changes to the one that is shown.
 * @param {Definition} [shown]
 */
export function askForSchedule(shown) {
  const name = !shown && field('Name', { name: 'name', ...naming, maxlength: 80 });
  const fields = fieldsFor(shown), texts = textsOf(shown ?? {});
  for (const { control } of fields) control.value = texts[control.name] ?? '';
  const typed = () => Object.fromEntries(fields.map(({ control }) => [control.name, control.value]));
  const initial = typed();
  const definition = () => definitionOf(typed(), initial, shown);
  const ticks = h('div', { class: 'ticks', role: 'status' });
  const preview = () => showTicks(ticks, definition());
  for (const element of fields.slice(0, timing.length)) element.addEventListener('input', preview);
  preview();
  /** @param {AbortSignal} signal */
  const save = async signal => {
    const scheduleName = shown?.name ?? name.control.value;
    const stored = await findSchedule(scheduleName, signal); // The request replaces every field.
    if (JSON.stringify(pick(stored, members)) !== JSON.stringify(pick(shown, members))) throw conflict('schedule', scheduleName, shown);
    await putSchedule(scheduleName, definition());
  };
  return confirm({
    title: `${shown ? `Edit schedule ${shown.name}` : 'New schedule'} in spool ${spool.get()}`,
    text: shown ? 'The ticks that are already due are still sent. A file or an application that declares this schedule will overwrite your changes.' : 'It sends nothing for the past.',
    field: h('div', { class: 'form columns' }, name, fields.slice(0, timing.length), ticks, fields.slice(timing.length)),
    verb: shown ? 'Save' : 'Create', danger: false, act: save,
  });
}
