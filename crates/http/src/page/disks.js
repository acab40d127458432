// The use of each member's disk, from its own metrics.

import { metricsOf, originOf } from './api.js';
import { byId, cells, el, keyed, row, set, style, text } from './dom.js';
import { bytes, percent } from './format.js';

/** A node walks through its data folder for each answer. */
const EVERY_MS = 10_000;
const GAUGE = /^cortado_(data|disk_free|disk_size|disk_reserve)_bytes (\S+)$/gm;

/** By member: when it was asked, and its `gauges` or the `problem`. */
const disks = new Map();

/** Asks the members whose turn it is. */
export function askDisks(view, changed) {
  for (const member of view.members) {
    const disk = disks.get(member.id) ?? { askedMs: -Infinity };
    disks.set(member.id, disk);
    const origin = originOf(member);
    if (member.state === 'down' || !origin) {
      const problem = member.state === 'down' ? 'down' : member.http_addr ? 'reload the page to ask it' : 'it has no HTTP port';
      disks.set(member.id, { askedMs: -Infinity, problem });
    } else if (performance.now() - disk.askedMs >= EVERY_MS) {
      disk.askedMs = performance.now();
      metricsOf(origin).then((metrics) => {
        const gauges = Object.fromEntries([...metrics.matchAll(GAUGE)].map(([, name, value]) => [name, Number(value)]));
        return gauges.disk_size ? [gauges, null] : [null, 'its disk does not answer'];
      }, (error) => [null, error.message]).then(([gauges, problem]) => {
        Object.assign(disk, { gauges, problem });
        changed();
      });
    }
  }
}

function make({ id }) {
  const tr = row(['head', 'bar', 'n', 'n', 'n wide', 'n wide'], { 'data-disk': id });
  tr.cells[1].append(el('span', { class: 'track' }, el('span', { class: 'fillbar' })), el('span', { class: 'percent n' }), el('span', { class: 'reason' }));
  return tr;
}

function update(tr, { id }) {
  const { gauges, problem } = disks.get(id) ?? {};
  const { data, disk_free: free, disk_size: size, disk_reserve: reserve } = gauges ?? {};
  const [track, share, reason] = tr.cells[1].children;
  const [used, isFull] = [1 - free / size, free <= reserve];
  set(tr, 'data-level', isFull ? 'bad' : used >= 0.9 ? 'warn' : null);
  style(track.firstChild, 'transform', `scaleX(${(used || 0).toFixed(4)})`);
  text(share, percent(used));
  text(reason, isFull ? 'at its reserve: it takes no new batch' : problem);
  cells(tr, [id, undefined, bytes(data), bytes(free), bytes(size), bytes(reserve)]);
}

export const showDisks = (view) => keyed(byId('disks'), view.members, ({ id }) => id, make, update);
