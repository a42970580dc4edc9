// The calls of the HTTP contract, with the key of this tab.

const stored = (name, fallback) => ({
  get: () => sessionStorage.getItem(name) ?? fallback,
  set: value => value == null ? sessionStorage.removeItem(name) : sessionStorage.setItem(name, value),
});

export const key = stored('spoolraft.key', null);
export const spool = stored('spoolraft.spool', 'default'); // that the address names, or the last that one did

/** The address of a page about a spool: everybody who opens it sees the same. */
export const linkTo = (page, name = spool.get()) => `#/spools/${encodeURIComponent(name)}${page}`;
export const pageOf = queue => linkTo(`/queues/${encodeURIComponent(queue)}`);
export const pageOfTopic = (topic, spoolName) => linkTo(`/topics/${encodeURIComponent(topic)}`, spoolName);

let session = new AbortController(); // ends with the key: what is answered to it is for nobody else
export const signedIn = () => session.signal;
let terms = null; // what the key may do; null: not known, so that everything is offered

/** Whether the key has a scope. What admin opens here is about all spools. */
export const may = scope => mayInSpools(scope) && !(scope === 'admin' && (terms?.spools || terms?.queues || terms?.topics));

/** Whether it has a scope in the spools that it may use. */
export const mayInSpools = scope => !terms || scopesOf(terms).includes(scope);

export const scopesOf = ({ scopes, extraScopes = [] }) => [...scopes, ...extraScopes];

export const mayReadPayloads = () => may('peek') || may('receive');

/** An answer that is no success, or none at all (status 0). */
export class Problem extends Error {
  /** unknown tells whether a change may have happened all the same. */
  constructor(status, body, unknown = status === 0 || status >= 500 && status !== 503 && status !== 507) {
    super(body.message ?? `The server responded with status ${status}.`);
    this.status = status;
    this.kind = body.kind;
    this.details = body.details ?? {};
    this.unknown = unknown;
  }
}

/** The error for a save that would overwrite what the user has not seen. shown is what the dialog began with, if anything. */
export const conflict = (kind, name, shown) => new Problem(409, {
  message: `The ${kind} ${name} ${shown ? 'has changed since you opened it' : 'exists already'}, so nothing was saved. Close this dialog to see it.`,
});

export const randomId = () => Array.from(crypto.getRandomValues(new BigUint64Array(2)), n => n.toString(36)).join('');

let ahead = 0; // ms, of the node's clock where the browser's is wrong
export const serverNow = () => Date.now() + ahead;

const lost = 'This node is not responding. Try the console of another node.';

const noQuorum = 'The cluster has no quorum, or this node is cut off from it.';

/** A response of something between the browser and the node. It says nothing about the node or the key, so it has status 0. */
function proxyProblem({ status, redirected }) {
  const advice = status === 413 ? 'The request is larger than it allows.'
    : redirected || status < 500 ? 'It may need you to sign in, and must pass on the Authorization header with the API key.' : 'The node may be down.';
  const message = `A proxy in front of this node ${redirected ? 'redirected the request' : `responded with status ${status}`}. ${advice}`;
  const wasRefused = status >= 400 && status < 500;
  return new Problem(0, { kind: 'proxy', message }, !wasRefused);
}

/** The node's errors are JSON with a message, and it asks only for a bearer token. */
async function problemOf(answer) {
  const body = await answer.json().catch(() => null);
  const asksForOtherLogin = answer.status === 401 && answer.headers.get('WWW-Authenticate') !== 'Bearer';
  const isGatewayError = answer.status === 502 || answer.status === 504;
  if (typeof body?.message !== 'string' || asksForOtherLogin || isGatewayError) return proxyProblem(answer);
  const text = body.message.replace('Retry after the time in Retry-After.', 'Try again in a moment.');
  return new Problem(answer.status, { ...body, message: body.kind === 'no_leader' ? `${noQuorum} ${text}` : text });
}

const patience = 15_000; // ms, more than a node takes for an answer at worst

/**
 * Makes one call. The answer is a Response of a success, else a Problem is thrown.
 * @param {string} method
 * @param {string} path
 * @param {{ query?: object, headers?: object, body?: BodyInit, signal?: AbortSignal, limit?: number }} [options]
 */
export async function call(method, path, { query = {}, headers = {}, body, signal, limit = patience } = {}) {
  const target = new URL(`..${path}`, location.href); // beside the console, wherever a proxy has put both
  for (const [name, values] of Object.entries(query)) for (const value of [values].flat()) if (value) target.searchParams.append(name, value);
  const until = AbortSignal.any([session.signal, AbortSignal.timeout(limit), ...signal ? [signal] : []]);
  let answer;
  try {
    answer = await fetch(target, { method, body, signal: until, headers: { ...headers, Authorization: `Bearer ${key.get()}` } });
  } catch (error) {
    if (error.name === 'AbortError') throw error;
    throw new Problem(0, { message: lost });
  }
  const off = Date.parse(answer.headers.get('Date')) - Date.now();
  ahead = Math.abs(off) > 2000 ? off : 0;
  if (!answer.ok) throw await problemOf(answer);
  if (answer.headers.get('Content-Type')?.startsWith('text/html')) throw proxyProblem(answer);
  return answer;
}

export const read = async (path, options) => (await call('GET', path, options)).json();

let behind = false; // the cluster cannot answer, so that this node does by its own state
let lacksQuorum = false; // as the latest attempt to ask the cluster found

/** Why the cluster cannot answer, as far as any key can tell. */
export const outage = () => behind && lacksQuorum ? `${noQuorum} No message can be sent or received here.` : '';

function isOutage(error) {
  lacksQuorum = error.kind === 'no_leader';
  return error.status === 503;
}

/** Makes a call that only reads. */
async function ask(method, path, options) {
  try {
    if (!behind) return await call(method, path, options);
  } catch (error) {
    if (error.kind === 'upgrade_pending' || !isOutage(error)) throw error;
    if (!behind) awaitCluster();
  }
  return call(method, path, { ...options, query: { ...options.query, consistency: 'stale' } });
}

/** Has this node answer until the cluster does, which is asked for what all of its versions know. */
async function awaitCluster() {
  behind = true;
  while (await read(inSpool('/stats'), { query: { limit: 1 } }).then(() => false, isOutage)) {
    await new Promise(resolve => setTimeout(resolve, 1000));
  }
  behind = false;
}

/** Reads a document. Its heldTo is the last entry of the log that it knows of, where it may be behind. */
async function look(path, options) {
  const answer = await ask('GET', path, options);
  return { ...await answer.json(), heldTo: answer.headers.get('Spooler-Applied-Index') };
}

/** Deletes something, and resolves to null if it was gone, as after an attempt whose response was lost. */
const remove = (path, query) => call('DELETE', path, { query }).catch(orNull);

const orNull = error => error.kind?.endsWith('_not_found') ? null : Promise.reject(error);

/** What a change with the given body would lose, as update, and what a deletion would, as delete. */
export async function losses(path, body, signal) {
  const lost = await (await call('POST', `${path}/losses`, { body, signal })).json().catch(() => null);
  if (Array.isArray(lost?.update) && Array.isArray(lost.delete)) return lost;
  throw new Error('Nothing was changed, because the response does not say what would be lost. Check your proxy.');
}

/** A warning about the nodes that a change of an API key or a channel has not reached, or undefined. */
export function uninformed(answer) {
  if (!answer) return 'It was gone already, so this response cannot say whether every node knows that. The page Cluster shows the nodes that are down.';
  const nodes = answer.headers.get('Spooler-Uninformed-Nodes');
  return nodes ? `These nodes may not have learned of the change: ${nodes}. Until such a node reaches the leader again, it uses the earlier API keys and channels `
    + 'for stale reads and for the http steps of channels. If a key or a secret has leaked, stop or reconnect these nodes.' : undefined;
}

/** Reads the key's terms again, and returns whether they have changed. */
export async function keyHasChanged() {
  const summary = of => JSON.stringify([scopesOf(of), of.spools, of.queues, of.topics]), before = terms;
  const now = await meetKey();
  return before !== null && summary(now) !== summary(before); // Signing in learns them too, and has drawn the page.
}

/** Learns what the key may do, and returns that. */
export const meetKey = async () => terms = await read('/v1/key');

/** Returns whether the key was ever taken. */
export function forgetKey() {
  const taken = terms !== null;
  session.abort();
  session = new AbortController();
  key.set(null);
  spool.set(null);
  terms = null;
  return taken;
}

export const spoolPath = name => `/v1/spools/${encodeURIComponent(name)}`;
const inSpool = path => spoolPath(spool.get()) + path;
export const queuePath = name => inSpool(`/queues/${encodeURIComponent(name)}`);

export const cluster = signal => read('/v1/cluster', { signal });
export const stats = (query, signal) => look(inSpool('/stats'), { query, signal });
export const troubles = (name, query, signal) => look(`${spoolPath(name)}/troubles`, { query, signal });
export const explainedQueue = (name, signal) => look(queuePath(name), { headers: { Prefer: 'causes' }, signal });
export const searchPayloads = async (name, text, query, signal) => (await ask('POST', `${queuePath(name)}/search`, { query, body: JSON.stringify({ text }), signal })).json();

/** Reads every item of a listing, a thousand per request. */
async function allPages(list) {
  const found = [];
  for (let after = ''; ;) {
    const { items, next } = await list({ after, limit: 1000 });
    found.push(...items);
    if (!next) return found;
    after = next;
  }
}

/** Reads all queues of a spool that match, with their statistics, in the order of their names. */
export const allQueues = (match, signal) => allPages(async page => (await look(inSpool('/stats'), { query: { match, ...page }, headers: { Prefer: 'page-totals' }, signal })).queues);

export const firstQueueNames = async (limit, signal) => (await look(inSpool('/queues'), { query: { limit }, signal })).items.map(({ name }) => name);

export const history = (query, signal) => read(inSpool('/history'), { query, signal });
export const reasons = (queue, query, signal) => look(`${queuePath(queue)}/reasons`, { query, signal });

/** Returns a function that finds the first names that contain a text, beginning with the text itself, and whether there are more. */
const namesOf = kind => async text => {
  const [exact, some] = await Promise.all([`(?i)^${text}$`, `(?i)${text}`].map(match => look(inSpool(`/${kind}`), { query: { match, limit: 20 } })));
  const names = [...new Set([...exact.items, ...some.items].map(({ name }) => name))];
  return { names, more: Boolean(some.next) };
};
export const queueNames = namesOf('queues'), topicNames = namesOf('topics');
export const createQueue = (name, settings) => call('PUT', queuePath(name), { body: JSON.stringify(settings) });
export const changeQueue = (name, uid, settings) => call('PATCH', queuePath(name), { query: { uid }, body: JSON.stringify(settings) });
export const deleteQueue = (name, uid, mode) => remove(queuePath(name), { uid, mode });
export const messages = (queue, query, signal) => look(`${queuePath(queue)}/messages`, { query, signal });
/** Lists all messages of a tenant's group with their handles. The listing is never stale, because it is acted on. */
export const allOfGroup = (queue, { tenant, group }, signal) => allPages(page => read(`${queuePath(queue)}/messages`, { query: { tenant, group, handle: 'true', ...page }, signal }));
export const results = (queue, query, signal) => look(`${queuePath(queue)}/results`, { query, signal });
/** Reads the statuses of messages with their results or progress. The item of a queue that keeps no results is an error. */
export async function statuses(ids, signal) {
  const body = JSON.stringify({ items: ids.map(id => ({ id })) });
  return (await (await call('POST', inSpool('/wait'), { query: { waitSeconds: '0' }, body, signal })).json()).items;
}
export const tenants = (queue, query, signal) => look(`${queuePath(queue)}/tenants`, { query, signal });

export const topicPath = (name, spoolName = spool.get()) => `${spoolPath(spoolName)}/topics/${encodeURIComponent(name)}`;
export const topics = (query, signal) => look(inSpool('/topics'), { query, signal });
export const topic = (name, signal, spoolName) => look(topicPath(name, spoolName), { signal });
export const createTopic = (name, settings) => call('PUT', topicPath(name), { body: JSON.stringify(settings) });
export const deleteTopic = (name, uid) => remove(topicPath(name), { uid });
export const matchTopic = async (name, body) => (await call('POST', `${topicPath(name)}/match`, { body })).json();
const subscriptionPath = (topic, queue) => `${topicPath(topic)}/subscriptions/${encodeURIComponent(queue)}`;
export const subscribe = (topic, queue, body) => call('PUT', subscriptionPath(topic, queue), { body });
export const unsubscribe = (topic, queue) => remove(subscriptionPath(topic, queue));

const schedulePath = name => inSpool(`/schedules/${encodeURIComponent(name)}`);
export const schedules = (query, signal) => read(inSpool(query.prefix || query.tenant ? '/find-schedules' : '/schedules'), { query, signal });
export const findSchedule = (name, signal) => read(schedulePath(name), { signal }).catch(orNull);
export const putSchedule = (name, definition) => call('PUT', schedulePath(name), { body: JSON.stringify(definition) });
export const nextTicks = async definition => (await (await call('POST', inSpool('/ticks'), { body: JSON.stringify(definition) })).json()).nextTicks;
export const changeSchedule = (name, verb) => call('POST', `${schedulePath(name)}/${verb}`);
export const deleteSchedule = name => remove(schedulePath(name));

export const allTopics = (spoolName, signal) => allPages(query => look(`${spoolPath(spoolName)}/topics`, { query, signal }));
export const firstSchedules = (spoolName, signal) => look(`${spoolPath(spoolName)}/schedules`, { query: { limit: 1000 }, signal });

export const spools = (query, signal) => look('/v1/spools', { query, signal });

/** Returns the names of the spools that the API key may use, or null if they cannot all be listed. */
export async function spoolNames() {
  if (!may('admin')) return terms.spools ?? null;
  const { items, next } = await spools({ limit: 1000 }).catch(() => ({}));
  return items && !next ? items.map(({ name }) => name) : null;
}

export const createSpool = (name, caps) => call('PUT', spoolPath(name), { body: JSON.stringify(caps) });
export const changeSpool = (name, caps) => call('PATCH', spoolPath(name), { body: JSON.stringify(caps) });
export const deleteSpool = name => remove(spoolPath(name));

/** Documents are channels or connectors, whose configurations are text. */
export const documents = (kind, query, signal) => read(`/v1/${kind}`, { query, signal });
export const documentPath = (kind, name) => `/v1/${kind}/${encodeURIComponent(name)}`;
export const findDocument = (kind, name) => read(documentPath(kind, name)).catch(orNull);
export const putDocument = (kind, name, body) => call('PUT', documentPath(kind, name), { body });
export const deleteDocument = (kind, name) => remove(documentPath(kind, name));
export const channelStatus = name => read(`${documentPath('channels', name)}/status`);

export const keys = signal => read('/v1/keys', { signal });
export const putKey = (id, terms) => call('PUT', `/v1/keys/${id}`, { body: JSON.stringify(terms) });
export const changeKey = (id, terms) => call('PUT', `/v1/keys/${id}`, { headers: { 'If-Match': '*' }, body: JSON.stringify(terms) });
export const deleteKey = id => remove(`/v1/keys/${id}`);

/** Reads the message of a handle, whose payload may be large. On a busy queue, it may have changed state since it was listed. */
export function inspect(handle) {
  return ask('POST', inSpool('/preview'), { headers: { 'Spooler-Handle': handle }, limit: 4 * patience });
}

const leave = reader => { reader.cancel().catch(() => {}); }; // it may have broken off by itself

/** Reads a message's group, tenant, size and first bytes from this node's own state. */
export async function glance(handle) {
  const answer = await call('POST', inSpool('/preview'), { query: { consistency: 'stale' }, headers: { 'Spooler-Handle': handle } });
  const reader = answer.body.getReader();
  const { value: start = new Uint8Array() } = await reader.read();
  leave(reader);
  return { start, size: Number(answer.headers.get('Content-Length')), group: answer.headers.get('Spooler-Group'), tenant: answer.headers.get('Spooler-Tenant') };
}

/** In hex. */
export async function sha256(text) {
  const digest = await crypto.subtle.digest('SHA-256', new TextEncoder().encode(text));
  return Array.from(new Uint8Array(digest), byte => byte.toString(16).padStart(2, '0')).join('');
}

/** A key that no header can carry goes by its hash, as the commands send it. */
async function keyHeader(text) {
  if (/^[ -~]{1,256}$/.test(text)) return { 'Spooler-Dedup-String': text };
  if (!crypto.subtle) throw new Error('The browser can search for this deduplication key only over HTTPS or on localhost. Use the command spoolraft find instead.');
  return { 'Spooler-Dedup-Hash': (await sha256(text)).slice(0, 32) };
}

export const looksLikeId = what => /^([0-9]+-[0-9]+|[0-9a-f]{8}-[0-9a-f]{4}-8[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12})$/i.test(what);

/** Searches by id and by deduplication key. The items are the places where each message has been, in order. */
export async function find(what, signal) {
  const look = (query, headers) => read(inSpool('/trail'), { query: { handle: 'true', ...query }, headers, signal });
  const found = await Promise.all([look({}, await keyHeader(what)), ...(looksLikeId(what) ? [look({ id: what })] : [])]);
  const all = field => found.flatMap(result => result[field] ?? []);
  return { items: all('items'), publishes: all('publishes'), lostCopies: all('lostCopies'), otherCopiesAcked: found.some(result => result.otherCopiesAcked) };
}

/** Reads a message by its ID, and resolves to undefined if it has left its queue. */
export async function findMessage(id, signal) {
  const { items } = await read(inSpool('/messages'), { query: { id, handle: 'true' }, signal });
  return items.find(({ state }) => state !== 'gone');
}

const jobPath = (queue, id) => `${queuePath(queue)}/jobs/${id}`;
export const jobs = (queue, signal) => read(`${queuePath(queue)}/jobs`, { signal });
export const openJob = (queue, id, job) => call('PUT', jobPath(queue, id), { body: JSON.stringify(job) });
export const stopJob = (queue, id) => call('DELETE', jobPath(queue, id));

/** Runs, takes back, recovers or discards the message of a handle. */
export const settle = (verb, handle, signal) => call('POST', inSpool(`/${verb}`), { headers: { 'Spooler-Handle': handle }, signal });

/** How many keyed sends to this spool were answered with an earlier message, by whichever node. */
export async function dedupHits(signal) {
  const reader = (await call('GET', '/metrics', { signal })).body.pipeThrough(new TextDecoderStream()).getReader();
  let page = '';
  // Metrics are in the order of their names, and most of them are about queues.
  for (let part; !/^# HELP spoolraft_[d-z]/m.test(page) && !(part = await reader.read()).done;) page += part.value;
  leave(reader);
  const name = `spoolraft_cluster_dedup_hits_total{spool="${spool.get()}"} `;
  return Number(page.split('\n').find(line => line.startsWith(name))?.slice(name.length) ?? 0);
}
