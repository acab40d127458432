// Server-sent events (WHATWG HTML §9.2), read by fetch: an EventSource can show no token.

import { headersOf } from './token.js';

/** The fields of an event; comments have none. */
function fieldsOf(block) {
  const fields = {};
  for (const line of block.split('\n')) {
    const at = line.indexOf(':');
    if (at <= 0) continue;
    const value = line.slice(at + 1).replace(/^ /, '');
    const name = line.slice(0, at);
    fields[name] = name in fields && name === 'data' ? `${fields[name]}\n${value}` : value;
  }
  return fields;
}

/** Reads events until they end: calls `row(data, id)` for each, and then `ended()`, or `broken()` if there may be more. */
export class Source {
  constructor(url, { row, ended, broken }) {
    this.aborter = new AbortController();
    this.read(url, row).then((isEnd) => {
      if (!this.aborter.signal.aborted) (isEnd ? ended : broken)();
    });
  }

  async read(url, row) {
    try {
      const headers = headersOf('text/event-stream');
      const answer = await fetch(url, { headers, cache: 'no-store', signal: this.aborter.signal });
      if (!answer.ok) return false;
      const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader();
      let text = '';
      for (;;) {
        const { value, done } = await reader.read();
        if (done) return false;
        text += value;
        const blocks = text.split('\n\n');
        text = blocks.pop();
        for (const { event, data, id } of blocks.map(fieldsOf)) {
          if (event === 'ended') return true;
          if (event === undefined && data !== undefined) row(data, id);
        }
      }
    } catch {
      return false; // The node is gone, or this source was closed.
    }
  }

  close() {
    this.aborter.abort();
  }
}
