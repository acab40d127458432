// What a query can read: stored tables, views, and the reader's files on the asked node.

import { ask } from './api.js';
import { byId, el, keyed, text } from './dom.js';
import { bytes, count } from './format.js';
import { quoted, sql } from './sql.js';
import { hasToken } from './token.js';

const FILES = 200;
const TIMEOUT_MS = 3000;

async function sources() {
  const show = async (what) => (await sql(`SHOW ${what}`, AbortSignal.timeout(TIMEOUT_MS))).rows;
  const [rows, views] = await Promise.all(['TABLES', 'VIEWS'].map(show));
  // The role reader has no datasets.
  const datasets = hasToken() ? await ask('/api/v1/datasets').catch(() => []) : [];
  const files = datasets.flatMap((of) => of.files.map((file) => [`${of.dataset}/${file.name}`, "'", bytes(file.bytes)]));
  const tables = rows.map(([name, , size]) => [name, '"', count(size, 'row')]);
  return [...tables, ...views.map(([name, stream]) => [name, '"', `view of ${stream}`]), ...files.slice(0, FILES)];
}

/** Lists them; `chosen` gets a name as SQL spells it. Returns false if it should be tried again. */
export async function showCatalog(chosen) {
  const make = ([name, quote]) => {
    const button = el('button', { type: 'button', class: 'reason-row' }, el('span', {}, name), el('span', { class: 'n soft' }));
    button.addEventListener('click', () => chosen(quoted(name, quote)));
    return el('li', {}, button);
  };
  try {
    const all = await sources();
    keyed(byId('catalog'), all, ([name, quote]) => quote + name, make, (item, of) => text(item.firstChild.lastChild, of[2]));
    text(byId('catalog-note'), all.length ? '' : 'None yet. CREATE TABLE makes one.');
    return true;
  } catch (error) {
    text(byId('catalog-note'), `The list is not up to date: ${error.message}`);
    return error.status < 500;
  }
}
