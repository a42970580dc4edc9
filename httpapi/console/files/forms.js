// Fields that people fill in, and the members of documents that they are for.

import { h } from './ui.js';

export const naming = { required: true, maxlength: 128, pattern: '[A-Za-z0-9_:\\-]+', title: 'Use letters, digits and the characters _ : -', autocomplete: 'off', spellcheck: 'false' };

/** A field with its label, and below it what else there is to know. */
export const field = (label, attributes, hint, tag = 'input') => h('label', { class: 'field' }, label, h(tag, attributes), hint && h('span', {}, hint));

/** A field for the name of a queue or topic. It suggests the names that list finds, if there is such a function. */
export function nameField(label, name, list) {
  const names = h('datalist', { id: `${name}-names` });
  const suggest = list && (async ({ target: { value } }) => {
    const { names: found = [] } = await list(value).catch(() => ({}));
    names.replaceChildren(...found.map(value => h('option', { value })));
  });
  const element = field(label, { name, list: names.id, oninput: suggest, onfocus: suggest, ...naming });
  element.append(names);
  return element;
}

export const unformatted = { autocomplete: 'off', spellcheck: 'false' };
export const optionalLabel = { maxlength: 128, pattern: '[!-~]+', title: 'Use printable ASCII characters without spaces', placeholder: 'none', ...unformatted };

/** The [name, value] pairs of lines such as type=paid. A line without = has no value. */
const pairsOf = text => text.split(/\r?\n/).filter(line => line.trim()).map(line => line.split(/=(.*)/s, 2));

function checkAttributes({ target }) {
  const pairs = pairsOf(target.value);
  target.setCustomValidity(pairs.some(([name, value]) => !name || value === undefined) ? 'Write each attribute as name=value, on its own line.'
    : new Map(pairs).size < pairs.length ? 'Each attribute name can appear only once.' : '');
}

export const attributesField = hint => field('Attributes', { name: 'attributes', rows: 2, placeholder: 'type=paid', oninput: checkAttributes, ...unformatted }, hint, 'textarea');
export const attributesOf = text => Object.fromEntries(pairsOf(text));

// Kinds of values: the pattern of their text, and both ways between the two.

export const whole = { pattern: '[0-9]+', read: Number, write: String };

const withUnits = sizes => ({
  pattern: `[0-9]+|( *[0-9]+ *(${Object.keys(sizes).join('|')}))+ *`,
  read: text => [...text.matchAll(/([0-9]+) *([A-Za-z]*)/g)].reduce((sum, [, n, unit]) => sum + n * (sizes[unit] ?? 1), 0),
  write(n) {
    const parts = Object.entries(sizes).map(([unit, size]) => {
      const fit = Math.floor(n / size);
      n %= size;
      return fit && fit + unit;
    });
    return parts.filter(Boolean).join(' ') || '0';
  },
});
export const duration = withUnits({ d: 86400, h: 3600, m: 60, s: 1 });
export const size = withUnits({ TiB: 2 ** 40, GiB: 2 ** 30, MiB: 2 ** 20, KiB: 2 ** 10, B: 1 });

/** A duration, where 0 is written as none. */
export const durationOrNone = { pattern: `none|${duration.pattern}`, read: duration.read, write: n => n ? duration.write(n) : 'none' };

/** A number that bounds something, where 0 is no bound and is left empty. */
export const bound = kind => ({ pattern: kind.pattern, empty: 'no limit', read: text => text ? kind.read(text) : 0, write: n => n ? kind.write(n) : '' });

const periodMicros = { s: 1e6, m: 60e6, h: 3600e6 };
const catchUpMicros = 40_000, marginMicros = 20_000;

/** The token bucket that allows at most count deliveries in any period. The command line's rate.go explains it. */
function ceilingOf(count, period) {
  const spare = Math.floor(count * catchUpMicros / period);
  const interval = Math.ceil((period + marginMicros) / (count - spare));
  const longest = count >= 1 ? periodMicros.h : Infinity; // The server rejects what is slower than 1/h.
  return { intervalMicros: Math.min(interval, longest), burst: 1 + spare };
}

/** A limit of deliveries, as 14/s, 600/m or 100/s burst 500. */
export const deliveries = {
  pattern: '[0-9]*[.]?[0-9]+ */ *[smh]( +burst +[0-9]+)?', empty: 'no limit',
  read(text) {
    if (!text) return null;
    const [count, burst] = text.match(/[0-9.]+/g).map(Number);
    const period = periodMicros[text.match(/[smh]/)[0]];
    return burst === undefined ? ceilingOf(count, period) : { intervalMicros: Math.round(period / count), burst };
  },
  write(limit) {
    if (!limit) return '';
    for (const [unit, period] of Object.entries(periodMicros)) {
      const estimate = (period + marginMicros) / limit.intervalMicros + limit.burst - 1;
      for (const count of [Math.ceil(estimate), Math.floor(estimate)]) {
        const { intervalMicros, burst } = ceilingOf(count, period);
        if (intervalMicros === limit.intervalMicros && burst === limit.burst) return `${count}/${unit}`;
      }
    }
    return `${Number((1e6 / limit.intervalMicros).toPrecision(6))}/s burst ${limit.burst}`;
  },
};

/** A retry backoff, written as 1s to 5m. */
export const backoff = {
  pattern: `(${duration.pattern}) *to *(${duration.pattern})`, empty: 'none',
  read(text) {
    if (!text) return null;
    const [initialSeconds, maxSeconds] = text.split('to').map(duration.read);
    return { initialSeconds, maxSeconds };
  },
  write: value => value ? `${duration.write(value.initialSeconds)} to ${duration.write(value.maxSeconds)}` : '',
};

export const optionalName = { pattern: naming.pattern, empty: 'none', read: text => text || null, write: name => name ?? '' };

export const coalescing = { ...optionalName, pattern: 'throttle|debounce', empty: 'off' };

/** The kind of a setting that is shown as a checkbox. */
export const flag = {};

export const checkbox = (input, ...label) => h('label', { class: 'check' }, input, h('span', {}, ...label));

/**
 * Fields for [name, label, kind, hint] of a document. given returns the members that were filled in: of a document that
 * is there those that differ from now.
 */
export function members(list, now) {
  const fields = list.map(([name, label, kind, hint]) => {
    if (kind === flag) return checkbox(h('input', { type: 'checkbox', name, checked: now?.[name] }), h('b', {}, label), ' ', hint);
    const was = now ? kind.write(now[name]) : '';
    return field(label, { name, value: was, pattern: kind.pattern, required: now && !kind.empty, placeholder: kind.empty ?? 'default', autocomplete: 'off' }, hint);
  });
  const given = () => Object.fromEntries(list.flatMap(([name, , kind], i) => {
    const { value, defaultValue, checked, defaultChecked } = fields[i].querySelector('input');
    if (kind === flag) return checked === defaultChecked ? [] : [[name, checked]];
    return value.trim() === defaultValue ? [] : [[name, kind.read(value.trim())]];
  }));
  return { fields, given };
}
