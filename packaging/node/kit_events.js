// Finds events in the record of a test broker.
'use strict';

const { performance } = require('node:perf_hooks');

const { checkArguments } = require('./kit_checks.js');
const { KitError } = require('./kit_process.js');
const { parseEvent, waiting, withNulls } = require('./kit_values.js');

/** @import * as Api from './index.d.ts' */

/**
 * @param {Api.Kind | Api.Kind[] | Api.Filter} [kind]
 * @returns {Api.Filter | undefined}
 */
function kindFilter(kind) {
    return typeof kind === 'string' || Array.isArray(kind) ? { kind } : kind;
}

/**
 * The broker cannot run a predicate, so each round asks it for the missing number of events.
 * @param {Api.TestBroker} broker
 * @param {Api.Filter} filter
 * @param {object} [defaults] These fields of the protocol apply unless the filter sets them.
 */
async function findEvents(broker, { predicate = () => true, ...filter }, defaults = {}) {
    checkArguments('{ predicate: event => true }', [predicate], 'function');
    const query = waiting(withNulls(filter), defaults);
    const count = filter.count ?? 0;
    const deadline = performance.now() + query.timeout_ms;
    /** @type {Api.Event[]} */
    const found = [];
    for (;;) {
        const reply = await broker.call('POST', '/test/events', query);
        for (const event of reply.events.map(parseEvent)) {
            if (await predicate(event)) found.push(event);
        }
        if (found.length >= count) return found;
        const left = Math.round(deadline - performance.now());
        if (left <= 0) {
            const reason = `${found.length} of ${count} expected events satisfy the predicate`;
            throw new KitError(`${reason}\n\n${await broker.report()}`, 'timeout');
        }
        Object.assign(
            query, { after: reply.last, count: count - found.length, timeout_ms: left });
    }
}

module.exports = { findEvents, kindFilter };
