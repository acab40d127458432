// What a query can read: streams, views, tables, snapshots, and the reader's files on the asked node.

import { isMember } from './access.js';
import { ask } from './api.js';
import { byId, el, hide, keyed, text } from './dom.js';
import { bytes, count, dateTime, number } from './format.js';
import { columnsOf, listObjects } from './objects.js';
import { quoted, relation } from './sql.js';
import { hasToken } from './token.js';

/** Most entries of one kind that are drawn; the filter finds the others. */
const SHOWN = 200;
const TIMEOUT_MS = 30_000;

/** For each kind: the heading, what stands beside a name, and the name in SQL. */
const KINDS = {
  stream: ['Streams', ({ state, views }) => (state === 'running' ? count(Number(views), 'view') : state), relation],
  'materialized view': ['Materialized views', ({ stream }) => `of ${stream}`, relation],
  view: ['Views', () => '', relation],
  table: ['Tables', ({ rows }) => (rows === null ? '' : count(Number(rows), 'row')), relation],
  snapshot: ['Snapshots', ({ created }) => dateTime(created), (name) => `AT (SNAPSHOT => ${quoted(name, "'")})`],
  file: ['Datasets on this node', (file) => bytes(file.bytes), (name) => quoted(name, "'")],
};

let all = [];
let chosen = null;

async function files() {
  const datasets = hasToken() && !isMember() ? await ask('/api/v1/datasets').catch(onlyRefusals) : [];
  return datasets.flatMap((of) => of.files.map((file) => ({ ...file, kind: 'file', name: `${of.dataset}/${file.name}` })));
}

/** The role reader has no datasets. */
function onlyRefusals(error) {
  if (error.status === 403) return [];
  throw error;
}

async function showColumns(list, { kind, name }) {
  const item = (column) => {
    const button = el('button', { type: 'button' }, el('span', {}, column.name), el('span', { class: 'n soft' }, column.type));
    button.addEventListener('click', () => chosen(quoted(column.name), false));
    return el('li', {}, button);
  };
  try {
    list.replaceChildren(...(await columnsOf(name, AbortSignal.timeout(TIMEOUT_MS))).map(item));
  } catch (error) {
    list.replaceChildren(el('li', { class: 'hint' }, `The columns of this ${kind} can't be shown: ${error.message}`));
  }
}

function makeEntry(object) {
  const { kind, name } = object;
  const button = el('button', { type: 'button', class: 'object' }, el('span', {}, name), el('span', { class: 'n soft' }));
  button.addEventListener('click', () => chosen(KINDS[kind][2](name), kind !== 'snapshot'));
  const entry = el('li', { 'data-kind': kind }, button);
  if (kind === 'snapshot' || kind === 'file') return entry;
  const list = el('ul', { class: 'plain columns', hidden: true });
  const opener = el('button', { type: 'button', class: 'opener', 'aria-expanded': 'false', 'aria-label': `Columns of ${name}` });
  opener.addEventListener('click', () => {
    opener.ariaExpanded = String(list.hidden);
    hide(list, !list.hidden);
    if (!list.hidden) showColumns(list, object);
  });
  entry.prepend(opener);
  entry.append(list);
  return entry;
}

function draw() {
  const wanted = byId('catalog-filter').value.trim().toLowerCase();
  const groups = Object.keys(KINDS).map((kind) => [kind, all.filter((one) => one.kind === kind && one.name.toLowerCase().includes(wanted))]);
  keyed(byId('catalog'), groups.filter(([, own]) => own.length), ([kind]) => kind,
    () => el('div', {}, el('h3'), el('ul', { class: 'plain' })),
    (group, [kind, own]) => {
      const [heading, beside] = KINDS[kind];
      text(group.firstChild, own.length > SHOWN ? `${heading}: the first ${SHOWN} of ${number(own.length)}` : heading);
      keyed(group.lastChild, own.slice(0, SHOWN), ({ name }) => name, makeEntry, (entry, one) => text(entry.querySelector('.object .n'), beside(one)));
    });
}

/** `insert` gets a name as SQL spells it, and whether a query can read from it. */
export function startCatalog(insert) {
  chosen = insert;
  byId('catalog-filter').addEventListener('input', draw);
}

export function forgetCatalog() {
  all = [];
  draw();
}

/** Lists the objects. Returns false if it should be tried again. */
export async function showCatalog(signal) {
  const limit = AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]);
  const listed = listObjects(['STREAMS', 'VIEWS', 'TABLES', 'SNAPSHOTS'], limit);
  const own = await files().then((objects) => ({ objects }), (error) => ({ objects: [], error }));
  const { objects, error = own.error } = await listed;
  if (signal.aborted) return true;
  all = [...objects, ...own.objects];
  draw();
  const none = isMember() ? 'Nothing is granted to this token.' : 'None yet. CREATE STREAM or CREATE TABLE makes one.';
  text(byId('catalog-note'), error ? `The list is not complete: ${error.message}` : all.length ? '' : none);
  return !error || error.status < 500;
}
