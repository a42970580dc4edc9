import { linkTo, may, spool, stats } from './api.js';
import { failure, h, plural, poll, rows, say, set, setNumber, table, tableRow, time } from './ui.js';
import { aboutContents, aboutNodes, stateOf, verdict } from './advice.js';
import { recalling, trafficCharts } from './charts.js';
import { undeliveredScanner } from './undelivered.js';

const leads = []; // who led, as this page saw it: at, term, leader
const lastKnown = new Map(); // the version and API address of each instance, which an unreachable node cannot report
let latest, problem, readAt;
let update = () => {}; // the page, where it is shown

/** Takes in how the cluster is, or why that is not known. */
export function watch(now, error) {
  problem = error;
  latest = now ?? latest;
  if (now) readAt = new Date();
  for (const { instance, version, apiAddress } of now?.nodes ?? []) if (apiAddress) lastKnown.set(instance, { version, apiAddress });
  const last = leads.at(-1);
  if (now && (last?.term !== now.term || last.leader !== now.leader)) leads.push({ at: new Date(), term: now.term, leader: now.leader });
  update();
}

export function forgetCluster() {
  leads.length = 0;
  lastKnown.clear();
  latest = problem = readAt = undefined;
}

const columns = [['Node', 'name'], ['Role'], ['Health', 'two'], ['Lag (entries)', 'n'], ['Applied index', 'n'], ['Clock offset', 'n'], ['Memory used', 'n'], ['Disk used', 'n'], ['Version'], ['Address', 'two']];

function nodeRow() {
  const { element, cells } = tableRow(columns);
  const role = h('span', { class: 'badge' });
  const state = h('span');
  cells[1].append(role);
  cells[2].append(state);
  return {
    element,
    update(node) {
      const [word, kind] = problem ? ['Unknown', 'soft'] : stateOf(node);
      set(cells[0], node.name);
      set(role, node.role);
      role.className = node.role === 'leader' ? 'badge info' : 'badge';
      set(state, word);
      state.className = `state ${kind}`;
      const known = n => node.reachable ? n ?? 0 : NaN;
      setNumber(cells[3], known(node.lagEntries));
      setNumber(cells[4], known(node.appliedIndex));
      setNumber(cells[5], known(node.clockOffsetMs), ms => `${ms} ms`);
      const setShare = (cell, used, all) => setNumber(cell, all ? 100 * used / all : NaN, percent => `${Math.round(percent)}%`);
      setShare(cells[6], node.memoryUsedBytes ?? 0, node.memoryBytes);
      setShare(cells[7], node.diskBytes - (node.diskFreeBytes ?? 0), node.diskBytes);
      const { version = '', apiAddress } = { ...lastKnown.get(node.instance), ...node };
      set(cells[8], version);
      set(cells[9], apiAddress ?? (node.peerAddress ? `${node.peerAddress} (peer)` : ''));
    },
  };
}

export function clusterPage({ signal }) {
  const summary = h('p', { class: 'state' }, 'Loading…');
  const wrong = h('div', { role: 'alert' });
  const nodeAdvice = h('div', { role: 'status' }), advice = h('div', { role: 'status' });
  const nodes = table('Nodes', columns);
  const elections = h('p', { class: 'soft' });
  const log = h('tbody');
  const changes = h('div', { class: 'panel' }, h('table', { class: 'log', 'aria-label': 'Leader changes' }, log));
  const rest = h('div', { hidden: true }, nodes.element, may('read') && traffic(signal), h('h2', {}, 'Elections'), elections, changes);
  update = () => {
    if (!latest && !problem) return;
    say(wrong, ...problem ? [failure(problem, readAt)] : []);
    summary.hidden = Boolean(problem);
    if (!latest) return;
    const [kind, , sentence] = verdict(latest);
    set(summary, sentence);
    summary.className = `state ${kind}`;
    rest.hidden = false;
    say(nodeAdvice, ...aboutNodes(latest));
    rows(nodes.body, latest.nodes, node => node.instance, nodeRow);
    const held = latest.term - leads[0].term;
    set(elections, `${held ? plural(held, 'election') : 'No elections'} since ${time(leads[0].at)}, when this tab began watching the cluster.`);
    changes.hidden = leads.length < 2; // the first entry is not a change
    rows(log, leads.slice(1).reverse().slice(0, 20), lead => lead.at, leadRow);
  };
  signal.addEventListener('abort', () => { update = () => {}; });
  update();
  const scanUndelivered = undeliveredScanner(signal);
  // What cannot be read is left out: the nodes are what is wrong then, or the key.
  poll(signal, 5000, async () => say(advice, ...await aboutContents(scanUndelivered, signal).catch(() => [])));
  return [h('h1', {}, 'Cluster'), wrong, summary, nodeAdvice, advice, rest];
}

/** The charts of the selected spool. */
function traffic(signal) {
  const charts = trafficCharts();
  const recall = recalling('', signal, past => charts.recall(past, past.stats));
  poll(signal, 2000, () => stats({ limit: 1 }, signal).then(now => {
    charts.push(now.stats);
    recall([]);
  }, () => {})); // the page already reports cluster problems
  return h('section', {}, h('h2', {}, 'Traffic in spool ', h('a', { href: linkTo('/queues') }, spool.get())), charts.element);
}

function leadRow(lead) {
  const who = lead.leader ? `${lead.leader} became the leader` : 'No leader';
  return { element: h('tr', {}, h('td', {}, time(lead.at)), h('td', {}, who), h('td', { class: 'soft' }, `term ${lead.term}`)), update() {} };
}
