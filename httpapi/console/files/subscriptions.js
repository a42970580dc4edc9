// The dialogs that subscribe a queue to a topic and try a filter. A filter is always text here, because JSON.parse rounds large numbers.

import { matchTopic, Problem, queueNames, spool, subscribe, topic, unsubscribe } from './api.js';
import { attributesField, attributesOf, field, flag, members, nameField, optionalLabel, optionalName } from './forms.js';
import { reveal } from './payload.js';
import { button, confirm, dialog, h, notice, plural } from './ui.js';

const typedIn = label => label.control.value;

/** The fields of a filter. bodyWith returns a JSON object that has the filter as it was typed, and some other members. */
function filterFields(hint, { filterText = '', filterOn = 'attributes' } = {}) {
  const filter = field('Filter', { name: 'filter', rows: 3, placeholder: '{"type": ["paid"], "$tenant": ["acme"]}', spellcheck: 'false' }, hint, 'textarea');
  const scope = field('Filter on', { name: 'filterOn' }, null, 'select');
  filter.control.value = filterText;
  scope.control.append(...['attributes', 'payload'].map(value => h('option', { selected: value === filterOn }, value)));
  const bodyWith = others => {
    const text = typedIn(filter).trim(), rest = JSON.stringify({ ...others, filterOn: typedIn(scope) });
    if (!text) return rest;
    try {
      JSON.parse(text);
    } catch (error) {
      throw new Error(`The filter is not valid JSON: ${error.message}`);
    }
    return `{"filter":${text},${rest.slice(1)}`;
  };
  return { fields: [filter, scope], bodyWith };
}

const outcomes = { copied: ['Gets a copy', 'good'], filtered: ['Filtered out', 'soft'], dead_lettered: ['Dead-lettered', 'warn'], skipped: ['Missed', 'bad'] };

const verdictOn = ({ matches, reason, warnings = [] }) => [
  notice(matches ? 'good' : 'info', null, reveal(reason)),
  ...warnings.map(text => notice('warn', null, reveal(text))),
];

const routesOf = ({ copies, subscriptions }) => [
  h('p', {}, h('b', {}, `With the current subscriptions, a publish would store ${plural(copies, 'copy', 'copies')}.`)),
  h('dl', {}, subscriptions.map(({ queue, outcome, reason }) => {
    const [label, colour] = outcomes[outcome];
    return h('div', {}, h('dt', {}, queue), h('dd', {}, h('span', { class: `state ${colour}` }, `${label}.`), ' ', reveal(reason)));
  })),
];

/** Shows fields beside a sample message, on which the server tries the filter. describe turns its response into elements. */
function withTrial(topicName, fields, bodyWith, describe) {
  const attributes = attributesField('One name=value per line.');
  const tenant = field('Tenant', { name: 'tenant', ...optionalLabel, onkeydown: ({ key }) => key === 'Enter' && run() });
  const payload = field('Payload', { name: 'payload', rows: 2, spellcheck: 'false' }, null, 'textarea');
  // The sample belongs to no form, so that it neither saves a subscription nor prevents that.
  for (const { control } of [attributes, tenant, payload]) control.setAttribute('form', 'none');
  const result = h('div', { class: 'outcome', role: 'status' });
  const run = async () => {
    if (!attributes.control.reportValidity() || !tenant.control.reportValidity()) return;
    const place = h('div'); // An edit removes it, so that a late response is not shown beside other input.
    result.replaceChildren(place);
    try {
      const sample = { payload: typedIn(payload), attributes: attributesOf(typedIn(attributes)), tenant: typedIn(tenant) || undefined };
      place.append(...describe(await matchTopic(topicName, bodyWith(sample))));
    } catch (error) {
      place.append(notice('bad', null, error.message));
    }
    place.scrollIntoView({ block: 'nearest' });
  };
  return h('div', { class: 'trial', oninput: () => result.replaceChildren() }, h('div', { class: 'form' }, fields),
    h('div', { class: 'form panel', role: 'group', 'aria-label': 'Sample message' }, h('b', {}, 'Sample message'), attributes, payload, h('div', { class: 'row' }, tenant, button('Try it', run))), result);
}

/** Shows which subscriptions a message would reach, and whether it matches a filter that is not stored. */
export function showTrial(topicName) {
  const { fields, bodyWith } = filterFields('Leave it empty to try only the current subscriptions.');
  const box = dialog(`Try a filter on topic ${topicName}`, h('p', {}, 'Nothing is published or changed.'),
    withTrial(topicName, fields, bodyWith, answer => [...answer.filter ? verdictOn(answer.filter) : [], ...routesOf(answer)]),
    h('div', { class: 'row buttons' }, button('Close', () => box.close())));
}

const options = [
  ['deadLetterQueue', 'Dead-letter queue', optionalName, 'It takes the copies while the queue is missing or draining.'],
  ['unordered', 'Unordered.', flag, 'Copies have no group.'],
  ['snsEnvelope', 'SNS envelope.', flag, 'SQS consumers get SNS notifications.'],
];

const settingsOf = subscription => subscription && JSON.stringify(['filterText', 'filterOn', ...options.map(([name]) => name)].map(name => subscription[name]));

/** Asks for a new subscription, or for changes to the one that is shown. */
export function askToSubscribe(topicName, shown) {
  const name = !shown && nameField('Queue', 'queue', queueNames);
  const filter = filterFields('Without a filter, the queue gets every message.', shown);
  const { fields, given } = members(options, shown);
  return confirm({
    title: `${shown ? `Subscription of ${shown.queue}` : 'Subscribe a queue'} to topic ${topicName} in spool ${spool.get()}`,
    text: 'It applies to the messages that are published from now on.', verb: shown ? 'Save' : 'Subscribe',
    field: withTrial(topicName, [name, ...filter.fields, ...fields], filter.bodyWith,
      answer => answer.filter ? verdictOn(answer.filter) : [notice('good', null, 'There is no filter, so every message matches.')]),
    act: async signal => {
      const queue = shown?.queue ?? typedIn(name), values = { ...shown, ...given() };
      const body = filter.bodyWith(Object.fromEntries(options.map(([name]) => [name, values[name] || undefined])));
      // The request replaces every field, so it could remove a filter that the user has never seen.
      const stored = (await topic(topicName, signal)).subscriptions.find(one => one.queue === queue);
      if (settingsOf(stored) !== settingsOf(shown)) {
        throw new Problem(409, { message: `${shown ? 'The subscription has changed since you opened it' : `The queue ${queue} already subscribes`}, so nothing was saved. Close this dialog to see it.` });
      }
      await subscribe(topicName, queue, body); // The topic's page shows any warnings.
    },
  });
}

export const askToUnsubscribe = (topicName, queue) => confirm({
  title: `Unsubscribe queue ${queue} from topic ${topicName} in spool ${spool.get()}?`,
  text: 'The queue keeps its messages, but gets no further copies.', verb: 'Unsubscribe', danger: true,
  act: () => unsubscribe(topicName, queue),
});
