// Checks the arguments that the kit's protocol cannot check, because they never reach it.
// JavaScript would ignore them, and the test would pass without having tested anything.
'use strict';

const { inspect } = require('node:util');

/** JSON loses the content of these objects, and calling a generator runs none of its body. */
const OPAQUE = /^(Promise|RegExp|Error|ArrayBuffer|(Weak)?(Map|Set)|.*Generator.*|.* Iterator)$/;

/** @param {unknown} value */
function typeOf(value) {
    if (value === null) return 'null';
    if (Array.isArray(value)) return 'array';
    const tag = Object.prototype.toString.call(value).slice('[object '.length, -1);
    return OPAQUE.test(tag) ? tag.toLowerCase() : typeof value;
}

/**
 * Returns a request of the kit as JSON. It throws for a value that JSON would drop or turn into
 * null, because a filter or a rule would then match more than it says. A whole option may be
 * undefined.
 * @param {unknown} request
 */
function exactJson(request) {
    return JSON.stringify(request, /** @this {unknown} */ function check(key, value) {
        const isPlain = ['string', 'boolean', 'null', 'object', 'array'].includes(typeOf(value));
        if (isPlain || Number.isFinite(value)) return value;
        if (value === undefined && (this === request || request === undefined)) return value;
        throw new TypeError(`'${key}' cannot be ${inspect(value)}`);
    });
}

/**
 * Throws unless each argument has one of the types at its place, such as 'string|undefined'.
 * @param {string} usage Shows how the function is called.
 * @param {unknown[]} given
 * @param {string[]} types
 */
function checkArguments(usage, given, ...types) {
    for (let index = 0; index < Math.max(given.length, types.length); index++) {
        const allowed = (types[index] ?? 'undefined').split('|');
        if (allowed.includes('any') || allowed.includes(typeOf(given[index]))) continue;
        throw new TypeError(
            `argument ${index + 1} cannot be ${inspect(given[index])}; the call is ${usage}`);
    }
}

/**
 * Returns the number of insertions, deletions and replacements between two words.
 * @param {string} from
 * @param {string} to
 */
function edits(from, to) {
    let row = Array.from({ length: to.length + 1 }, (_, index) => index);
    for (const letter of from) {
        const last = row;
        row = [last[0] + 1];
        for (let at = 1; at <= to.length; at++) {
            const replace = last[at - 1] + (letter === to[at - 1] ? 0 : 1);
            row.push(Math.min(last[at] + 1, row[at - 1] + 1, replace));
        }
    }
    return row[to.length];
}

/**
 * Throws if the object has another key than the valid ones, and names the nearest.
 * @param {string} what
 * @param {object} fields
 * @param {string[]} valid
 */
function checkKeys(what, fields, valid) {
    const key = Object.keys(fields).find(one => !valid.includes(one));
    if (key === undefined) return;
    const [nearest] = [...valid].sort((one, other) => edits(key, one) - edits(key, other));
    throw new TypeError(`unknown ${what} '${key}'; did you mean '${nearest}'? ` +
        `The choices are ${valid.join(', ')}`);
}

module.exports = { checkArguments, checkKeys, exactJson };
