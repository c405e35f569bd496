// Starts a test broker, and ends it with its test.
'use strict';

const { EXPLAINED, TestBroker } = require('./kit.js');
const { checkArguments, checkKeys } = require('./kit_checks.js');
const { KitError, KitProcess } = require('./kit_process.js');
const { toProtocol } = require('./kit_values.js');

/** @import * as Api from './index.d.ts' */

const TEST_OPTIONS = [
    'definitions', 'nodes', 'like', 'strict', 'plugins', 'settings', 'recordBytes', 'log',
    'tls', 'context', 'config', 'listen', 'token',
];

/**
 * @param {Api.TestOptions} options
 * @returns {Promise<InstanceType<typeof TestBroker>>}
 */
async function startKit(options) {
    checkKeys('option', options, TEST_OPTIONS);
    const { context, definitions, settings = {}, plugins = [], strict, tls, log, ...flags } =
        options;
    const switches = Object.entries({ strict, tls, log });
    for (const [name, value] of switches) {
        checkArguments(`test({ ${name}: true })`, [value], 'boolean|undefined');
    }
    checkArguments('test({ definitions: PATH })', [definitions], 'string|object|undefined|null');
    checkArguments('test({ settings: { heartbeat: 5 } })', [settings], 'object');
    if (context !== undefined && typeof context?.after !== 'function') {
        throw new TypeError('context must be the argument of a test of node:test');
    }
    const inFile = typeof definitions === 'string';
    const kit = new KitProcess([
        ...Object.entries(toProtocol(flags)).filter(([, value]) => value !== undefined)
            .flatMap(([key, value]) => [`--${key.replaceAll('_', '-')}`, String(value)]),
        ...Object.entries(settings).flatMap(([key, value]) => ['--set', `${key}=${value}`]),
        ...(inFile ? ['--definitions', definitions] : []),
        ...[plugins].flat().flatMap(name => ['--plugins', name]),
        ...switches.flatMap(([name, value]) => value ? [`--${name}`] : []),
    ]);
    await kit.started();
    const broker = new TestBroker(kit);
    try {
        if (definitions && !inFile) await broker.define(definitions);
    } catch (error) {
        await kit.close();
        throw error;
    }
    context?.after(async () => {
        if (context.passed !== false) return broker.finish();
        context.diagnostic(await broker.report());
        return broker.close();
    });
    return broker;
}

/**
 * @param {any[]} given The options, the body, or both.
 */
async function test(...given) {
    const [options = {}, body, ...more] = typeof given[0] === 'function' ? [{}, ...given] : given;
    checkArguments('test(options, async mq => { ... })', [options, body, ...more],
        'object', 'function|undefined');
    const broker = await startKit(options);
    if (!body) return broker;
    let result;
    try {
        result = await body(broker);
    } catch (error) {
        await broker.close();
        const explained = error instanceof KitError && EXPLAINED.includes(error.code);
        if (!explained) console.error(await broker.report());
        throw error;
    }
    await broker.finish();
    return result;
}

module.exports = { KitError, test };
