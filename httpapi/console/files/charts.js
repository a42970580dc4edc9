// Charts of queue statistics: the history that the nodes keep, followed by this page's own samples.

import { history, serverNow } from './api.js';
import { clock, count, h, moment, rate, secondsSince, set, span, zoneAt } from './ui.js';

const looks = 90; // that a line keeps: three minutes, where one is taken every two seconds

function svg(tag, attributes) {
  const element = document.createElementNS('http://www.w3.org/2000/svg', tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  return element;
}

/** A series of { at, value } points. Its line has a gap wherever samples are missing. */
export class Line {
  points = [];
  #past = { points: [], stepMs: 15_000 };
  #seen = [];
  #stroke = svg('path', { class: 'stroke' });
  #area = svg('path', { class: 'area' });
  #changed;

  /** Calls changed after each update. Without it, the line scales itself to fit, as a sparkline. */
  constructor(colour = 'info', changed = () => this.draw(this.points[0]?.at, this.points.at(-1)?.at, this.peak)) {
    this.element = svg('svg', { class: `line ${colour}`, viewBox: '0 0 1000 100', preserveAspectRatio: 'none', 'aria-hidden': 'true' });
    this.element.append(this.#area, this.#stroke);
    this.#changed = changed;
  }

  /** Adds the current value, if it is known. */
  push(value) {
    if (!Number.isFinite(value)) return;
    this.#seen = [...this.#seen, { at: serverNow(), value }].slice(-looks);
    this.recall(this.#past);
  }

  /** Replaces the history. */
  recall(past) {
    this.#past = past;
    this.points = [...past.points, ...this.#seen.filter(({ at }) => at > (past.points.at(-1)?.at ?? 0))];
    this.#changed();
  }

  get latest() { return this.#seen.at(-1) ?? this.points.at(-1); }
  get peak() { return Math.max(0, ...this.points.map(({ value }) => value)); }

  /** Returns the point closest to a time, or undefined if the time is in a gap. */
  near(ms) {
    const off = ({ at }) => Math.abs(at - ms);
    return this.points.filter(point => off(point) <= this.#past.stepMs).sort((a, b) => off(a) - off(b))[0];
  }

  draw(fromMs, toMs, top) {
    const pieces = [];
    this.points.forEach(({ at, value }, i) => {
      if (!i || at - this.points[i - 1].at > 2.5 * this.#past.stepMs) pieces.push([]);
      pieces.at(-1).push([1000 * (at - fromMs) / (toMs - fromMs || 1), 100 - 100 * value / (top || 1)].map(n => n.toFixed(1)));
    });
    this.element.classList.toggle('idle', !this.peak);
    this.#stroke.setAttribute('d', pieces.map(piece => `M${piece.join('L')}h0`).join('')); // h0 makes a single point visible
    this.#area.setAttribute('d', pieces.map(piece => `M${piece[0][0]},100L${piece.join('L')}V100Z`).join(''));
  }
}

const compact = new Intl.NumberFormat('en', { notation: 'compact' }).format;

/** The top of a value axis. Half of it is also a round number. */
function roundTop(peak) {
  const unit = 10 ** Math.floor(Math.log10(Math.max(peak, 1)));
  return [2, 4, 6, 8, 10].map(n => n * unit).find(top => top >= peak);
}

function roundTopSeconds(peak) {
  const unit = [86400, 3600, 60].find(size => peak >= size) ?? 1;
  return unit * roundTop(peak / unit);
}

// How each kind of value appears in the legend and on the axis.
const amounts = { format: count, tick: compact, top: roundTop };
const perSecond = { format: rate, tick: compact, top: roundTop };
const durations = { format: span, tick: span, top: roundTopSeconds };

/** A chart with axes and a line for each [name, colour]. The legend shows the latest values, or those under the pointer. */
function chart(title, { format, tick, top }, series) {
  const ticks = () => [h('span'), h('span'), h('span')];
  const values = ticks(), times = ticks(), readings = series.map(() => h('b', {}, '–'));
  const when = h('span', { class: 'when' }), cursor = h('div', { class: 'cursor', hidden: true });
  let pointed = null; // a fraction of the plot's width
  const draw = () => {
    const ends = lines.flatMap(({ points }) => points.length ? [points[0].at, points.at(-1).at] : []);
    if (!ends.length) return;
    const toMs = Math.max(...ends), fromMs = Math.min(...ends, toMs - 60_000);
    const at = share => fromMs + share * (toMs - fromMs), most = top(Math.max(...lines.map(({ peak }) => peak)));
    values.forEach((label, i) => set(label, tick(most * (1 - i / 2))));
    times.forEach((label, i) => set(label, clock(at(i / 2)).slice(0, toMs - fromMs > 600_000 ? 5 : 8) + (i === 2 ? ` ${zoneAt(at(1))}` : '')));
    lines.forEach((line, i) => {
      line.draw(fromMs, toMs, most);
      const point = pointed === null ? line.latest : line.near(at(pointed));
      set(readings[i], point ? format(point.value) : '–');
    });
    plot.ariaLabel = `Last ${span((toMs - fromMs) / 1000)}. ${series.map(([name], i) => `${name}: peak ${format(lines[i].peak)}.`).join(' ')}`;
    set(when, pointed === null ? '' : moment(at(pointed)));
    cursor.hidden = pointed === null;
    cursor.style.left = `${100 * pointed}%`;
  };
  const point = event => {
    const { left, width } = plot.getBoundingClientRect();
    pointed = event.type === 'pointerleave' ? null : Math.min(1, Math.max(0, (event.clientX - left) / width));
    draw();
  };
  const lines = series.map(([, colour]) => new Line(colour, draw));
  const plot = h('div', { class: 'plot', role: 'img', 'aria-label': 'No data yet', onpointerdown: point, onpointermove: point, onpointerleave: point },
    lines.map(({ element }) => element).reverse(), cursor);
  return {
    lines,
    element: h('figure', { class: 'panel chart' },
      h('figcaption', {}, h('strong', {}, title), when),
      h('div', { class: 'legend' }, series.map(([name, colour], i) => h('span', {}, h('i', { class: `state ${colour}` }), `${name} `, readings[i]))),
      h('div', { class: 'values', 'aria-hidden': 'true' }, values), plot, h('div', { class: 'times', 'aria-hidden': 'true' }, times)),
  };
}

/** The charts of a queue or a spool. With dedupHits, the throughput chart also shows duplicate sends. */
export function trafficCharts({ dedupHits = false } = {}) {
  const charts = [
    chart('Messages', amounts, [['Total', 'info'], ['In flight', 'good'], ['Failed', 'bad']]),
    chart('Messages per second', perSecond, [['Sent', 'info'], ['Acked', 'good'], ['Nacked', 'bad'], ...dedupHits ? [['Duplicates', 'warn']] : []]),
    chart('Longest wait for a consumer', durations, [['Wait', 'warn']]),
  ];
  const [depths, flows, [wait]] = charts.map(({ lines }) => lines);
  const gauges = ['total', 'pending', 'failed'], counters = ['addedTotal', 'ackedTotal', 'nackedTotal'], speeds = flows.map(() => new Rate());
  return {
    element: h('div', { class: 'charts' }, charts.map(({ element }) => element)),
    push(stats) {
      gauges.forEach((name, i) => depths[i].push(stats[name]));
      counters.forEach((name, i) => flows[i].push(speeds[i].of(stats[name])));
      wait.push(secondsSince(stats.deliverableSince) || 0);
    },
    pushDedupHits: total => flows[3].push(speeds[3].of(total)),
    recall(past, stats) {
      gauges.forEach((name, i) => depths[i].recall(levels(past, stats[name])));
      counters.forEach((name, i) => flows[i].recall(rates(past, stats[name])));
      wait.recall(levels(past, stats.waitingSeconds));
    },
  };
}

/** A chart of how fast counters grow while the page is open, with a line for each [name, colour, counter]. */
export function rateChart(title, series) {
  const { element, lines } = chart(title, perSecond, series), speeds = series.map(() => new Rate());
  return { element, push: stats => series.forEach(([, , counter], i) => lines[i].push(speeds[i].of(stats[counter]))) };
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
function rates(past, totals) {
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
    history({ period, queue: queues.map(({ name }) => name) }, signal).then(take, () => {}); // without history, charts start when the page was opened
  };
}

/** The choice of how far lines go back, which is a part of the address. */
export const periodChoice = (period, addressOf) => h('select', { name: 'period', 'aria-label': 'Chart period', onchange: event => { location.hash = addressOf(event.target.value); } },
  h('option', { value: '' }, 'Last hour'), h('option', { value: 'day', selected: period === 'day' }, 'Last 24 hours'));

let unfolded = false; // kept from page to page

/** A button that shows and hides the page's foldable parts. Narrow screens hide them at first, so that the list comes first. */
export const chartsToggle = label => h('button', {
  type: 'button', class: 'fold', 'aria-expanded': String(unfolded), onclick: ({ target }) => target.setAttribute('aria-expanded', unfolded = !unfolded),
}, label);
