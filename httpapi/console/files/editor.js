// An editor for configurations in JSON, which shows where the server finds something wrong.

import { h } from './ui.js';

/** Where in a JSON text a path such as $.steps[0].http is, or the deepest part of it that is there: from, to. */
function place(text, path) {
  const parents = [];
  let here = '$', isKey = false, found = [0, 0], length = 0;
  for (const { 0: token, index } of text.matchAll(/"(?:[^"\\]|\\.)*"|[{}[\],:]|[^\s{}[\],:"]+/g)) {
    const parent = parents.at(-1);
    if (token === ':') continue;
    if (token === '}' || token === ']') {
      parents.pop();
      isKey = false;
      continue;
    }
    if (token === ',') {
      isKey = !parent.items;
      if (parent.items) here = `${parent.path}[${parent.items++}]`;
      continue;
    }
    if (isKey) here = `${parent.path}.${JSON.parse(token)}`;
    isKey = token === '{';
    if (here.length > length && (path === here || path.startsWith(`${here}.`) || path.startsWith(`${here}[`))) {
      [found, length] = [[index, index + token.length], here.length];
    }
    if (token === '{') parents.push({ path: here });
    if (token === '[') {
      parents.push({ path: here, items: 1 });
      here += '[0]';
    }
  }
  return found;
}

/** A field with a configuration. save gives its text to put, and selects what is refused. */
export function editor(text) {
  const area = h('textarea', { name: 'config', rows: 16, required: true, spellcheck: 'false' }, text);
  const save = async put => {
    try {
      JSON.parse(area.value);
    } catch (error) {
      throw new Error(`The configuration is not valid JSON: ${error.message}`);
    }
    try {
      return await put(area.value);
    } catch (error) {
      if (error.details?.path) {
        area.setSelectionRange(...place(area.value, error.details.path));
        area.blur(); // so that the focus scrolls there
        area.focus();
      }
      throw error;
    }
  };
  return { element: h('label', { class: 'field' }, 'Configuration', area), save };
}
