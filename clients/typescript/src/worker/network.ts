// Node keeps its defaults for connections per thread. The engines' thread gets the application's as plain data,
// whether a flag, a preloaded module or the application itself has set them.

import dns from "node:dns";
import http from "node:http";
import net from "node:net";
import tls from "node:tls";
import { isDeepStrictEqual } from "node:util";

/** A module may treat a connection that names its own CAs differently. */
type AddedCAs = Record<"toDefault" | "toOwn", string[]>;

export interface NetworkDefaults {
  resultOrder: ReturnType<typeof dns.getDefaultResultOrder>;
  selectsFamily: boolean;
  familyTimeout: number;
  tls: Record<string, string>;
  cas?: string[];
  addedCAs?: AddedCAs;
  rejectUnauthorized: string;
}

/** Returns the flags for the settings that a running thread cannot change. */
export function threadFlags(): string[] {
  const given = [...(process.env.NODE_OPTIONS ?? "").split(" "), ...process.execArgv];
  const inherited = /^--(insecure-http-parser|no-warnings|(disable-warning|tls-keylog)=[^"]+)$/;
  return [`--max-http-header-size=${http.maxHeaderSize}`, ...given.filter((flag) => inherited.test(flag))];
}

/** Returns the CAs that a module adds by wrapping createSecureContext, as those for a system's or a company's CAs do. */
function addedCAs(options: tls.SecureContextOptions): string[] {
  const native = Object.getPrototypeOf(tls.createSecureContext({}).context ?? {});
  const add = native?.addCACert;
  if (!add) return []; // Another runtime may lack it.
  const added: string[] = [];
  native.addCACert = function (ca: string | Uint8Array) {
    added.push(Buffer.from(ca).toString());
    return add.call(this, ca);
  };
  try {
    tls.createSecureContext(options);
  } finally {
    native.addCACert = add;
  }
  return added;
}

const { createSecureContext } = tls;

function addCAs({ toDefault, toOwn }: AddedCAs): void {
  if (toDefault.length + toOwn.length === 0) return;
  tls.createSecureContext = (options) => {
    const created = createSecureContext(options);
    for (const ca of options?.ca ? toOwn : toDefault) created.context.addCACert(ca);
    return created;
  };
}

/** It leaves out the CAs unless a node needs them, because they are slow to load. */
export function networkDefaults(nodes: readonly string[]): NetworkDefaults {
  const { DEFAULT_CIPHERS, DEFAULT_ECDH_CURVE, DEFAULT_MAX_VERSION, DEFAULT_MIN_VERSION } = tls;
  const usesTLS = nodes.some((node) => node.startsWith("https:"));
  return {
    resultOrder: dns.getDefaultResultOrder(),
    selectsFamily: net.getDefaultAutoSelectFamily(),
    familyTimeout: net.getDefaultAutoSelectFamilyAttemptTimeout(),
    tls: { DEFAULT_CIPHERS, DEFAULT_ECDH_CURVE, DEFAULT_MAX_VERSION, DEFAULT_MIN_VERSION },
    cas: usesTLS ? tls.getCACertificates() : undefined,
    addedCAs: usesTLS ? { toDefault: addedCAs({}), toOwn: addedCAs({ ca: [] }) } : undefined,
    rejectUnauthorized: process.env.NODE_TLS_REJECT_UNAUTHORIZED ?? "1",
  };
}

export function adopt(defaults: NetworkDefaults): void {
  dns.setDefaultResultOrder(defaults.resultOrder);
  net.setDefaultAutoSelectFamily(defaults.selectsFamily);
  net.setDefaultAutoSelectFamilyAttemptTimeout(defaults.familyTimeout);
  for (const [name, value] of Object.entries(defaults.tls)) {
    if (Reflect.get(tls, name) !== value) Reflect.set(tls, name, value);
  }
  // The list omits the CAs of --use-openssl-ca, so setting an unchanged one would remove them.
  if (defaults.cas && !isDeepStrictEqual(defaults.cas, tls.getCACertificates())) {
    tls.setDefaultCACertificates(defaults.cas);
  }
  if (defaults.addedCAs) addCAs(defaults.addedCAs);
  process.env.NODE_TLS_REJECT_UNAUTHORIZED = defaults.rejectUnauthorized;
}
