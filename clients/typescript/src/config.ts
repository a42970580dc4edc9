import type { SecureContextOptions } from "node:tls";
import { checkMs, checkOptions, checkText } from "./check.js";
import { variable } from "./environment.js";
import type { Middleware } from "./middleware.js";

export interface ClientOptions {
  /** The address of every node, as a list or with commas. The default is the variable SPOOLER_API. */
  nodes?: string | readonly string[];
  /** The default is the variable SPOOLER_KEY. */
  apiKey?: string;
  /** The default is the variable SPOOLER_SPOOL, or "default". */
  spool?: string;
  /** How long one attempt waits for a silent node, not counting a long poll. The default is 10 seconds. */
  timeoutMs?: number;
  /** How long temporary failures are retried. The default is a minute, and 0 turns retries and failover off. */
  retryForMs?: number;
  /** Starts with the first node instead of a random one. */
  inOrder?: boolean;
  /** Looks for the leader among `nodes` in the background, and writes there. The default is true. */
  preferLeader?: boolean;
  /** A private CA or a client certificate. */
  tls?: Pick<SecureContextOptions, "ca" | "cert" | "key" | "passphrase" | "pfx">;
  /** Wraps the client's sends and the handlers of its workers. The first is the outermost. */
  middleware?: readonly Middleware[];
}

/** It is plain data, so that it can be passed to another thread. */
export interface Config extends Required<Omit<ClientOptions, "middleware">> {
  nodes: readonly string[];
}

export function configure(options: ClientOptions): Config {
  checkOptions(
    options,
    "nodes",
    "apiKey",
    "spool",
    "timeoutMs",
    "retryForMs",
    "inOrder",
    "preferLeader",
    "tls",
    "middleware",
  );
  const { nodes = variable("SPOOLER_API"), apiKey = variable("SPOOLER_KEY") } = options;
  const { spool = variable("SPOOLER_SPOOL") ?? "default" } = options;
  const { timeoutMs = 10_000, retryForMs = 60_000, inOrder = false, preferLeader = true, tls = {} } = options;
  if (!nodes?.length) throw new TypeError("There is no API address. Pass nodes, or set SPOOLER_API.");
  if (!apiKey) throw new TypeError("There is no API key. Pass apiKey, or set SPOOLER_KEY.");
  if (/[^!-~]/.test(apiKey)) {
    throw new TypeError("The API key contains a space or a special character, probably copied by accident.");
  }
  checkText("spool", spool);
  checkMs("timeoutMs", timeoutMs);
  checkMs("retryForMs", retryForMs, { zero: true, infinite: true });
  checkOptions(tls, "ca", "cert", "key", "passphrase", "pfx");
  const addresses = (typeof nodes === "string" ? nodes.split(",") : nodes).map(parseNode);
  return { nodes: addresses, apiKey, spool, timeoutMs, retryForMs, inOrder, preferLeader, tls };
}

function parseNode(address: string): string {
  const url = URL.parse(address);
  if (url?.username || url?.password) {
    throw new TypeError("An API address cannot carry a user name or password. Pass the API key as apiKey.");
  }
  if (!url || !/^https?:$/.test(url.protocol) || url.port === "0" || url.search || url.hash) {
    throw new TypeError(`The API address is ${JSON.stringify(address)}, but it must look like http://127.0.0.1:8080.`);
  }
  return url.origin + url.pathname.replace(/(\/v1)?\/*$/, "");
}
