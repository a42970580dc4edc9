// All times are milliseconds on the monotonic clock of the current thread.

import { performance } from "node:perf_hooks";
import timers from "node:timers";

// These copies keep requests working while an application's test uses fake timers.
export const { setTimeout, clearTimeout, setInterval, clearInterval, setImmediate } = timers;
export const now = performance.now.bind(performance);

/** Adding this to a time makes it comparable between threads. */
export const { timeOrigin } = performance;

/** Tells how old the response to a request may be. Only the wall clock runs while the machine is suspended. */
export function stopwatch(): () => number {
  const [monotonic, wall] = [now(), Date.now()];
  return () => Math.max(now() - monotonic, Date.now() - wall);
}

/** How often a wait checks whether its deadline has moved. */
export const TICK = 50;

/** The longest delay that a worker gives a message. */
export const LONGEST_DELAY = 7 * 24 * 3600_000;

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** Sleeps until a deadline that may move meanwhile. */
export async function sleepUntil(deadline: () => number): Promise<void> {
  while (deadline() > now()) await sleep(clamp(deadline() - now(), 1, TICK));
}

/** Waits until the event loop has polled its sockets. */
export function afterPoll(): Promise<void> {
  return new Promise((resolve) => setImmediate(() => setImmediate(resolve)));
}

export function clamp(value: number, least: number, most: number): number {
  return Math.min(Math.max(value, least), most);
}

/** Rounds up, so that a delay is never shorter than requested. */
export function wholeSeconds(ms: number | undefined): number | undefined {
  return ms === undefined ? undefined : Math.ceil(ms / 1000);
}
