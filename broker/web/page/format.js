// How numbers, times and sizes are written.

/** This stands for a number that the broker cannot report. Such a number is never shown as 0. */
export const UNKNOWN = 'unknown';

/** @param {number | undefined | null} value */
export const number = value => (value == null ? '' : Math.round(value).toLocaleString());

/**
 * Writes a sum that may lack some of its terms.
 * @param {number} known
 */
export const atLeast = known => (known > 0 ? `at least ${number(known)}` : UNKNOWN);

/**
 * "3.2/s"; nothing where nothing moves.
 * @param {number | undefined | null} perSecond
 */
export function rate(perSecond) {
  if (!perSecond || Math.abs(perSecond) < 0.05) return '';
  return `${perSecond < 10 ? perSecond.toFixed(1) : number(perSecond)}/s`;
}

/**
 * "1.2k", for axes.
 * @param {number} value
 */
export const short = value =>
  value.toLocaleString(undefined, {notation: 'compact', maximumFractionDigits: 1});

const SIZES = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];

/** @param {number | undefined | null} value */
export function bytes(value) {
  if (value == null) return '';
  let size = 0;
  let left = value;
  for (; left >= 1024 && size < SIZES.length - 1; ++size) left /= 1024;
  return `${left < 10 && size > 0 ? left.toFixed(1) : Math.round(left)} ${SIZES[size]}`;
}

/**
 * "40 s", "12 min", "3 h", "5 days".
 * @param {number} seconds
 */
export function duration(seconds) {
  if (seconds < 100) return `${Math.max(1, Math.round(seconds))} s`;
  if (seconds < 100 * 60) return `${Math.round(seconds / 60)} min`;
  if (seconds < 48 * 3600) return `${Math.round(seconds / 3600)} h`;
  return `${number(seconds / 86400)} days`;
}

/**
 * The browser's local time.
 * @param {number} milliseconds since 1970
 * @param {boolean} [exact] to the second
 */
export const clock = (milliseconds, exact = false) =>
  new Date(milliseconds).toLocaleTimeString(
    [], {hour: '2-digit', minute: '2-digit', second: exact ? '2-digit' : undefined});

/** @param {number} milliseconds since 1970 */
export const moment = milliseconds => new Date(milliseconds).toLocaleString();

/**
 * "1 message", "3,000 messages".
 * @param {number} count
 * @param {string} noun
 */
export const counted = (count, noun) =>
  `${number(count)} ${count === 1 ? noun : `${noun.replace(/([^aeiou])y$/, '$1ie')}s`}`;

/**
 * Writes an object's name for a notice or a question: "tasks", or "tasks in shop".
 * @param {string} name
 * @param {string | undefined} vhost
 */
export const placed = (name, vhost) => (vhost && vhost !== '/' ? `${name} in ${vhost}` : name);
