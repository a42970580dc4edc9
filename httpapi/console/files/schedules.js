// The list of a spool's schedules.

import { changeSchedule, deleteSchedule, linkTo, mayInSpools, pageOf, pageOfTopic, schedules, serverNow, spool } from './api.js';
import { Sending } from './calls.js';
import { duration } from './forms.js';
import { pagedListing } from './listing.js';
import { attributeList, payloadViewer } from './payload.js';
import { askForSchedule } from './scheduleform.js';
import { asciiJSON, pathOf } from './send.js';
import { ago, button, confirm, dialog, facts, filterForm, h, heading, moment, plural, say, secondsSince, set, tableRow, until } from './ui.js';

const columns = [['Schedule', 'name'], ['State', 'wide'], ['Ticks'], ['Sends to', 'two target'], ['Last tick'], ['Next tick', 'two labelled'], ['', 'wide actions']];
const states = { active: ['Active', 'good'], paused: ['Paused', 'warn'], blocked: ['Blocked', 'bad'], ended: ['Ended', ''] };

const mayManage = () => mayInSpools('admin') || mayInSpools('schedule');
const mayDeclare = () => mayManage() && mayInSpools('send');

function askToPauseOrResume({ name, state }) {
  const verb = state === 'paused' ? 'Resume' : 'Pause';
  return confirm({
    title: `${verb} schedule ${name} in spool ${spool.get()}?`, text: 'Ticks during a pause are never sent. Those that were due before it are sent after it.', verb,
    act: () => changeSchedule(name, verb.toLowerCase()),
  });
}

const askToDelete = name => confirm({
  title: `Delete schedule ${name} in spool ${spool.get()}?`, text: 'A file or an application that declares it will create it again. A pause lasts until you resume it.',
  verb: 'Delete', danger: true, act: () => deleteSchedule(name),
});

const bytesOf = ({ payload = '', payloadBase64 }) => payloadBase64 ? Uint8Array.from(atob(payloadBase64), unit => unit.charCodeAt(0)) : new TextEncoder().encode(payload);

function showMessage(schedule) {
  const { name, tenant, group, delaySeconds, priority, attributes = {} } = schedule, bytes = bytesOf(schedule);
  const close = button('Close', () => box.close());
  const box = dialog(`Message of schedule ${name} in spool ${spool.get()}`,
    ...bytes.length ? payloadViewer(bytes) : [],
    h('dl', {}, facts([['Tenant', tenant], ['Group', group], ['Delay', delaySeconds && duration.write(delaySeconds)], ['Priority', priority], ['Attributes', attributeList(attributes)], ['Size', plural(bytes.length, 'byte')]])),
    h('div', { class: 'row buttons' }, close));
  close.focus();
}

const maxAttributesHeader = 2048;

/** The tick has milliseconds, so that a handler cannot take the message for a repeat of a planned tick. */
function sendingOf(schedule) {
  const { name, tenant, group, delaySeconds, priority, payload, payloadBase64 } = schedule;
  const attributes = { 'spoolraft.schedule': name, 'spoolraft.tick': new Date(serverNow()).toISOString(), ...schedule.attributes };
  if (asciiJSON(attributes).length > maxAttributesHeader) { // Only a batch has room for them, but its response does not count the copies.
    const item = { ...payloadBase64 ? { payloadBase64 } : { payload: payload ?? '' }, attributes, tenant, group, delaySeconds, priority };
    return new Sending(`${pathOf(schedule)}-batch`, { headers: { 'Content-Type': 'application/json' }, body: JSON.stringify({ items: [item] }) });
  }
  const headers = {
    'Content-Type': 'application/octet-stream',
    'Spooler-Attributes': asciiJSON(attributes),
    ...tenant && { 'Spooler-Tenant': tenant },
    ...group && { 'Spooler-Group': group },
    ...delaySeconds && { 'Spooler-Delay-Seconds': delaySeconds },
    ...priority && { 'Spooler-Priority': priority },
  };
  return new Sending(pathOf(schedule), { headers, body: bytesOf(schedule) });
}

function askToSend(schedule) {
  const { name, queue, topic } = schedule, sending = sendingOf(schedule);
  return confirm({
    title: `Send the message of schedule ${name} in spool ${spool.get()} now?`, verb: 'Send',
    text: `It goes to ${queue ? `queue ${queue}` : `topic ${topic}`} in addition to the planned ticks.`,
    act: async signal => {
      const answer = await sending.run(signal).catch(error => {
        if (!sending.uncertain) throw error;
        throw new Error(`The message may have been stored. ${sending.repeatable ? 'Press Send again. It will be stored only once.' : 'Check its target before you send it again.'}`);
      });
      const id = answer.headers.get('Spooler-Message-Id') ?? (await answer.json()).items[0].id;
      return answer.headers.get('Spooler-Copies') === '0' ? 'It was published, but reached no queue.' : `It is stored as ${id}.`;
    },
  });
}

const setWithDetail = (cell, text, detail, kind) => say(cell, h('div', {}, h('span', { class: kind }, text), ' ', h('small', {}, detail)));

function scheduleRow({ name }, refresh) {
  const { element, cells: [first, state, ticks, target, last, next, actions] } = tableRow(columns);
  let latest;
  const pause = button('', () => askToPauseOrResume(latest).then(refresh));
  set(first, name);
  if (mayManage() || mayInSpools('peek')) actions.append(button('Payload', () => showMessage(latest)));
  if (mayDeclare()) actions.append(button('Send now…', () => askToSend(latest)), button('Edit…', () => askForSchedule(latest).then(refresh)));
  if (mayManage()) actions.append(pause, button('Delete…', () => askToDelete(name).then(refresh), true));
  return {
    element,
    update(now) {
      latest = now;
      const { cron, timeZone = 'UTC', everySeconds, queue, topic, lastTick, nextTicks: [nextTick] } = now;
      const [label, colour] = states[now.ended ? 'ended' : now.state];
      setWithDetail(state, label, now.reason, `state ${colour}`);
      setWithDetail(ticks, cron ? h('code', {}, cron) : `Every ${duration.write(everySeconds)}`, cron && timeZone);
      setWithDetail(target, h('a', { href: queue ? pageOf(queue) : pageOfTopic(topic) }, queue ?? topic), queue ? 'queue' : 'topic');
      setWithDetail(last, moment(lastTick) || 'never', lastTick && ago(secondsSince(lastTick)));
      setWithDetail(next, moment(nextTick) || 'none', until(nextTick));
      set(pause, now.state === 'paused' ? 'Resume…' : 'Pause…');
    },
  };
}

const filterNames = ['prefix', 'tenant'];

/** Returns the filters that have a value in a query. */
const filterOf = query => Object.fromEntries([...query].filter(([name, value]) => filterNames.includes(name) && value));

function filters(filter) {
  const addressWith = name => value => linkTo(`/schedules?${new URLSearchParams(filterOf(Object.entries({ ...filter, [name]: value })))}`);
  return h('div', { class: 'row' }, filterNames.map(name => filterForm(name, filter[name] ?? '', addressWith(name))));
}

export const schedulesPage = context => [
  heading('Schedules', mayDeclare() && button('New schedule…', () => askForSchedule())),
  h('p', { class: 'soft' }, `A schedule sends a message at each tick. The last and next ticks are in your time zone, ${new Intl.DateTimeFormat().resolvedOptions().timeZone}.`,
    !mayDeclare() && ' Creating or editing one needs an API key with the send scope, and schedule or admin.'),
  filters(filterOf(context.query)),
  ...pagedListing(context, { path: '/schedules', filter: filterOf(context.query), caption: 'Schedules', columns, list: schedules, makeRow: scheduleRow, empty: 'There are no schedules.' }),
];
