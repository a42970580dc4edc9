// Lines of what queues were like: the past as the nodes remember it, then what this page has seen since.

import { history, serverNow } from './api.js';
import { count, h, moment, set, span } from './ui.js';

const looks = 90; // that a line keeps: three minutes, where one is taken every two seconds

function svg(tag, attributes) {
  const element = document.createElementNS('http://www.w3.org/2000/svg', tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  return element;
}

/** A line through points { at, value }, from 0 to the highest of them. It is broken where nobody knows. */
export class Line {
  points = [];
  #past = { points: [], stepMs: 15_000 };
  #seen = [];
  #stroke = svg('path', { class: 'stroke' });
  #area = svg('path', { class: 'area' });
  element = svg('svg', { class: 'line', viewBox: '0 0 1000 100', preserveAspectRatio: 'none', 'aria-hidden': 'true' });

  constructor() { this.element.append(this.#area, this.#stroke); }

  /** Takes what the value is now. */
  push(value) {
    this.#seen = [...this.#seen, { at: serverNow(), value }].slice(-looks);
    this.#draw();
  }

  /** Takes what it was. */
  recall(past) {
    this.#past = past;
    this.#draw();
  }

  get peak() { return Math.max(...this.points.map(({ value }) => value)); }
  get lengthMs() { return this.points.at(-1)?.at - this.points[0]?.at; }

  /** The point that is nearest to a share of the width. */
  near(share) {
    const off = ({ at }) => Math.abs(at - this.points[0].at - share * this.lengthMs);
    return this.points.reduce((best, point) => off(point) < off(best) ? point : best);
  }

  #draw() {
    const { points: past, stepMs } = this.#past;
    const points = this.points = [...past, ...this.#seen.filter(({ at }) => at > (past.at(-1)?.at ?? 0))];
    const { peak, lengthMs } = this, pieces = [];
    points.forEach(({ at, value }, i) => {
      if (!i || at - points[i - 1].at > 2.5 * stepMs) pieces.push([]);
      pieces.at(-1).push([1000 * (at - points[0].at) / (lengthMs || 1), 98 - 94 * value / (peak || 1)].map(n => n.toFixed(1)));
    });
    this.element.classList.toggle('idle', !peak);
    this.#stroke.setAttribute('d', pieces.map(piece => `M${piece.join('L')}`).join(''));
    this.#area.setAttribute('d', pieces.map(piece => `M${piece[0][0]},100L${piece.join('L')}V100Z`).join(''));
  }
}

/** A line with a name, its latest value and its scale: how long it is and how high, or the point that is pointed at. */
export function chart(name, format = count) {
  const line = new Line();
  const latest = h('b', {}, '–'), when = h('span'), howMuch = h('span');
  let pointed = null; // a share of the width
  const scale = () => {
    if (line.points.length < 2) return;
    const point = pointed !== null && line.near(pointed);
    set(when, point ? moment(point.at) : `last ${span(line.lengthMs / 1000)}`);
    set(howMuch, point ? format(point.value) : `peak ${format(line.peak)}`);
  };
  const point = event => {
    const { left, width } = line.element.getBoundingClientRect();
    pointed = event.type === 'pointerleave' ? null : (event.clientX - left) / width;
    scale();
  };
  return {
    element: h('figure', { class: 'panel chart', onpointerdown: point, onpointermove: point, onpointerleave: point },
      h('figcaption', {}, name, latest), line.element, h('div', { class: 'scale' }, when, howMuch)),
    push(value) {
      if (!Number.isFinite(value)) return;
      set(latest, format(value));
      line.push(value);
      scale();
    },
    recall(past) {
      line.recall(past);
      scale();
    },
  };
}

/** Turns a total that only grows into a rate. A look right after another tells nothing new. */
export class Rate {
  of(total) {
    const now = performance.now();
    if (now - this.at < 1000) return this.rate;
    const rate = this.at === undefined || total < this.total ? NaN : (total - this.total) * 1000 / (now - this.at);
    Object.assign(this, { at: now, total, rate });
    return rate;
  }
}

/** What a line recalls of a list of a history. */
export const levels = ({ sampledAt, intervalSeconds }, values) => ({
  stepMs: 1000 * intervalSeconds,
  points: values.map((value, i) => ({ at: Date.parse(sampledAt[i]), value })),
});

/** The same of totals, as rates. A spool's shrink where a queue is deleted, which tells no rate. */
export function rates(past, totals) {
  const { stepMs, points } = levels(past, totals);
  const grown = points.slice(1).map(({ at, value }, i) => ({ at, value: 1000 * (value - points[i].value) / (at - points[i].at) }));
  return { stepMs, points: grown.filter(({ value }) => value >= 0) };
}

/** Returns what a page calls with the queues that it shows. take gets their history whenever there may be more of it. */
export function recalling(period, signal, take) {
  let asked, askedAt;
  return queues => {
    const uids = queues.map(({ uid }) => uid).join();
    if (uids === asked && performance.now() - askedAt < 15_000) return;
    [asked, askedAt] = [uids, performance.now()];
    history({ period, queue: queues.map(({ name }) => name) }, signal).then(take, () => {}); // lines are shorter then, and say so
  };
}

/** The choice of how far lines go back, which is a part of the address. */
export const periodChoice = (period, addressOf) => h('select', { name: 'period', 'aria-label': 'Lines show', onchange: event => { location.hash = addressOf(event.target.value); } },
  h('option', { value: '' }, 'Last hour'), h('option', { value: 'day', selected: period === 'day' }, 'Last day'));
