// The test kit: a broker with a record, a clock and faults that the test controls. index.d.ts
// describes each method.
'use strict';

const { KitError, KitProcess } = require('./kit_process.js');
const { fromProtocol, parseEvent, parseMessage, toProtocol } = require('./kit_values.js');

/** @import * as Api from './index.d.ts' */

// Compilers that translate `await using` for older versions of Node.js use the registered symbols.
/** @type {typeof Symbol.asyncDispose} */
const asyncDispose = Symbol.asyncDispose ?? Symbol.for('Symbol.asyncDispose');

/** @type {Record<string, number>} */
const MILLISECONDS = { days: 864e5, hours: 36e5, minutes: 6e4, seconds: 1e3, milliseconds: 1 };

/** The HTTP API ignores any other property, which would hide a mistyped name. */
const PROPERTIES = [
    'content_type', 'content_encoding', 'headers', 'delivery_mode', 'priority', 'correlation_id',
    'reply_to', 'expiration', 'message_id', 'timestamp', 'type', 'user_id', 'app_id', 'cluster_id',
];

/**
 * @param {InstanceType<typeof KitProcess>} kit
 * @param {any} fields
 * @returns {Api.Node}
 */
function makeNode(kit, fields) {
    const { index, name, amqpUrl: url, sqsUrl, managementUrl } = fromProtocol(fields);
    const action = (/** @type {string} */ verb) => async () => {
        await kit.call('POST', `/test/nodes/${index}`, { do: verb });
    };
    return {
        index, name, url, sqsUrl, managementUrl,
        stop: action('stop'), crash: action('crash'), start: action('start'),
        isolate: action('isolate'),
    };
}

/** @implements {Api.TestBroker} */
class TestBroker {
    #kit;
    #vhost;
    #finalReport = '';

    /** @param {InstanceType<typeof KitProcess>} kit */
    constructor(kit) {
        const { description } = kit;
        this.#kit = kit;
        this.#vhost = encodeURIComponent(description.vhost);
        this.url = description.amqp_url;
        this.httpUrl = description.http_url;
        this.sqsUrl = description.sqs_url;
        this.token = description.token;
        this.nodes = /** @type {any[]} */ (description.nodes).map(one => makeNode(kit, one));
        this.urls = this.nodes.map(node => node.url);
    }

    /** @type {Api.TestBroker['call']} */
    async call(method, path, body) {
        try {
            return await this.#kit.call(method, path, body);
        } catch (error) {
            if (!(error instanceof KitError) || error.code !== 'timeout') throw error;
            throw new KitError(`${error.message}\n\n${await this.report()}`, error.code);
        }
    }

    /** @param {object} definitions */
    async define(definitions) {
        await this.call('POST', '/api/definitions', definitions);
    }

    /** @type {Api.TestBroker['publish']} */
    async publish(exchange, routingKey, body = '', properties = {}) {
        const given = toProtocol(properties);
        const unknown = Object.keys(given).find(key => !PROPERTIES.includes(key));
        if (unknown) throw new TypeError(`unknown property '${unknown}'`);
        const raw = typeof body === 'string' || ArrayBuffer.isView(body);
        const data = ArrayBuffer.isView(body) ?
            Buffer.from(body.buffer, body.byteOffset, body.byteLength) :
            Buffer.from(typeof body === 'string' ? body : JSON.stringify(body));
        const defaults = { delivery_mode: 2, content_type: raw ? undefined : 'application/json' };
        const name = encodeURIComponent(exchange || 'amq.default');
        const reply = await this.call('POST', `/api/exchanges/${this.#vhost}/${name}/publish`, {
            routing_key: routingKey, properties: { ...defaults, ...given },
            payload: data.toString('base64'), payload_encoding: 'base64',
        });
        return reply.routed;
    }

    /** @type {Api.TestBroker['messages']} */
    async messages(queue, count = 1000) {
        const path = `/api/queues/${this.#vhost}/${encodeURIComponent(queue)}/get`;
        const query = { count, ackmode: 'ack_requeue_true', encoding: 'base64' };
        const reply = /** @type {object[]} */ (await this.call('POST', path, query));
        return reply.map(fields => parseMessage(fields, 'payload'));
    }

    /** @type {Api.TestBroker['events']} */
    async events(kind = {}, filter = {}) {
        const query = { ...(typeof kind === 'string' ? { kind } : kind), ...filter };
        return (await this.call('POST', '/test/events', toProtocol(query))).events.map(parseEvent);
    }

    /** @type {Api.TestBroker['expect']} */
    expect(kind, filter = {}) {
        return this.events({ count: 1, ...(typeof kind === 'string' ? { kind } : kind) }, filter);
    }

    /** @type {Api.TestBroker['published']} */
    async published(name, filter = {}) {
        if (name !== undefined && filter.count) {
            throw new TypeError("published() does not wait for a name; use expect('publish', ...)");
        }
        const messages = (await this.events('publish', filter)).flatMap(one => one.message ?? []);
        return messages.filter(({ exchange, routingKey }) =>
            [undefined, exchange, exchange || routingKey].includes(name));
    }

    /** @type {Api.TestBroker['settle']} */
    async settle(options = {}) {
        await this.call('POST', '/test/settle', toProtocol(options));
    }

    /** @type {Api.TestBroker['advance']} */
    async advance(duration, options = {}) {
        const given = typeof duration === 'number' ? { milliseconds: duration } : duration;
        const { settle, timeout, empty, ignoreAutoAck, ...units } = { ...given, ...options };
        let total = 0;
        for (const [unit, amount = 0] of Object.entries(units)) {
            total += amount * MILLISECONDS[unit];
            if (!Number.isFinite(total)) throw new TypeError(`not a duration: ${amount} ${unit}`);
        }
        const query = { advanceMs: Math.round(total), settle, timeout, empty, ignoreAutoAck };
        await this.call('POST', '/test/clock', toProtocol(query));
    }

    async freeze(frozen = true) {
        await this.call('POST', '/test/clock', { freeze: frozen });
    }

    /** @type {Api.TestBroker['fault']} */
    async fault(rule) {
        const { id } = await this.call('POST', '/test/faults', toProtocol(rule));
        const release = async () => { await this.call('DELETE', `/test/faults/${id}`); };
        const fired = async () => {
            const { faults } = await this.call('GET', '/test/faults');
            const found = faults.find((/** @type {{id: number}} */ one) => one.id === id);
            if (!found) throw new KitError(`a reset has removed the rule ${id}`, 'not_found');
            return found.fired;
        };
        return { id, fired, release, [asyncDispose]: release };
    }

    /** @type {Api.TestBroker['block']} */
    block(rule = {}) {
        return this.fault({ ...rule, do: 'block' });
    }

    /** @param {number} index */
    node(index) {
        if (!this.nodes[index]) throw new RangeError(`there is no node ${index}`);
        return this.nodes[index];
    }

    /** @type {Api.TestBroker['leaderOf']} */
    async leaderOf(queue, options = {}) {
        const reply = await this.call('POST', '/test/leader', toProtocol({ queue, ...options }));
        return this.node(reply.node);
    }

    /** @param {number} index */
    async isolate(index) { await this.node(index).isolate(); }
    async heal() { await this.call('POST', '/test/heal'); }
    async stop() { for (const node of this.nodes) await node.stop(); }
    async crash() { for (const node of this.nodes) await node.crash(); }
    async start() { for (const node of this.nodes) await node.start(); }
    async reset() { await this.call('POST', '/test/reset'); }

    /** @returns {Promise<string>} */
    async report() {
        return this.#finalReport ||
            this.#kit.call('GET', '/test/report').then(reply => reply.text, error => error.message);
    }

    async verify() {
        const { text, unfired } = await this.call('GET', '/test/report');
        if (unfired.length === 0) return;
        const rules = unfired.map((/** @type {any} */ rule) => rule.description).join('; ');
        throw new KitError(`a fault rule never fired: ${rules}\n\n${text}`, 'unfired');
    }

    async close() {
        this.#finalReport = await this.report();
        await this.#kit.close();
    }

    async [asyncDispose]() {
        try {
            if (!this.#kit.closed) await this.verify();
        } finally {
            await this.close();
        }
    }
}

/**
 * @param {Api.TestOptions} options
 * @returns {Promise<TestBroker>}
 */
async function startKit(options) {
    const { context, definitions, settings = {}, log, ...flags } = options;
    const inFile = typeof definitions === 'string';
    const kit = new KitProcess([
        ...Object.entries(toProtocol(flags)).filter(([, value]) => value !== undefined)
            .flatMap(([key, value]) => [`--${key.replaceAll('_', '-')}`, String(value)]),
        ...Object.entries(settings).flatMap(([key, value]) => ['--set', `${key}=${value}`]),
        ...(inFile ? ['--definitions', definitions] : []),
        ...(log ? ['--log'] : []),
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
        if (context.passed !== false) return broker[asyncDispose]();
        context.diagnostic(await broker.report());
        return broker.close();
    });
    return broker;
}

/**
 * @param {Api.TestOptions} [options]
 * @param {(broker: Api.TestBroker) => unknown} [body]
 */
async function test(options = {}, body = undefined) {
    const broker = await startKit(options);
    if (!body) return broker;
    let result;
    try {
        result = await body(broker);
    } catch (error) {
        await broker.close();
        const explained = error instanceof KitError && error.code === 'timeout';
        if (!explained) console.error(await broker.report());
        throw error;
    }
    await broker[asyncDispose]();
    return result;
}

module.exports = { KitError, test };
