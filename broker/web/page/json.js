// Reads and indents JSON without changing its numbers. AMQP's integers have 64 bits, and
// JavaScript's numbers only 53.

/** @typedef {(key: string, value: unknown, context?: {source: string}) => unknown} Reviver */

/** TypeScript's library lacks `rawJSON`. */
const Json = /** @type {JSON & {rawJSON: (text: string) => object}} */ (JSON);

/** An integer that a number would round. `JSON.stringify` and `String` write its digits. */
class LongInteger {
  /** @param {string} digits */
  constructor(digits) {
    this.digits = digits;
  }

  toJSON() {
    return Json.rawJSON(this.digits);
  }

  toString() {
    return this.digits;
  }
}

/** @type {Reviver} */
function keepDigits(_key, value, context) {
  // A browser that passes no context cannot write the digits either.
  const isLong = typeof value === 'number' && !Number.isSafeInteger(value) &&
    context !== undefined && /^-?\d+$/.test(context.source);
  return isLong ? new LongInteger(context.source) : value;
}

/**
 * The reviver is slow, so it runs only if the text may hold a long integer.
 * @param {string} text
 * @returns {any}
 */
export const parse = text => JSON.parse(text, /\d{16}/.test(text) ? keepDigits : undefined);

/**
 * @param {unknown} value
 * @returns {value is Record<string, unknown>}
 */
export const isObject = value => typeof value === 'object' && value !== null &&
  !Array.isArray(value) && !(value instanceof LongInteger);

// A token is a string, an empty object or array, a punctuation mark, or any other value.
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[{[]\s*[}\]]|[{}[\],:]|[^\s"{}[\],:]+/g;
// Without this limit, the indentation of a deeply nested text would fill the memory.
const MAX_DEPTH = 20;

/**
 * Changes only the white space of JSON, and returns any other text as it is.
 * @param {string} text
 */
export function indented(text) {
  try {
    JSON.parse(text);
  } catch {
    return text;
  }
  let depth = 0;
  /** @param {number} step */
  const newLine = step => {
    depth += step;
    return '\n' + '  '.repeat(Math.min(depth, MAX_DEPTH));
  };
  return (text.match(TOKEN) ?? []).map(token => {
    if (token === '{' || token === '[') return token + newLine(1);
    if (token === '}' || token === ']') return newLine(-1) + token;
    if (token === ',') return token + newLine(0);
    return token === ':' ? ': ' : token;
  }).join('');
}
