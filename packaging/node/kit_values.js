// Converts between the kit's JSON protocol and the values that index.d.ts describes.
'use strict';

/** @import * as Api from './index.d.ts' */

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

/** @param {object} fields */
function fromProtocol(fields) {
    return withKeys(fields, key => key.replace(/_(.)/g, (_, letter) => letter.toUpperCase()));
}

/**
 * @param {any} fields
 * @param {string} key The body's name: `payload` in the HTTP API, and `body` in an event.
 * @returns {Api.Message}
 */
function parseMessage(fields, key) {
    const encoding = fields[`${key}_encoding`] === 'base64' ? 'base64' : 'utf8';
    const body = Buffer.from(fields[key], encoding);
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
    if ('body' in fields) event.message = parseMessage(fields, 'body');
    for (const key of ['body', 'bodyEncoding', 'properties']) delete event[key];
    return event;
}

module.exports = { fromProtocol, parseEvent, parseMessage, toProtocol };
