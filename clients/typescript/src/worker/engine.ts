import { randomUUID } from "node:crypto";
import type { MessagePort } from "node:worker_threads";
import { MAX_ITEMS } from "../batch.js";
import type { CancelReason } from "../delivery.js";
import { requestError, SpoolraftError } from "../errors.js";
import { BatchLimit } from "../link.js";
import { Receive } from "../receive.js";
import { Lease, Renewer } from "../renewer.js";
import { type Grant, type Poll, Requests, type Settle } from "../requests.js";
import {
  ERROR_PAUSE,
  FAILOVER_AFTER,
  failoverWithin,
  GATEWAY_ERRORS,
  isTemporary,
  mayBeFromGateway,
  type Pace,
} from "../retry.js";
import {
  clearInterval,
  now,
  setImmediate,
  setInterval,
  sleep,
  sleepUntil,
  stopwatch,
  TICK,
  timeOrigin,
} from "../time.js";
import { Transport } from "../transport.js";
import { logDirectly } from "./log.js";
import { Overrun } from "./overrun.js";
import { Prefetch } from "./prefetch.js";
import {
  type Board,
  CANCEL_GRACE,
  claim,
  type FromEngine,
  newBoard,
  type Plan,
  pack,
  pinnedResult,
  Stage,
  type ToEngine,
  type Verdict,
} from "./protocol.js";
import { Settler, TOO_LARGE } from "./settler.js";

const POLL_WAIT = 2000; // A shutdown lets receives finish, because a cancelled one may still lease a message.
const REPORT_AFTER = 10_000; // A receive is retried for this long before its failure is reported.
const SETTLE_GRACE = 5000; // A settlement is tried for this long after the drain deadline or the end of its lease.
const START_WITHIN = 5000; // A message that a blocked event loop has not started by then goes back to its queue.
const START_AHEAD_WITHIN = 250; // A prefetched message goes back after this time, whatever has kept it waiting.
const BLOCKED_AFTER = 2 * TICK; // An event loop that takes longer to respond counts as blocked.
const EXTEND_BRIEF_AFTER = 1000; // A job that still runs by then gets its queue's full lease.
const LONGEST_BACKOFF = 300_000;

interface Job {
  number: number;
  id: string;
  retries: number;
  lease: Lease;
  index: number;
  /** It was leased beyond the idle handlers. */
  prefetched: boolean;
  offer: Board & { at: number; queueBackoff: boolean; aloneMs: number };
  startedAt?: number;
  overrun?: Overrun;
  cancelled?: CancelReason;
}

type Size = Pick<Poll, "count" | "ahead" | "waitMs" | "acks">;

/** Reports whether the handler was called for a job that has a verdict. */
function hasStarted({ offer, index }: Job): boolean {
  return Atomics.load(offer.stages, index) !== Stage.withdrawn;
}

/** The started jobs of all engines, which share the application's event loop. */
const running = new Set<Job>();

/** Receives, renews and settles the messages of one Worker. It runs none of the application's code. */
export class Engine {
  readonly #transport: Transport;
  readonly #requests: Requests;
  readonly #renewer: Renewer;
  readonly #settler: Settler;
  readonly #prefetch: Prefetch;
  /** The first message shows what the link can carry. Handlers wait for the whole download, so it is kept short. */
  readonly #batch = new BatchLimit({ least: 1, first: 1, most: MAX_ITEMS, target: 1000 });
  /** The jobs that have no verdict yet. */
  readonly #jobs = new Map<number, Job>();
  /** Nobody polls with the keys of these receives, although a request may still arrive late. */
  readonly #inDoubt: Receive[] = [];
  /** The slots that are kept for the messages of refills without a response. */
  #reserved = 0;
  #nextJob = 0;
  /** How many jobs have a slot or wait for one. */
  #occupying = 0;
  #stoppedAt = Infinity;
  #abortedAt = Infinity;
  /** The end of the latest pause for which a handler has asked. */
  #pausedUntil = 0;
  /** The application's event loop is blocked, so further messages would only wait. */
  #stalled = false;
  #warnedOfStall = false;
  /** When the ping was sent that the application's event loop has yet to answer. */
  #pingedAt: number | undefined;
  #watchedAt = now();
  /** A receive has succeeded, even without a message. */
  #hasReceived = false;
  #onChange: (() => void) | undefined;

  constructor(
    private readonly plan: Plan,
    private readonly port: MessagePort,
  ) {
    this.#transport = new Transport(plan.config);
    this.#requests = new Requests(plan.config.spool);
    this.#renewer = new Renewer(this.#transport, this.#requests, { leaseMs: plan.leaseMs, guard: true });
    this.#settler = new Settler(this.#transport, this.#requests, (acks) => this.#refill(acks));
    this.#prefetch = new Prefetch(plan.concurrency, plan.prefetch);
  }

  async run(): Promise<void> {
    this.port.on("message", (message) => this.#onMessage(message));
    const watch = setInterval(() => this.#watch(), TICK);
    void this.#renewer.run((error) => this.#warn("Leases could not be renewed", error));
    try {
      while (!this.#stopping) await this.#step();
    } catch (error) {
      this.#stoppedAt = Math.min(this.#stoppedAt, now());
      this.#post({ type: "fatal", error: pack(error) });
    }
    while (this.#held > 0) await this.#change();
    await this.#abandon(); // A refill may have outlasted the polls.
    clearInterval(watch);
    this.#renewer.closed = true;
    this.#transport.close();
    this.#post({ type: "done" });
  }

  #step(): Promise<void> {
    if (this.#paused) return this.#sleep(this.#pausedUntil - now());
    return this.#wantsMessages ? this.#receive() : this.#change();
  }

  /** The size of the next receive. A handler is idle only if no message waits for one. */
  get #demand(): { count: number; ahead: number } {
    return this.#prefetch.demand(this.#idle - this.#reserved, this.#held, this.#batch.size);
  }

  get #held(): number {
    return this.#renewer.leases.size + this.#reserved;
  }

  get #idle(): number {
    return this.plan.concurrency - this.#occupying;
  }

  get #takesWork(): boolean {
    return !this.#stopping && !this.#paused && !this.#stalled;
  }

  get #wantsMessages(): boolean {
    return this.#takesWork && this.#demand.count > 0;
  }

  get #paused(): boolean {
    return now() < this.#pausedUntil;
  }

  /** How long the application's event loop has left a ping unanswered. */
  get #blockedFor(): number {
    return this.#pingedAt === undefined ? 0 : now() - this.#pingedAt;
  }

  get #stopping(): boolean {
    return this.#stoppedAt < Infinity;
  }

  get #drainDeadline(): number {
    return Math.min(this.#stoppedAt + this.plan.drainTimeoutMs, this.#abortedAt);
  }

  #change(): Promise<void> {
    return new Promise((resolve) => {
      this.#onChange = resolve;
    });
  }

  /** One response frees many slots, so the next receive waits until all of them are counted. */
  #changed(): void {
    if (this.#onChange) setImmediate(this.#onChange);
    this.#onChange = undefined;
  }

  /** Sleeps, but not beyond the beginning of the shutdown. */
  #sleep(ms: number): Promise<void> {
    const end = now() + ms;
    return sleepUntil(() => Math.min(end, this.#stoppedAt));
  }

  #post(message: FromEngine, transfer: ArrayBuffer[] = []): void {
    this.port.postMessage(message, transfer);
  }

  #warn(text: string, cause?: SpoolraftError): void {
    this.#post({ type: "warning", text: cause ? `${text}: ${cause.message}` : text, cause: cause && pack(cause) });
  }

  #onMessage(message: ToEngine): void {
    if (message.type === "succeeded") {
      for (const job of message.jobs) void this.#conclude(job, { op: "ack" });
    } else if (message.type === "verdict") {
      void this.#conclude(message.job, message.verdict);
    } else if (message.type === "renewAs") {
      void this.#renewAs(message.job, message.counts);
    } else if (message.type === "pause") {
      this.#pausedUntil = Math.max(this.#pausedUntil, now() + message.ms);
      this.#inspectAll(now());
      this.#changed();
    } else if (message.type === "pong") {
      this.#resume();
    } else {
      this.#stoppedAt = Math.min(this.#stoppedAt, now());
      if (message.type === "abort") this.#abortedAt = Math.min(this.#abortedAt, now());
      this.#inspectAll(now());
      this.#changed();
    }
  }

  #newReceive(): Receive {
    const { queue, leaseMs } = this.plan;
    const poll = { queue, key: randomUUID(), count: 0, waitMs: 0, leaseMs, guard: true };
    return new Receive(this.#transport, this.#requests, poll);
  }

  /** Makes a receive with its retries, and offers its messages. */
  async #poll(receive: Receive, size: Size, pace: Pace): Promise<Grant | SpoolraftError> {
    const brief = this.#prefetch.fast && this.plan.leaseMs === undefined;
    Object.assign(receive.poll, { acks: undefined, brief }, size);
    const elapsed = stopwatch();
    const result = await receive.call(pace).catch(requestError);
    const failed = result instanceof SpoolraftError;
    receive.isUsed = failed ? result.kind === "receive_key_spent" : result.items.length > 0;
    if (failed) return result;
    this.#hasReceived = true;
    if (receive.isUsed) this.#offer(result, await this.#keep(result, elapsed(), brief), size.count);
    return result;
  }

  /** Polls until it gets messages, or a key is spent. */
  async #receive(): Promise<void> {
    let failed: Pace | undefined;
    let rejections = 0;
    let receive = this.#newReceive();
    // A receive without a wait goes to the leader.
    for (let waitMs = this.#prefetch.hasSurplus ? 0 : POLL_WAIT; this.#wantsMessages; waitMs = POLL_WAIT) {
      const pace = this.#receivePace(failed);
      if (!receive.inDoubt) receive = this.#inDoubt.shift() ?? receive;
      const result = await this.#poll(receive, { ...this.#demand, waitMs }, pace);
      rejections = result instanceof SpoolraftError && mayBeFromGateway(result) ? rejections + 1 : 0;
      if (!(result instanceof SpoolraftError)) {
        if (result.items.length > 0) return;
        failed = undefined;
        continue;
      }
      failed = pace;
      if (result.kind === "receive_key_spent") return;
      const awaitsGateway = this.#hasReceived && rejections > 0 && rejections <= GATEWAY_ERRORS;
      if (rejections === 1) {
        await this.#sleep(ERROR_PAUSE); // A mistake in the configuration ends a new worker after the second one.
      } else if (!isTemporary(result) && !awaitsGateway) {
        throw result;
      } else if (result.kind === "rate_limited") {
        await this.#sleep(Math.min(result.retryAfterMs || ERROR_PAUSE, POLL_WAIT)); // The limit may be lifted.
      } else if (!this.#stopping) {
        this.#warn("Receiving failed and will be retried", result);
        await this.#sleep(ERROR_PAUSE);
      }
    }
    this.#setAside(receive);
    await this.#abandon();
  }

  /** Makes one attempt to store acks and to receive for their slots, unless messages come ahead. */
  async #refill(acks: Settle[]): Promise<boolean> {
    if (!this.#takesWork || this.#prefetch.hasSurplus) return false;
    const idle = Math.min(acks.length, this.#idle - this.#reserved);
    const demand = this.#prefetch.demand(idle, this.#held - acks.length, this.#batch.size);
    if (demand.count <= 0) return false;
    const pace = this.#transport.pace({
      lastStart: () => 0,
      end: () => this.#downloadEnd,
      firstTimeout: FAILOVER_AFTER,
    });
    const receive = this.#newReceive();
    const result = await this.#poll(receive, { ...demand, waitMs: 0, acks }, pace);
    if (receive.inDoubt) void this.#recover(receive, demand.count);
    return !(result instanceof SpoolraftError) && result.settled; // The next poll reports the cause of a failure.
  }

  /** Keeps the slots of a refill without a response, and repeats its receive until a node answers. Its acks need not wait. */
  async #recover(receive: Receive, count: number): Promise<void> {
    this.#reserved += count;
    let pace: Pace | undefined;
    while (this.#takesWork) {
      pace = this.#receivePace(pace);
      const result = await this.#poll(receive, { count, ahead: 0, waitMs: 0 }, pace);
      const isOutage = result instanceof SpoolraftError && isTemporary(result) && result.kind !== "rate_limited";
      if (!isOutage) break;
      await this.#sleep(ERROR_PAUSE);
    }
    this.#setAside(receive);
    this.#reserved -= count;
    this.#changed();
  }

  #setAside(receive: Receive): void {
    if (receive.inDoubt) this.#inDoubt.push(receive);
  }

  /** Releases whatever the attempts without a response have leased. */
  async #abandon(): Promise<void> {
    const abandoned = this.#inDoubt.splice(0).map((receive) => receive.abandon(SETTLE_GRACE + FAILOVER_AFTER));
    const error = (await Promise.all(abandoned)).find(Boolean);
    if (error) this.#warn("Messages may stay leased until their leases expire", error);
  }

  #receivePace(failed: Pace | undefined): Pace {
    // If no node has ever responded, the address may be wrong, so the first failure is reported early.
    const reportAt = now() + (failed || this.#transport.met ? REPORT_AFTER : ERROR_PAUSE);
    return this.#transport.pace({
      lastStart: () => Math.min(reportAt, this.#stoppedAt),
      end: () => this.#downloadEnd,
      firstTimeout: failed?.timedOut ? 2 * failed.timeout : FAILOVER_AFTER,
    });
  }

  /** A shutdown cuts a download short, because its leases can be found again by their key. */
  get #downloadEnd(): number {
    return this.#stoppedAt + POLL_WAIT + FAILOVER_AFTER;
  }

  /** Has the leases renewed. It resolves once each is known to hold or to be lost, or when the shutdown begins. */
  async #keep({ items, deadlines }: Grant, age: number, brief: boolean): Promise<Lease[]> {
    const leases = items.map((item, index) => new Lease(item.lease, deadlines[index]));
    for (const lease of leases) {
      lease.age = age;
      if (!brief) lease.noteFullLength();
      lease.confirm(lease.surelyLeft, brief ? EXTEND_BRIEF_AFTER : undefined);
      this.#renewer.leases.add(lease);
    }
    while (!this.#stopping && leases.some((lease) => lease.surelyLeft <= 0 && !lease.lost)) await sleep(TICK / 10);
    return leases;
  }

  /** The first `count` messages are for handlers that are idle, unless another receive has taken those. */
  #offer({ items, body, took, queueBackoff, aloneMs, maxResultBytes }: Grant, leases: Lease[], count: number): void {
    this.#batch.fit(items.length, took);
    this.#prefetch.noteResponse(items.length, count);
    const atOnce = Math.min(count, this.#idle);
    this.#occupying += items.length;
    const board = newBoard(items.length, maxResultBytes !== undefined);
    const offer = { ...board, at: now(), queueBackoff, aloneMs };
    const firstJob = this.#nextJob;
    for (const [index, { id, retries }] of items.entries()) {
      const prefetched = index >= atOnce;
      const job = { number: this.#nextJob++, id, retries, lease: leases[index], index, prefetched, offer };
      this.#jobs.set(job.number, job);
      this.#inspect(job, offer.at);
    }
    const isPooled = body.length < body.buffer.byteLength;
    const batch = (isPooled ? new Uint8Array(body) : body).buffer as ArrayBuffer;
    this.#post({ type: "offer", firstJob, batch, board, aloneMs, maxResultBytes }, [batch]);
  }

  async #renewAs(number: number, counts: boolean): Promise<void> {
    const job = this.#jobs.get(number);
    if (!job) return;
    await this.#renewer.renewAs(job.lease, counts);
    this.#inspectAll(now()); // A job whose lease is gone must not start.
    this.#post({ type: "renewed", job: number, counts });
  }

  #watch(): void {
    const time = now();
    const blockedFor = this.#blockedFor;
    // Of several handlers, any one may be blocking the others, so none is charged for that time.
    if (blockedFor > BLOCKED_AFTER && running.size > 1) this.#excuse(time - this.#watchedAt, blockedFor);
    this.#watchedAt = time;
    this.#inspectAll(time);
    if (this.#jobs.size > 0) this.#ping();
  }

  /** A loop that stays blocked is treated like a crash: its leases expire, and the server keeps those messages apart. */
  #excuse(ms: number, blockedFor: number): void {
    const hung = blockedFor >= this.plan.timeoutMs + 2 * CANCEL_GRACE;
    for (const job of this.#jobs.values()) {
      if (job.startedAt === undefined || job.cancelled === "timeout") continue;
      job.startedAt += ms;
      job.lease.suspended = hung;
    }
    if (hung)
      this.#reportStall("The event loop is blocked beyond timeoutMs, so leases are not renewed until it responds.");
  }

  #ping(): void {
    if (this.#pingedAt !== undefined) return;
    this.#pingedAt = now();
    this.#post({ type: "ping" });
  }

  #resume(): void {
    if (this.#stalled) for (const { lease } of this.#jobs.values()) lease.suspended = false;
    this.#stalled = false;
    this.#warnedOfStall = false;
    this.#pingedAt = undefined;
    this.#changed();
  }

  /** Handlers claim jobs from the front meanwhile. Withdrawing from the back keeps them from skipping one. */
  #inspectAll(time: number): void {
    for (const job of [...this.#jobs.values()].reverse()) this.#inspect(job, time);
  }

  #inspect(job: Job, time: number): void {
    const stage = Atomics.load(job.offer.stages, job.index);
    if (stage === Stage.succeeded) void this.#conclude(job.number, { op: "ack" });
    else if (stage === Stage.started) this.#inspectStarted(job);
    else this.#inspectOffered(job, time);
  }

  #inspectOffered(job: Job, time: number): void {
    const { number, id, lease, offer, index, prefetched } = job;
    offer.leaseEnds[index] = timeOrigin + lease.deadline;
    const { lost } = lease;
    const late = this.#isLate(job, time);
    const unwanted = lost || late || this.#stopping || this.#paused;
    if (!unwanted || !claim(offer.stages, index, Stage.withdrawn)) return;
    if (lost)
      this.#warn(
        `The lease of message ${id} ended before its handler could start. Unless the message was cancelled or the process was frozen, use a longer lease.`,
      );
    if (late && prefetched) this.#stall();
    else if (late) this.#reportStall();
    void this.#conclude(number, { op: lost ? "none" : "release" });
  }

  /** A job may wait at the gate for as long as the event loop responds. */
  #isLate({ offer, index, prefetched }: Job, time: number): boolean {
    const waited = Atomics.load(offer.atGate, index) ? this.#blockedFor : time - offer.at;
    return waited >= (prefetched ? START_AHEAD_WITHIN : START_WITHIN);
  }

  #inspectStarted(job: Job): void {
    const time = now();
    job.startedAt ??= time;
    running.add(job);
    this.#logOverrun(job);
    const timeoutAt = job.startedAt + this.plan.timeoutMs;
    const end = Math.min(timeoutAt, this.#drainDeadline);
    const why = time >= end ? (end === timeoutAt ? "timeout" : "shutdown") : job.lease.lost && "lost";
    if (why && why !== job.cancelled) {
      job.cancelled = why;
      this.#post({ type: "cancel", job: job.number, why });
    }
    if (time >= this.#abortedAt) {
      void this.#conclude(job.number, { op: "release" });
    } else if (time >= end + 2 * CANCEL_GRACE) {
      // A Worker whose event loop runs has abandoned the handler by now.
      const reason = `The handler timed out after ${this.plan.timeoutMs} ms, while the event loop was blocked.`;
      this.#reportStall();
      void this.#conclude(job.number, { op: "nack", reason });
    }
  }

  #logOverrun(job: Job): void {
    job.overrun ??= new Overrun(job.id);
    const text = job.overrun.warning(this.plan.leaseMs ?? job.lease.length);
    if (!text) return;
    if (this.#blockedFor > BLOCKED_AFTER) logDirectly(this.plan.queue, text);
    else this.#post({ type: "overrun", text });
  }

  /** Receives nothing until the event loop responds, and then nothing ahead at first. */
  #stall(): void {
    this.#stalled = true;
    this.#prefetch.reset();
    this.#ping();
  }

  #reportStall(warning = "The event loop was blocked for so long that messages were returned to the queue."): void {
    if (!this.#warnedOfStall) this.#warn(warning);
    this.#warnedOfStall = true;
    this.#stall();
  }

  /** Settles a job by the first verdict that it gets. A success frees its slot at once, and any other when it is stored. */
  async #conclude(number: number, verdict: Verdict): Promise<void> {
    const job = this.#jobs.get(number);
    if (!job) return;
    this.#jobs.delete(number);
    running.delete(job);
    if (verdict.op === "ack") {
      this.#freeSlot(job, job.offer.succeededAt[job.index]);
      await this.#settle(job, { op: "ack", output: verdict.output ?? pinnedResult(job.offer, job.index) });
    } else {
      await this.#settleUnsuccessful(job, verdict);
      this.#freeSlot(job, timeOrigin + now());
    }
    const isAwaited = verdict.op !== "ack" || job.offer.aloneMs > 0;
    if (isAwaited) this.#post({ type: "settled", job: number });
    this.#renewer.leases.delete(job.lease);
    this.#changed();
  }

  #freeSlot(job: Job, at: number): void {
    this.#occupying--;
    const took = Math.max(at - job.offer.takenAt[job.index], 0);
    if (hasStarted(job)) this.#prefetch.noteJob(took);
    this.#changed();
  }

  async #settleUnsuccessful(job: Job, verdict: Verdict): Promise<void> {
    if (verdict.holdMs) await this.#sleep(verdict.holdMs);
    if (verdict.op !== "nack") return this.#settle(job, verdict);
    return now() >= this.#drainDeadline ? this.#settle(job, { op: "release" }) : this.#retry(job, verdict);
  }

  async #retry(job: Job, { reason, delayMs }: Verdict): Promise<void> {
    const { queueBackoff } = job.offer;
    const usual = Math.min(1000 * 2 ** job.retries, LONGEST_BACKOFF) * (0.5 + Math.random() / 2);
    await this.#settle(job, { op: "nack", reason, delayMs: delayMs ?? (queueBackoff ? undefined : usual) });
  }

  async #settle(job: Job, { op, reason, delayMs, output }: Verdict): Promise<void> {
    const { id, lease } = job;
    if (op === "none") return;
    // An ack is worth trying even if the lease seems lost, because only the cluster knows.
    if (op !== "ack" && lease.lost) {
      return this.#warn(`The lease of message ${id} was lost, so it may be delivered again.`);
    }
    const start = now();
    const limits = {
      lastStart: () => Math.max(start, Math.min(lease.deadline, this.#drainDeadline)) + SETTLE_GRACE,
      firstTimeout: failoverWithin(lease.deadline),
    };
    const onDelay =
      output &&
      ((cause: SpoolraftError) =>
        this.#warn(`The result of message ${id} is not stored yet, and will be retried`, cause));
    const error = await this.#settler.settle({ lease: lease.token, op, reason, delayMs, output }, limits, onDelay);
    if (!error) return;
    if (output && error.kind === "results_disabled") return this.#settle(job, { op: "ack" });
    if (output && error.status === TOO_LARGE) {
      this.#warn(`The result of message ${id} is too large, so the message fails`, error);
      return this.#settle(job, { op: "fail", reason: `The result is too large: ${error.message}` });
    }
    this.#warn(`The ${op} of message ${id} failed, so it may be delivered again`, error);
  }
}
