// Converts between the kit's JSON protocol and the values that index.d.ts describes.
'use strict';

/** @import * as Api from './index.d.ts' */

/** The package waits less long than Jest and Vitest do, so that its explanation comes first. */
const DEFAULT_TIMEOUT = 4000;
/** The protocol accepts no longer timeout, so this one stands for Infinity. */
const TIMEOUT_MAX = 86_400_000;

/**
 * Returns a copy whose keys are renamed. Nested objects, such as headers, keep theirs.
 * @param {object} fields
 * @param {(key: string) => string} rename
 * @returns {any}
 */
function withKeys(fields, rename) {
    return Object.fromEntries(Object.entries(fields).map(([key, value]) => [rename(key), value]));
}

/** @param {object} fields */
function toProtocol(fields) {
    return withKeys(fields, key => key === 'timeout' ?
        'timeout_ms' : key.replace(/[A-Z]/g, letter => `_${letter.toLowerCase()}`));
}

/**
 * JSON would drop a condition that is undefined, whereas the broker refuses a null.
 * @param {object} fields
 */
function withNulls(fields) {
    return Object.fromEntries(Object.entries(fields).map(([key, value]) => [key, value ?? null]));
}

/**
 * Returns the request of a call that waits.
 * @param {object & Api.Waiting} options
 * @param {object} [defaults] These are fields of the protocol.
 */
function waiting(options, defaults = {}) {
    /** @type {Record<string, any>} */
    const request = { ...defaults, ...toProtocol(options) };
    const timeout = request.timeout_ms ?? DEFAULT_TIMEOUT;
    return { ...request, timeout_ms: timeout === Infinity ? TIMEOUT_MAX : timeout };
}

/** @param {object} fields */
function fromProtocol(fields) {
    return withKeys(fields, key => key.replace(/_(.)/g, (_, letter) => letter.toUpperCase()));
}

/**
 * @param {any} fields
 * @returns {Api.Message}
 */
function parseMessage(fields) {
    const body = Buffer.from(fields.body, fields.body_encoding === 'base64' ? 'base64' : 'utf8');
    const properties = fromProtocol(fields.properties);
    const message = {
        exchange: fields.exchange, routingKey: fields.routing_key, body, text: body.toString(),
        properties, headers: { ...properties.headers },
    };
    // The getter is not enumerable, so that a body that is not JSON can be printed and compared.
    return /** @type {any} */ (
        Object.defineProperty(message, 'json', { get: () => JSON.parse(message.text) }));
}

/**
 * @param {any} fields An event in the format of the kit's protocol.
 * @returns {Api.Event}
 */
function parseEvent(fields) {
    const event = fromProtocol(fields);
    if ('body' in fields) event.message = parseMessage(fields);
    for (const key of ['body', 'bodyEncoding', 'properties']) delete event[key];
    return event;
}

module.exports = { fromProtocol, parseEvent, parseMessage, toProtocol, waiting, withNulls };
