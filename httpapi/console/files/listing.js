// A paginated table of a spool's topics or schedules, or of a queue's finished messages.

import { linkTo } from './api.js';
import { h, poll, problems, rows, table } from './ui.js';

const pageSize = 100;

/** Returns the elements of the table at path, which keeps itself up to date. makeRow gets an item and a function that refreshes the table. filter holds further query parameters. */
export function pagedListing(context, { path, caption, columns, list, makeRow, empty, filter = {} }) {
  const { signal, query } = context;
  const after = query.get('after');
  const firstPage = Object.keys(filter).length ? `${path}?${new URLSearchParams(filter)}` : path;
  const wrong = problems(context);
  const listing = table(caption, columns);
  const none = h('p', { class: 'panel empty', hidden: true }, empty);
  const next = h('a', { class: 'button', hidden: true }, 'Next page');
  listing.element.hidden = true;
  const refresh = wrong.shown(async () => {
    const page = await list({ ...filter, after, limit: pageSize }, signal);
    rows(listing.body, page.items, ({ uid, name, id }) => uid ?? name ?? id, item => makeRow(item, refresh));
    listing.element.hidden = !page.items.length;
    none.hidden = page.items.length > 0;
    next.hidden = !page.next;
    next.href = linkTo(`${path}?${new URLSearchParams({ ...filter, after: page.next })}`);
    return page;
  });
  poll(signal, 2000, refresh);
  return [wrong.element, listing.element, none, h('p', { class: 'row' }, after && h('a', { class: 'button', href: linkTo(firstPage) }, 'First page'), next)];
}
