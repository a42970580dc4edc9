// What is wrong, and what to do about it.

import { documents, may, spools } from './api.js';
import { h, notice, plural, span } from './ui.js';
import { caps } from './spools.js';
import { readTroubles, troubleNotices } from './trouble.js';
import { undeliveredNotices } from './undelivered.js';

/** A node's health as a label and a colour. */
export function stateOf(node) {
  if (!node.reachable) return [node.lastContactMs < 1000 ? 'Unreachable' : `Unreachable for ${span(node.lastContactMs / 1000)}`, 'bad'];
  if (node.role === 'joining') return ['Waiting to join', 'warn'];
  if (node.outdated) return ['Version too old', 'bad'];
  if (node.role === 'non-voter' || node.lagEntries > 4096 || node.missingPayloadBytes > 0) return ['Catching up', 'warn'];
  if (node.behind) return ['Not keeping up', 'bad'];
  if (node.diverged) return ['State diverged', 'bad'];
  if (node.diskFull) return ['Disk full', 'bad'];
  return ['Healthy', 'good'];
}

const healthyVoters = now => `${now.votersWell} of ${plural(now.voters, 'voter')} ${now.votersWell === 1 ? 'is' : 'are'} healthy`;

const warns = (now, kind) => now.warningDetails?.some(warning => warning.kind === kind);

const stalled = now => warns(now, 'writes_stalled');

const full = now => warns(now, 'node_full') || warns(now, 'node_crowded');

/** The cluster's health as a colour, a label and a sentence. */
export function verdict(now) {
  if (stalled(now)) return ['bad', 'Writes stalled', `${now.leader} is the leader, but completes no writes. ${healthyVoters(now)}.`];
  if (!now.healthy) return ['bad', now.leader ? 'No quorum' : 'No leader', `${now.leader ? `${now.leader} is the leader, but only` : `There is no leader. As ${now.seenBy} sees it,`} ${healthyVoters(now)}.`];
  if (full(now)) return ['bad', 'Full', `${now.leader} is the leader, but the largest queues get no new messages. ${healthyVoters(now)}.`];
  const ill = now.nodes.filter(node => stateOf(node)[1] !== 'good').length;
  const spare = now.mayFail ? ` The cluster can tolerate ${plural(now.mayFail, 'failure')}.` : now.voters > 1 ? ' One more failure would lose the quorum.' : '';
  const weakened = now.mayFail < now.votersWell - Math.floor(now.voters / 2) - 1; // by a broken link or a slow disk
  return [ill || weakened ? 'warn' : 'good', ill ? `${plural(ill, 'node')} unhealthy` : weakened ? 'At risk' : 'Healthy', `${now.leader} is the leader. ${healthyVoters(now)}.${spare}`];
}

/** Notices about the nodes, the most serious first. */
export function aboutNodes(now) {
  const lost = now.nodes.filter(node => !node.reachable);
  const of = (nodes, kind, title, text) => nodes.map(node => notice(kind, `${node.name} ${title(node)}.`, text));
  const those = is => now.nodes.filter(is);
  return [
    !now.healthy && !stalled(now) && notice('bad', 'Writes are rejected.', lost.length
      ? `A quorum needs ${Math.floor(now.voters / 2) + 1} of ${plural(now.voters, 'voter')}. Restart ${lost.map(({ name }) => name).join(', ')} with the existing data directories.`
      : 'An election is in progress, or too many nodes have a full disk.'),
    of(those(node => node.diverged), 'bad', () => 'has a different state from the leader', 'This is a bug. Stop the nodes, keep their data directories and report it.'),
    // An empty directory is safe only while the other nodes have all the data.
    now.healthy && of(lost, 'bad', () => 'is unreachable', 'Restart it. If its disk is lost, start it with an empty data directory and the same name.'),
    of(those(node => node.outdated), 'bad', () => 'runs a version that cannot read the log', 'It counts as lost. Start it with the version that the other nodes run.'),
    those(node => node.reachable && node.behind).map(node => notice('warn', `${node.name} does not keep up with the log: ${node.behindDetail}.`, 'Stop no other node until it has caught up.')),
    of(those(node => node.full === 'memory'), 'bad', () => 'is short of memory', 'Sends to the largest queues are rejected.'),
    of(those(node => node.full === 'disk' && !node.diskFull), 'bad', () => 'is short of disk space', 'Sends to the largest queues are rejected once this is true of a quorum. Consume the backlog or enlarge the disk.'),
    of(those(node => node.diskFull), 'bad', () => 'has a full disk', 'It rejects sends while it is the leader. Free some space or enlarge the disk.'),
    of(those(node => Math.abs(node.clockOffsetMs) > 1000), 'warn', node => `has a clock that is off by ${span(Math.abs(node.clockOffsetMs) / 1000)}`, 'Deduplication windows, delays and leases follow the leader’s clock. Fix time synchronization on that machine.'),
    (now.warningDetails ?? []).map(({ text }) => notice('warn', 'Warning:', `${text}.`)),
  ].flat().filter(Boolean);
}

/** What is to be done about channels, and about each spool what its own first page says. */
export async function aboutContents(scanUndelivered, signal) {
  const [{ items: all }, { items: teams }] = await Promise.all([documents('channels', { limit: 1000 }, signal), spools({ limit: 1000 }, signal)]);
  const shut = all.filter(channel => channel.state === 'quarantined');
  return [
    shut.length > 0 && notice('bad', `${plural(shut.length, 'channel is', 'channels are')} quarantined.`, `Deliveries to ${shut.map(({ name }) => name).join(', ')} are rejected. `, h('a', { href: '#/channels' }, 'Show channels')),
    ...may('read') ? await aboutSpools(teams, scanUndelivered, signal) : [aboutQuotas(teams)],
  ].filter(Boolean);
}

async function aboutSpools(teams, scanUndelivered, signal) {
  const scans = await scanUndelivered(teams.map(({ name }) => name));
  const troubles = [];
  for (const { name, usage } of teams) if (usage.queues) troubles.push(...await readTroubles(name, signal).catch(() => []));
  const ofSpools = troubles.filter(({ cause }) => cause !== 'cluster_full'); // The notices about nodes name the largest holders.
  return [...undeliveredNotices(scans, true), ...troubleNotices(ofSpools, true)];
}

/** An administrator without the scope read cannot ask for troubles, but sees the quotas. */
function aboutQuotas(teams) {
  const full = teams.flatMap(team => caps.filter(cap => cap.share(team) >= 0.9).map(cap => `${team.name} holds ${cap.text(team)} ${cap.unit}`));
  return full.length > 0 && notice('warn', 'A spool is nearly full.', `${full.join('; ')}. Requests that exceed a quota are rejected. `, h('a', { href: '#/spools' }, 'Show spools'));
}
