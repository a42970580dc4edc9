// @ts-check
// Sends and publishes that are stored once, however often they are attempted. docs/reference/http-calls.md has the rules.

import { call, Problem, randomId } from './api.js';

const pauses = [250, 500, 1000, 2000, 4000]; // ms, between attempts
const patience = 20_000; // ms, after which no attempt begins

/** One message for a queue or topic. */
export class Sending {
  /** Whether an attempt may have stored the message without saying so. */
  uncertain = false;
  #path;
  #request;
  /** @type {string | null} The header that names the call. It is null if the node had no ticket. */
  #name = null;
  #forgotten = false;

  /**
   * @param {string} path
   * @param {{ headers: Record<string, unknown>, body: BodyInit }} request A message, or a batch of one.
   */
  constructor(path, request) {
    this.#path = path;
    this.#request = request;
  }

  /** Whether a further attempt could neither store a second copy nor be refused for its age. */
  get repeatable() { return !this.uncertain || this.#name !== null && !this.#forgotten; }

  /**
   * Attempts the call for a while, and resolves to its response. After an error, it may run again if it is repeatable.
   * @param {AbortSignal} signal
   */
  async run(signal) {
    const end = performance.now() + patience;
    for (const pause of [...pauses, Infinity]) {
      try {
        return await this.#attempt(signal);
      } catch (error) {
        const mayPass = error instanceof Problem && (error.unknown || error.status === 503 || error.kind === 'call_forgotten');
        if (!mayPass || !this.repeatable || performance.now() + pause > end) throw error;
      }
      await new Promise(resolve => setTimeout(resolve, pause));
    }
  }

  /** @param {AbortSignal} signal */
  async #attempt(signal) {
    if (!this.repeatable) throw new Problem(0, { message: 'The cluster cannot tell whether it has stored the message.' });
    if (!this.uncertain) this.#name = await newName(signal);
    const headers = { ...this.#request.headers, ...this.#name && { 'Spoolraft-Call': this.#name } };
    try {
      const answer = await call('POST', this.#path, { ...this.#request, headers, query: { repeatable: this.uncertain }, signal });
      if (this.#path.endsWith('-batch')) await checkItem(answer.clone());
      return answer;
    } catch (error) {
      if (!(error instanceof Problem)) throw error;
      this.#forgotten = this.uncertain && error.kind === 'call_forgotten';
      this.uncertain ||= error.unknown;
      throw error;
    }
  }
}

/**
 * Throws the error of a batch's only item.
 * @param {Response} answer
 */
async function checkItem(answer) {
  const { items: [item] } = await answer.json().catch(() => ({ items: [{ status: 0, message: 'The response broke off.' }] }));
  if (item.status !== 200 && item.status !== 201) throw new Problem(item.status, item);
}

/** @param {AbortSignal} signal */
async function newName(signal) {
  const ticket = (await call('GET', '/v1/features', { signal })).headers.get('Spoolraft-Ticket');
  return ticket && `ticket=${ticket}; id=${randomId()}`;
}
