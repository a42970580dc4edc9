// Notices tracers and mocks that see each HTTP request in the context of its caller.

import { channel } from "node:diagnostics_channel";
import http from "node:http";
import https from "node:https";

/** A subscriber of these channels can add headers. */
const CHANNELS = [channel("http.client.request.created"), channel("http.client.request.start")];
const verdicts = new WeakMap<object, boolean>();

/** A wrapper may be older than this module and may copy the function's name, so only the source tells it apart. */
function isWrapper(request: object): boolean {
  return !/new ClientRequest\(|ReflectConstruct\(ClientRequest,/.test(Function.prototype.toString.call(request));
}

export function httpIsInstrumented(): boolean {
  const wrapped = (request: object) => verdicts.getOrInsertComputed(request, isWrapper);
  return wrapped(http.request) || wrapped(https.request) || CHANNELS.some((each) => each.hasSubscribers);
}
