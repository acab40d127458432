// What the caller may see of the cluster's streams, views, tables and snapshots.

import { objectsOf, relation, sql } from './sql.js';

const show = async (what, signal) => objectsOf(await sql(`SHOW ${what}`, signal));

/**
 * The objects of these lists of SHOW, each with its `kind` and the columns of its list. A list that fails leaves the
 * others, and gives its `error`.
 */
export async function listObjects(lists, signal) {
  const answers = await Promise.allSettled(lists.map((what) => show(what, signal)));
  const kindOf = (what, { state }) => (what === 'VIEWS' && state !== 'plain' ? 'materialized view' : what.slice(0, -1).toLowerCase());
  const objects = answers.flatMap(({ value = [] }, at) => value.map((row) => ({ ...row, kind: kindOf(lists[at], row) })));
  return { objects, error: answers.find(({ reason }) => reason)?.reason };
}

/** The `name` and the `type` of each column. */
export async function columnsOf(name, signal) {
  return (await sql(`DESCRIBE ${relation(name)}`, signal)).rows.map(([name, type]) => ({ name, type }));
}
