// Node keeps its defaults for connections per thread. The engines' thread gets the application's as plain data,
// whether a flag, a preloaded module or the application itself has set them.

import dns from "node:dns";
import http from "node:http";
import net from "node:net";
import tls from "node:tls";
import { isDeepStrictEqual } from "node:util";

/** Node 20 lacks these functions, and has one set of CAs for all threads. */
const trust: typeof tls & { getCACertificates?(): string[]; setDefaultCACertificates?(cas: string[]): void } = tls;

export interface NetworkDefaults {
  resultOrder?: ReturnType<typeof dns.getDefaultResultOrder>;
  selectsFamily: boolean;
  familyTimeout: number;
  tls: Record<string, string>;
  cas?: string[];
  rejectUnauthorized: string;
}

/** Returns the flags for the settings that a running thread cannot change. */
export function threadFlags(): string[] {
  const given = [...(process.env.NODE_OPTIONS ?? "").split(" "), ...process.execArgv];
  const inherited = /^--(insecure-http-parser|no-warnings|(disable-warning|tls-keylog)=[^"]+)$/;
  return [`--max-http-header-size=${http.maxHeaderSize}`, ...given.filter((flag) => inherited.test(flag))];
}

/** It leaves out the CAs unless a node needs them, because they are slow to load. */
export function networkDefaults(nodes: readonly string[]): NetworkDefaults {
  const { DEFAULT_CIPHERS, DEFAULT_ECDH_CURVE, DEFAULT_MAX_VERSION, DEFAULT_MIN_VERSION } = tls;
  return {
    resultOrder: dns.getDefaultResultOrder?.(), // Node 20.0 lacks it.
    selectsFamily: net.getDefaultAutoSelectFamily(),
    familyTimeout: net.getDefaultAutoSelectFamilyAttemptTimeout(),
    tls: { DEFAULT_CIPHERS, DEFAULT_ECDH_CURVE, DEFAULT_MAX_VERSION, DEFAULT_MIN_VERSION },
    cas: nodes.some((node) => node.startsWith("https:")) ? trust.getCACertificates?.() : undefined,
    rejectUnauthorized: process.env.NODE_TLS_REJECT_UNAUTHORIZED ?? "1",
  };
}

export function adopt(defaults: NetworkDefaults): void {
  if (defaults.resultOrder) dns.setDefaultResultOrder(defaults.resultOrder);
  net.setDefaultAutoSelectFamily(defaults.selectsFamily);
  net.setDefaultAutoSelectFamilyAttemptTimeout(defaults.familyTimeout);
  for (const [name, value] of Object.entries(defaults.tls)) {
    if (Reflect.get(tls, name) !== value) Reflect.set(tls, name, value);
  }
  // The list omits the CAs of --use-openssl-ca, so setting an unchanged one would remove them.
  if (defaults.cas && !isDeepStrictEqual(defaults.cas, trust.getCACertificates?.())) {
    trust.setDefaultCACertificates?.(defaults.cas);
  }
  process.env.NODE_TLS_REJECT_UNAUTHORIZED = defaults.rejectUnauthorized;
}
