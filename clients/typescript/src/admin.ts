import { randomUUID } from "node:crypto";
import { checkMs, checkOptions, checkText } from "./check.js";
import { type ClientOptions, type Config, configure } from "./config.js";
import type { Inspected } from "./delivery.js";
import { hasKind, OutcomeUnknownError, requestError } from "./errors.js";
import type { Fields } from "./link.js";
import { encode, encodeTime, type MessageOptions } from "./message.js";
import { checkMiddleware, type Middleware } from "./middleware.js";
import { expectStatus, flag, preferring, Requests, resource } from "./requests.js";
import type * as api from "./resources.js";
import { History } from "./retry.js";
import { idOf, namesMessage, Status } from "./status.js";
import { now, sleepUntil, TICK } from "./time.js";
import { type Request, Transport } from "./transport.js";

/** The longest time between two looks at a running job, in milliseconds. */
const MAX_JOB_PAUSE = 1000;

/** A client's type parameter maps the names of queues and topics to their payload types. This default allows all. */
export type AnyPayloads = Record<string, unknown>;
export type Name<P> = keyof P & string;

export interface CallOptions {
  /** Ends the whole call with its retries. The class of the error still says what became of the change. */
  signal?: AbortSignal;
}

export interface DeleteOptions extends CallOptions {
  /** Accepts that it does not exist, which also makes the deletion safe to retry. */
  missingOk?: boolean;
}

export interface UpdateOptions extends CallOptions {
  /** Lets the change delete messages or results, or forget deduplication keys. Otherwise that throws `would_lose`. */
  force?: boolean;
}

export interface ReplaceOptions extends CallOptions {
  /** Lets the call remove the settings that it omits. Otherwise that throws `would_lose`. */
  replace?: boolean;
}

interface HandleOptions extends CallOptions {
  /** Gives each stored message a `handle`, for `inspect`, `cancel` and `runNow`. */
  handles?: boolean;
}

/** `id` is a message id, a stable id or a publish id. A key can be found until its window ends. */
export type Lookup = { id: string; dedupKey?: never } | { dedupKey: string; id?: never };

/** The result of `cancelGroup`, as message ids, newest first. */
export interface Cancellation {
  cancelled: string[];
  /** They were leased, and were left alone. */
  running: string[];
  /**
   * They were delivered, replaced or removed after they were listed, possibly by an attempt of this call whose response
   * was lost. `find` tells which.
   */
  changed: string[];
}

export type ScheduleDefinition<Q extends string = string, T = unknown> = Omit<
  MessageOptions,
  "dedupKey" | "traceparent" | "deliverAt"
> &
  ({ cron: string; timeZone?: string; everyMs?: never } | { everyMs: number; cron?: never; timeZone?: never }) &
  ({ queue: Q; topic?: never } | { topic: Q; queue?: never }) & {
    payload?: T;
    /** No tick is earlier, and `everyMs` counts from it. */
    startAt?: Date;
    /** Every tick is earlier. */
    endAt?: Date;
    /** Which of the ticks that an outage has delayed by over a minute are sent. The default is "latest". */
    missed?: "latest" | "all" | "skip";
  };

/** The methods of a Client that manage queues, topics and schedules. */
export class Admin<P extends object> {
  readonly #transport: Transport;
  /** @internal */
  readonly requests: Requests;
  readonly #middleware: readonly Middleware[];

  constructor(options: ClientOptions = {}) {
    this.#transport = new Transport(configure(options));
    this.requests = new Requests(this.config.spool);
    const { middleware = [] } = options;
    checkMiddleware(middleware);
    this.#middleware = [...middleware];
  }

  /** @internal */
  get middlewareChain(): readonly Middleware[] {
    return this.#middleware;
  }

  /** @internal It is not a field, so that printing a client does not show the API key. */
  get transport(): Transport {
    return this.#transport;
  }

  /** @internal */
  get config(): Config {
    return this.transport.config;
  }

  /** Closes idle connections, which is optional because they do not keep the process alive. */
  close(): void {
    this.transport.close();
  }

  /** @internal */
  call<T>(request: Request<T>, options: CallOptions = {}, history?: History): Promise<T> {
    checkOptions(options, "signal");
    return this.transport.call(request, this.transport.pace(options), history);
  }

  /** @internal Reads all pages, or as many as `limit` items need. */
  async list<T>(path: string, query: Fields, options?: CallOptions, limit = Infinity): Promise<T[]> {
    const items: T[] = [];
    let page: api.Page<T> | undefined;
    do {
      page = await this.#page<T>(
        path,
        { ...query, limit: Math.min(limit - items.length, 1000), after: page?.next },
        options,
      );
      items.push(...page.items);
    } while (page.next && items.length < limit);
    return items;
  }

  #page<T>(path: string, query: Fields, options?: CallOptions): Promise<api.Page<T>> {
    return this.call({ ...resource<api.Page<T>>("GET", path, "items"), query }, options);
  }

  async #delete(what: string, path: string, options: DeleteOptions = {}, status = 204): Promise<void> {
    checkOptions(options, "missingOk", "signal");
    const { missingOk = false, signal } = options;
    try {
      await this.call({ method: "DELETE", path, idempotent: missingOk, read: expectStatus(status) }, { signal });
    } catch (error) {
      if (!missingOk || !hasKind(error, `${what}_not_found`)) throw error;
    }
  }

  /**
   * Creates a queue. With `existOk`, an existing queue gets the given settings and keeps its others. If that would delete
   * messages or forget deduplication keys, it throws `queue_exists`, and `updateQueue` has to force the change.
   */
  async createQueue(
    queue: string,
    settings: api.QueueSettings = {},
    options: CallOptions & { existOk?: boolean } = {},
  ): Promise<api.Queue> {
    checkOptions(options, "existOk", "signal");
    const { existOk = false, signal } = options;
    const request = resource<api.Queue>("PUT", this.requests.queue(queue), "uid", settings);
    try {
      return await this.call({ ...request, idempotent: existOk }, { signal });
    } catch (error) {
      if (!hasKind(error, "queue_exists")) throw error;
      if (!existOk) {
        requestError(error).message += " To create or update it, pass existOk: true.";
        throw error;
      }
      if (Object.values(settings).every((value) => value === undefined)) return this.getQueue(queue, { signal });
      const losses = await this.#losses(queue, settings, { signal });
      if (losses.length === 0) return this.call({ ...request, method: "PATCH" }, { signal });
      requestError(error).message +=
        ` Changing it ${losses.join(", and ")}. To accept that, call updateQueue with force: true.`;
      throw error;
    }
  }

  async #losses(queue: string, settings: api.QueueSettings, options: CallOptions): Promise<string[]> {
    try {
      return await this.call(this.requests.queueLosses(queue, settings), options);
    } catch (error) {
      requestError(error).message +=
        " The queue exists, and was not changed, because the request for its losses failed. To change it without that check, call updateQueue with force: true.";
      throw error;
    }
  }

  /** Changes the given settings, and removes those that are `null`. */
  async updateQueue(queue: string, settings: api.QueueSettings, options?: UpdateOptions): Promise<api.Queue> {
    return this.#update(resource<api.Queue>("PATCH", this.requests.queue(queue), "uid", settings), options);
  }

  #update<T>(request: Request<T>, { force, ...options }: UpdateOptions = {}): Promise<T> {
    return this.call(preferring({ ...request, idempotent: false }, { "no-loss": !force }), options);
  }

  /** Returns a queue with its `settings` and `stats`. */
  async getQueue(queue: string, options?: CallOptions): Promise<api.Queue> {
    return this.call(resource<api.Queue>("GET", this.requests.queue(queue), "uid"), options);
  }

  /** Deletes a queue with its messages and deduplication keys. */
  async deleteQueue(queue: string, options?: DeleteOptions): Promise<void> {
    return this.#delete("queue", `${this.requests.queue(queue)}?mode=force`, options, 202);
  }

  /** Discards all messages or one tenant's, even leased ones, and returns their number. A tenant's kept results go too, but deduplication keys stay. */
  async purgeQueue(queue: string, options: CallOptions & { tenant?: string } = {}): Promise<number> {
    checkOptions(options, "tenant", "signal");
    return (await this.#runJob("purge", queue, { action: "discard" }, options)).done;
  }

  /** Moves all dead letters or one tenant's back to the queues that they failed in, and waits for the end. */
  async redriveQueue(
    queue: string,
    options: CallOptions & { tenant?: string; perSecond?: number } = {},
  ): Promise<api.Job> {
    checkOptions(options, "tenant", "perSecond", "signal");
    return this.#runJob("redrive", queue, { action: "move", toOrigin: true, perSecond: options.perSecond }, options);
  }

  async #runJob(name: string, queue: string, order: object, options: CallOptions & { tenant?: string }) {
    const { tenant, signal } = options;
    if ("tenant" in options) checkText("tenant", tenant); // An unset variable must not select every tenant.
    const path = `${this.requests.queue(queue)}/jobs/${name}-${randomUUID().slice(-12)}`;
    const request = resource<api.Job>("PUT", path, "done", { ...order, tenant });
    const history = new History();
    for (let pause = TICK; ; pause = Math.min(1.5 * pause, MAX_JOB_PAUSE)) {
      const job = await this.call(request, { signal }, history);
      if (job.status === "stopped") {
        throw new OutcomeUnknownError(`The ${name} was stopped after ${job.done} messages. Repeat it for the rest.`);
      }
      if (job.status !== "running") return job;
      history.unknown = true; // The job continues even if a later request fails.
      const nextLook = now() + pause;
      await sleepUntil(() => (signal?.aborted ? 0 : nextLook));
    }
  }

  /** Returns the tenants that have the most waiting messages, largest first. `limit` is at most 1,000. */
  async listTenants(queue: string, options: CallOptions & { limit?: number } = {}): Promise<api.Tenant[]> {
    checkOptions(options, "limit", "signal");
    const { limit = 100, signal } = options;
    const path = `${this.requests.queue(queue)}/tenants`;
    return (await this.#page<api.Tenant>(path, { limit, order: "backlog" }, { signal })).items;
  }

  /** Lists up to 1,000 messages without payloads or leases. For the next page, pass the last id as `after`. */
  async listMessages(
    queue: string,
    options: HandleOptions & {
      tenant?: string;
      /** A group of the `tenant`, or of the messages without one. */
      group?: string;
      state?: api.MessageState;
      limit?: number;
      after?: string;
    } = {},
  ): Promise<api.MessageInfo[]> {
    checkOptions(options, "tenant", "group", "state", "limit", "after", "handles", "signal");
    const { signal, handles, ...filter } = options;
    const query = { ...filter, handle: flag(handles) };
    return (await this.#page<api.MessageInfo>(`${this.requests.queue(queue)}/messages`, query, { signal })).items;
  }

  /** Lists the finished messages that a queue keeps, newest first and without results. `limit` is 100 by default. */
  async listResults(
    queue: string,
    options: CallOptions & {
      tenant?: string;
      group?: string;
      state?: api.FinishedMessage["state"];
      limit?: number;
    } = {},
  ): Promise<api.FinishedMessage[]> {
    checkOptions(options, "tenant", "group", "state", "limit", "signal");
    const { tenant, group, state, limit = 100, signal } = options;
    if ("tenant" in options) checkText("tenant", tenant); // An unset variable must not select every tenant.
    return this.list(`${this.requests.queue(queue)}/results`, { tenant, group, state }, { signal }, limit);
  }

  /** Searches the spool for a message, follows it through its moves, and says how it ended. */
  async find(lookup: Lookup, options: HandleOptions = {}): Promise<api.Trail> {
    checkOptions(options, "handles", "signal");
    const { handles, signal } = options;
    checkOptions(lookup, "id", "dedupKey");
    const { id, dedupKey } = lookup;
    if ((id === undefined) === (dedupKey === undefined)) throw new TypeError("Pass either id or dedupKey.");
    const trail = await this.call(this.requests.find(id, dedupKey, handles), { signal });
    return { ...trail, publishes: trail.publishes ?? [] };
  }

  /** Reads a stored message without leasing it. After the error `stale_token`, look for the message again. */
  async inspect<T = unknown>(handle: string, options?: CallOptions): Promise<Inspected<T>> {
    return this.call(this.requests.inspection<T>(handle), options);
  }

  // The formatters of test frameworks call any method named `inspect`, unless an object has one of these two hooks.
  // Each result selects the default format.

  /** @internal */
  [Symbol.for("chai/inspect")](): undefined {}

  /** @internal */
  [Symbol.for("nodejs.util.inspect.custom")](): this {
    return this;
  }

  /**
   * Discards a message that waits or runs, whose worker notices that within five seconds. It takes what a send
   * returned, or `{ id }` with an id or a result token. A message that has ended stays as it is, so check the `state` of
   * the status. A bare id works too, but the compiler cannot tell it from a handle.
   *
   * With a handle, it discards a message in any state and returns nothing. If a response is then lost, the retry gets
   * `stale_token` and throws an OutcomeUnknownError. `find` tells what happened.
   */
  cancel(message: { id: string; resultToken?: string }, options?: CallOptions): Promise<Status>;
  cancel(idOrHandle: string, options?: CallOptions): Promise<void>;
  async cancel(message: string | { id: string }, options?: CallOptions): Promise<unknown> {
    const isHandle = typeof message !== "object" && !namesMessage(String(message));
    if (isHandle) return this.call(this.requests.discardByHandle(message), options);
    return new Status(await this.call(this.requests.cancel(idOf(message)), options));
  }

  /** Ends a message's backoff, delay or wait for its delivery time. It keeps its retry count. */
  async runNow(handle: string, options?: CallOptions): Promise<void> {
    return this.call(this.requests.runNow(handle), options);
  }

  /**
   * Discards the messages of a group that are not leased, including delayed and failed ones. It lists the group once and
   * discards by handle, so its retries cannot remove a later send. Another call is a new cancellation. A group belongs
   * to its tenant, so pass the `tenant` with which the messages were sent.
   */
  async cancelGroup(
    queue: string,
    group: string,
    options: CallOptions & { tenant?: string } = {},
  ): Promise<Cancellation> {
    checkOptions(options, "tenant", "signal");
    checkText("group", group); // Without the filter, the listing would have every message.
    const path = `${this.requests.queue(queue)}/messages`;
    const { tenant, ...call } = options;
    const listed = await this.list<api.MessageInfo & { handle: string }>(path, { tenant, group, handle: "true" }, call);
    const result: Cancellation = { cancelled: [], running: [], changed: [] };
    const history = new History();
    // The newest goes first, because discarding a group's first message makes the next one deliverable.
    for (const { id, state, handle } of listed.reverse()) {
      if (state === "pending") {
        result.running.push(id);
        continue;
      }
      try {
        await this.call(this.requests.discardByHandle(handle), call, history);
        result.cancelled.push(id);
        history.unknown = true; // The cancellation has taken effect in part, even if a later request fails.
      } catch (error) {
        if (!hasKind(error, "stale_token")) throw error;
        result.changed.push(id);
      }
    }
    return result;
  }

  /** Creates a topic, or accepts an existing one with equal settings. */
  async createTopic(topic: string, settings: api.TopicSettings = {}, options?: CallOptions): Promise<api.Topic> {
    return this.call(resource<api.Topic>("PUT", this.requests.topic(topic), "uid", settings), options);
  }

  /** Changes the given settings. */
  async updateTopic(topic: string, settings: api.TopicSettings, options?: UpdateOptions): Promise<api.Topic> {
    return this.#update(resource<api.Topic>("PATCH", this.requests.topic(topic), "uid", settings), options);
  }

  /** Returns a topic with its `settings`, `stats` and `subscriptions`. */
  async getTopic(topic: string, options?: CallOptions): Promise<api.Topic> {
    return this.call(resource<api.Topic>("GET", this.requests.topic(topic), "uid"), options);
  }

  /** Returns all topics by name, without their subscriptions. */
  async listTopics(options?: CallOptions): Promise<api.Topic[]> {
    return this.list(`${this.requests.spool}/topics`, {}, options);
  }

  /** Deletes a topic with its subscriptions and deduplication keys. Its copies stay in their queues. */
  async deleteTopic(topic: string, options?: DeleteOptions): Promise<void> {
    return this.#delete("topic", this.requests.topic(topic), options);
  }

  /**
   * Copies later publishes that match the filter to a queue. It replaces that queue's earlier subscription, but fails
   * rather than remove one of its settings without `replace`. `removeFilter` allows that only for the filter.
   */
  async subscribe(
    topic: string,
    queue: string,
    settings: api.SubscriptionSettings = {},
    { removeFilter, replace, ...options }: ReplaceOptions & { removeFilter?: boolean } = {},
  ): Promise<api.Subscription> {
    const { filter, ...rest } = settings;
    let body = JSON.stringify(removeFilter ? { ...rest, filter: filter ?? null } : settings, (_, value) => {
      if (typeof value === "bigint" || (typeof value === "number" && Math.abs(value) > Number.MAX_SAFE_INTEGER)) {
        throw new TypeError(`JavaScript rounds numbers as large as ${value}. Pass the filter as JSON text.`);
      }
      return value;
    });
    if (typeof filter === "string") {
      JSON.parse(filter); // It throws unless the text is one value.
      body = JSON.stringify({ filter: 0, ...rest }).replace("0", () => filter);
    }
    const request = resource<api.Subscription>("PUT", this.requests.subscription(topic, queue), "queue", body);
    return this.call(preferring(request, { "keep-filter": !removeFilter && !replace, "no-loss": !replace }), options);
  }

  /** Stops copying a topic's messages to a queue. The queue keeps the copies that it has. */
  async unsubscribe(topic: string, queue: string, options?: DeleteOptions): Promise<void> {
    return this.#delete("subscription", this.requests.subscription(topic, queue), options);
  }

  /** Creates or replaces a schedule. An equal one changes nothing and a pause stays, so call it at every start. */
  async putSchedule<Q extends Name<P>>(
    name: string,
    definition: ScheduleDefinition<Q, P[Q]>,
    { replace, ...options }: ReplaceOptions = {},
  ): Promise<api.Schedule> {
    checkOptions(
      definition,
      "cron",
      "timeZone",
      "everyMs",
      "startAt",
      "endAt",
      "queue",
      "topic",
      "missed",
      "payload",
      "attributes",
      "group",
      "tenant",
      "delayMs",
      "priority",
    );
    const { cron, timeZone, everyMs, startAt, endAt, queue, topic, missed, payload = "", ...message } = definition;
    checkMs("everyMs", everyMs);
    if (everyMs && everyMs % 1000 !== 0) throw new TypeError(`everyMs must be a multiple of 1000, but is ${everyMs}.`);
    const { fields, body } = encode({ ...message, payload });
    const timing = { cron, timeZone, everySeconds: everyMs && everyMs / 1000, missed };
    const period = { startAt: encodeTime("startAt", startAt), endAt: encodeTime("endAt", endAt) };
    const { delayMs, priority, attributes } = message; // The fields of a message omit these if they are empty.
    const given = { ...fields, delaySeconds: fields.delaySeconds ?? delayMs, priority, attributes };
    const all = { ...timing, ...period, ...given, queue, topic, payloadBase64: body.toString("base64") };
    const request = resource<api.Schedule>("PUT", this.requests.schedule(name), "state", all);
    return this.call(preferring(request, { "no-loss": !replace }), options);
  }

  /** Returns a schedule with its `state`, `lastTick` and `nextTicks`. */
  async getSchedule(name: string, options?: CallOptions): Promise<api.Schedule> {
    return this.call(resource<api.Schedule>("GET", this.requests.schedule(name), "state"), options);
  }

  /** Returns the schedules by name: all, or those whose names have a `prefix`, or those of a `tenant`. */
  async listSchedules(options: CallOptions & { prefix?: string; tenant?: string } = {}): Promise<api.Schedule[]> {
    checkOptions(options, "prefix", "tenant", "signal");
    const { prefix, tenant, signal } = options;
    if ("tenant" in options) checkText("tenant", tenant); // An unset variable must not select every tenant's schedules.
    if ("prefix" in options) checkText("prefix", prefix);
    const path = prefix || tenant ? "find-schedules" : "schedules";
    return this.list(`${this.requests.spool}/${path}`, { prefix, tenant }, { signal });
  }

  /** Stops a schedule until it is resumed. It stores no message after this has resolved. */
  async pauseSchedule(name: string, options?: CallOptions): Promise<api.Schedule> {
    return this.call(resource<api.Schedule>("POST", `${this.requests.schedule(name)}/pause`, "state"), options);
  }

  /** Ends a pause, without sending the ticks that fell into it. Those that were due before it are sent. */
  async resumeSchedule(name: string, options?: CallOptions): Promise<api.Schedule> {
    return this.call(resource<api.Schedule>("POST", `${this.requests.schedule(name)}/resume`, "state"), options);
  }

  /** Deletes a schedule. The messages that it has sent stay in their queues. */
  async deleteSchedule(name: string, options?: DeleteOptions): Promise<void> {
    return this.#delete("schedule", this.requests.schedule(name), options);
  }
}
