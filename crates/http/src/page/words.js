// Splits SQL into its words, far enough to find the clauses of a query.

const WORD = /--.*|\/\*[^]*?\*\/|[eE]'(?:[^'\\]|\\[^]|'')*'|'[^']*(?:''[^']*)*'|"[^"]*(?:""[^"]*)*"|\$(\w*)\$[^]*?\$\1\$|[\p{L}\d_]+|\S/gu;

/** Each word has its `text`, the same in `lower` case, its place from `start` to `end`, and its `depth` in brackets. */
export function wordsOf(sql) {
  const words = [];
  let depth = 0;
  for (const { 0: text, index: start } of sql.matchAll(WORD)) {
    if (text.startsWith('--') || text.startsWith('/*')) continue;
    if (text === ')' || text === ']') depth -= 1;
    words.push({ text, lower: text.toLowerCase(), start, end: start + text.length, depth });
    if (text === '(' || text === '[') depth += 1;
  }
  return words;
}

/** The parts between the separators outside of brackets. */
export function split(words, separator) {
  const parts = [[]];
  for (const word of words) {
    if (word.depth === 0 && word.text === separator) parts.push([]);
    else parts.at(-1).push(word);
  }
  return parts.filter((part) => part.length);
}

/** The name or the text that a word stands for. */
export const unquoted = ({ text, lower }) => (/^["']/.test(text) ? text.slice(1, -1).replaceAll(text[0] + text[0], text[0]) : lower);

const READS = ['select', 'with', 'values', 'from', 'table', '(', 'show', 'describe', 'set'];
const CHANGES = ['insert', 'update', 'delete', 'merge', 'into', 'nextval', 'setval'];

/** Whether a script is sure to change nothing, so that it may run again. */
export function onlyReads(script) {
  const words = wordsOf(script);
  return split(words, ';').every(([first]) => READS.includes(first.lower)) && !words.some((word) => CHANGES.includes(unquoted(word)));
}
