// Single HTTP exchanges. They use node:http, because fetch hides whether a failed request was ever sent.

import http from "node:http";
import https from "node:https";
import { createSecureContext, type TLSSocket } from "node:tls";
import { urlToHttpOptions } from "node:url";
import type { Config } from "./config.js";
import { describe, OutcomeUnknownError, UnavailableError } from "./errors.js";
import { Failure, Pace } from "./retry.js";
import { clamp, clearInterval, now, setInterval, TICK } from "./time.js";

export const CONNECT_TIMEOUT = 3000;
/** The upload of a larger body may outlast a timeout. */
export const LARGE_BODY = 32 << 10;
const SLOWEST_LINK = 4; // bytes per millisecond
const MAX_BUFFERED = 300_000;
const IDLE_TIMEOUT = 30_000; // This is less than what nodes and common load balancers allow.
/** How often timeouts may close the idle connections, whose handshakes can cause further timeouts. */
const RECONNECT_EVERY = 30_000;

export type Fields = Record<string, string | number | undefined>;

export interface Head {
  status: number;
  headers: Record<string, string | undefined>;
  /** When the headers arrived. */
  began: number;
}

export interface Response extends Head {
  body: Buffer;
}

export interface Exchange {
  method: string;
  path: string;
  query?: Fields;
  headers?: Fields;
  body?: Buffer;
  /** Repeating it cannot make it take effect twice. */
  idempotent: boolean;
  /** How long the server may hold it on purpose. */
  wait?: number;
  /** It is called once the node may get the request. */
  onLeave?: () => void;
  /** It is called repeatedly while the body of a 200 arrives. */
  onProgress?: (head: Head) => void;
  /** It changes nothing, although it is no GET. */
  readOnly?: boolean;
}

export function isChange({ method, readOnly }: Exchange): boolean {
  return method !== "GET" && !readOnly;
}

/** The connections to one node. */
export class Link {
  readonly #target: http.RequestOptions;
  readonly #prefix: string;
  readonly #secure: boolean;
  readonly #agent: http.Agent;
  readonly #config: Config;
  #reconnectedAt = -Infinity;

  constructor(
    readonly address: string,
    config: Config,
  ) {
    const url = new URL(address);
    const { protocol, hostname, port } = urlToHttpOptions(url);
    const pool = { keepAlive: true, timeout: IDLE_TIMEOUT };
    this.#config = config;
    this.#secure = protocol === "https:";
    this.#agent = this.#secure
      ? new https.Agent({ ...pool, secureContext: createSecureContext(config.tls) })
      : new http.Agent(pool);
    this.#target = { protocol, hostname, port, agent: this.#agent };
    this.#prefix = address.slice(url.origin.length);
  }

  closeIdle(): void {
    for (const socket of Object.values(this.#agent.freeSockets).flat()) socket?.destroy();
  }

  /** After a timeout, the idle connections may be dead too, and each would cost another one. */
  #leaveConnections(): void {
    if (now() < this.#reconnectedAt + RECONNECT_EVERY) return;
    this.#reconnectedAt = now();
    this.closeIdle();
  }

  /** Returns the response of a node that is alive. */
  async probe(timeout: number): Promise<Response | undefined> {
    const request = { method: "HEAD", path: "/v1/features", idempotent: true };
    const response = await this.exchange(request, timeout, new Pace(this.#config));
    return response instanceof Failure || response.status >= 500 ? undefined : response;
  }

  /** Gives up after `timeout` without progress, or at the end of `pace`. */
  exchange(request: Exchange, timeout: number, pace: Pace): Promise<Response | Failure> {
    return new Promise((resolve) => {
      const outgoing = this.#open(request);
      let connected = false;
      let head: Head | undefined;
      let ended = false;
      let patience = Math.min(timeout, CONNECT_TIMEOUT);
      let checkedAt = now();
      let bufferedUntil = 0;
      let probeAt = 0;

      const progress = () => {
        patience = timeout + (head ? 0 : (request.wait ?? 0));
        checkedAt = now();
      };
      const finish = (result: Response | Failure) => {
        if (ended) return;
        ended = true;
        clearInterval(watch);
        if (result instanceof Failure || !outgoing.writableEnded) outgoing.destroy();
        resolve(result);
      };
      const fail = (cause: unknown, timedOut = false) => {
        const failure = this.#failure(request, connected, cause, timedOut);
        failure.untrusted = !connected && Boolean((outgoing.socket as TLSSocket | null)?.authorizationError);
        finish(failure);
      };
      const watch = setInterval(async () => {
        const overdue = patience <= 0 || pace.limits.signal?.reason?.name === "TimeoutError";
        if (connected && overdue) this.#leaveConnections();
        if (now() >= pace.end) return fail(pace.limits.signal?.reason ?? "the call ran out of time");
        if (patience <= 0) return fail("the request timed out", true);
        // The event loop may have been blocked, so the sockets are read once more before this can end the request.
        patience -= Math.min(now() - checkedAt, timeout / 2);
        checkedAt = now();
        if (head?.status === 200) request.onProgress?.(head);
        // Buffers hide the progress of an upload, so a probe counts as progress while the body may be in them.
        if (head || checkedAt < probeAt || checkedAt >= bufferedUntil || patience > 0.75 * timeout) return;
        probeAt = checkedAt + timeout / 4;
        if (await this.probe(timeout)) progress();
      }, TICK);
      const sent = () => {
        progress();
        bufferedUntil = now() + bufferedFor(request, pace);
      };
      const write = (rest: Buffer | undefined) => {
        if (ended) return;
        if (connected) sent();
        if (!rest || rest.length <= 2 * LARGE_BODY) outgoing.end(rest);
        else outgoing.write(rest.subarray(0, 2 * LARGE_BODY), (error) => error || write(rest.subarray(2 * LARGE_BODY)));
      };
      const onConnect = () => {
        if (ended) return;
        connected = true;
        request.onLeave?.();
        sent();
      };

      outgoing.on("error", fail);
      outgoing.on("socket", (socket) => {
        if (request.method === "HEAD") {
          // A probe must not delay the end of the process.
          socket.unref();
          watch.unref();
        }
        if (!socket.writable) return fail("the node had closed the connection");
        // Node's probes end a connection after eleven silent seconds. The agent turns them on again when it is idle.
        if (!this.#isExpendable(request)) socket.setKeepAlive(false);
        if (socket.connecting) socket.once(this.#secure ? "secureConnect" : "connect", onConnect);
        else onConnect();
        // Node holds the bytes back until it is connected. HTTP mocks connect only once they have the request.
        write(request.body);
      });
      outgoing.on("response", (incoming) => {
        const pieces: Buffer[] = [];
        const arrived = {
          status: incoming.statusCode ?? 0,
          headers: incoming.headers as Head["headers"],
          began: now(),
        };
        head = arrived;
        if (Number(arrived.headers["content-length"]) > LARGE_BODY) outgoing.socket?.setKeepAlive(false);
        progress();
        incoming.on("error", fail);
        incoming.on("data", (piece) => {
          pieces.push(piece);
          progress();
        });
        incoming.on("end", () => finish({ ...arrived, body: Buffer.concat(pieces) }));
      });
    });
  }

  /** Reports whether a request is safe and cheap to repeat, and whether the client would repeat it. */
  #isExpendable({ idempotent, body, wait, query, readOnly }: Exchange): boolean {
    const strandsLeases = wait !== undefined && !readOnly && !query?.receiveKey;
    return idempotent && !strandsLeases && (body?.length ?? 0) <= LARGE_BODY && this.#config.retryForMs > 0;
  }

  #open({ method, path, query = {}, headers = {}, body }: Exchange): http.ClientRequest {
    const search = new URLSearchParams(defined(query)).toString();
    const all = { ...headers, Authorization: `Bearer ${this.#config.apiKey}`, "Content-Length": body?.length };
    return (this.#secure ? https : http).request({
      ...this.#target,
      method,
      path: this.#prefix + path + (search && `?${search}`),
      headers: defined(all),
    });
  }

  #failure(request: Exchange, connected: boolean, cause: unknown, timedOut: boolean): Failure {
    const why = describe(cause);
    if (!connected) {
      const message = `${this.address} could not be reached, so nothing was sent: ${why}`;
      return new Failure(new UnavailableError(message, { cause }), { timedOut });
    }
    const error = isChange(request)
      ? new OutcomeUnknownError(`No response arrived from ${this.address}, so the outcome is unknown: ${why}`, {
          cause,
        })
      : new UnavailableError(`No response arrived from ${this.address}: ${why}`, { cause });
    return new Failure(error, { timedOut });
  }
}

function defined(fields: Fields): Record<string, string> {
  const result: Record<string, string> = {};
  for (const [name, value] of Object.entries(fields)) {
    if (value !== undefined) result[name] = String(value);
  }
  return result;
}

/** Returns how long a written body may wait in the buffers of the system or of a proxy. */
function bufferedFor({ body, idempotent }: Exchange, { attempts, config, timeout }: Pace): number {
  if (!body || body.length <= LARGE_BODY) return 0;
  // Only this connection may be dead, so a retry must fit.
  const retry = attempts === 1 && idempotent && config.retryForMs >= 4 * timeout;
  return Math.min(body.length / SLOWEST_LINK, MAX_BUFFERED, retry ? config.retryForMs / 2 : Infinity);
}

/** The size of a batch that the link is expected to carry in the time `target`. */
export class BatchLimit {
  size: number;

  constructor(private readonly range: { least: number; first: number; most: number; target: number }) {
    this.size = range.first;
  }

  /** Notes a finished transfer. A quick one never lowers the limit, because its time is mostly latency. */
  fit(size: number, took: number): void {
    const { least, most, target } = this.range;
    const fitting = Math.floor((size * target) / Math.max(took, 0.001));
    if (took > target || fitting > this.size) this.size = clamp(fitting, least, most);
  }

  /** Notes a transfer that timed out. */
  shrink(size: number): void {
    this.size = clamp(Math.floor(size / 4), this.range.least, this.range.first);
  }
}
