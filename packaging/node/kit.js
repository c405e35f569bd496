// The test kit: a broker with a record, a clock and faults that the test controls. index.d.ts
// describes each method.
'use strict';

const { checkArguments, checkKeys } = require('./kit_checks.js');
const { findEvents, kindFilter } = require('./kit_events.js');
const { KitError, runCtl } = require('./kit_process.js');
const { fromProtocol, parseMessage, toProtocol, waiting, withNulls } = require('./kit_values.js');

/** @import * as Api from './index.d.ts' */
/** @import { KitProcess } from './kit_process.js' */

/** @type {Record<string, number>} */
const MILLISECONDS = { days: 864e5, hours: 36e5, minutes: 6e4, seconds: 1e3, milliseconds: 1 };

/** The messages of these errors include the report. */
const EXPLAINED = ['timeout', 'unfired'];
const SETTLE_OPTIONS = ['timeout', 'empty', 'ignoreAutoAck', 'ignoreLostConsumers'];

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
    const { index, name, amqpUrl: url, sqsUrl, managementUrl, ctlDir } = fromProtocol(fields);
    const { stompUrl, webStompUrl, mqttUrl, webMqttUrl } = fromProtocol(fields);
    const action = (/** @type {string} */ verb) => async () => {
        await kit.call('POST', `/test/nodes/${index}`, { do: verb });
    };
    return {
        index, name, url, sqsUrl, managementUrl, ctlDir, ctl: (...words) => runCtl(ctlDir, words),
        stompUrl, webStompUrl, mqttUrl, webMqttUrl,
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
        this.stompUrl = description.stomp_url;
        this.webStompUrl = description.web_stomp_url;
        this.mqttUrl = description.mqtt_url;
        this.webMqttUrl = description.web_mqtt_url;
        this.token = description.token;
        this.caFile = description.ca_file;
        this.nodes = /** @type {any[]} */ (description.nodes).map(one => makeNode(kit, one));
        this.urls = this.nodes.map(node => node.url);
    }

    /** @type {Api.TestBroker['call']} */
    async call(method, path, body) {
        try {
            return await this.#kit.call(method, path, body);
        } catch (error) {
            if (!(error instanceof KitError) || !EXPLAINED.includes(error.code)) throw error;
            throw new KitError(`${error.message}\n\n${await this.report()}`, error.code);
        }
    }

    /** @type {Api.TestBroker['ctl']} */
    ctl(...words) {
        return this.nodes[0].ctl(...words);
    }

    /** @type {Api.TestBroker['define']} */
    async define(definitions, ...more) {
        checkArguments('define(definitions)', [definitions, ...more], 'object');
        await this.call('POST', '/api/definitions', definitions);
    }

    /** @type {Api.TestBroker['publish']} */
    async publish(exchange, routingKey, body = '', properties = {}, ...more) {
        checkArguments('publish(exchange, routingKey, body, properties)',
            [exchange, routingKey, body, properties, ...more], 'string', 'string',
            'string|number|boolean|object|array|null', 'object');
        const given = toProtocol(properties);
        checkKeys('property', given, PROPERTIES);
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
    async messages(queue, count = 1000, ...more) {
        checkArguments('messages(queue, count)', [queue, count, ...more], 'string', 'number');
        const reply = await this.call('POST', '/test/messages', { queue, count });
        return reply.messages.map(parseMessage);
    }

    /** @type {Api.TestBroker['waitForConsumer']} */
    async waitForConsumer(queue, options = {}, ...more) {
        checkArguments('waitForConsumer(queue, { count, timeout })', [queue, options, ...more],
            'string', 'object');
        await this.call('POST', '/test/consumers', { ...waiting(options), queue });
    }

    /** @type {Api.TestBroker['events']} */
    async events(kind = {}, filter = {}, ...more) {
        checkArguments("events('publish', { queue })", [kind, filter, ...more],
            'string|array|object', 'object');
        return findEvents(this, { ...kindFilter(kind), ...filter });
    }

    /** @type {Api.TestBroker['expect']} */
    async expect(kind, filter = {}, ...more) {
        checkArguments("expect('publish', { count: 2 })", [kind, filter, ...more],
            'string|array|object|undefined', 'object');
        const given = { ...kindFilter(kind), ...filter };
        const found = await findEvents(this, { ...given, count: given.count ?? 1 },
            given.count === 0 ? { expects_none: true, timeout_ms: 0 } : {});
        if (given.count === 0 && found.length > 0) {
            throw new KitError(`expected no event, but ${found.length} match`, 'unexpected');
        }
        return found;
    }

    /** @type {Api.TestBroker['published']} */
    async published(name, filter = {}, ...more) {
        checkArguments("published('orders', { routingKey })", [name, filter, ...more],
            'string|undefined', 'object');
        if (name !== undefined && filter.count) {
            throw new TypeError("published() does not wait for a name; use expect('publish', ...)");
        }
        const { predicate: isWanted = () => true } = filter;
        checkArguments('{ predicate: message => true }', [isWanted], 'function');
        const predicate = (/** @type {Api.Event} */ { message }) => message &&
            [undefined, message.exchange, message.exchange || message.routingKey].includes(name) &&
            isWanted(message);
        const events = await findEvents(this, { kind: 'publish', ...filter, predicate },
            { known_name: name });
        return events.flatMap(one => one.message ?? []);
    }

    /** @type {Api.TestBroker['settle']} */
    async settle(options = {}, ...more) {
        checkArguments('settle({ timeout, empty })', [options, ...more], 'object');
        await this.call('POST', '/test/settle', waiting(options));
    }

    /** @type {Api.TestBroker['advance']} */
    async advance(duration, options = {}, ...more) {
        checkArguments('advance({ minutes: 5 }, { settle: true })', [duration, options, ...more],
            'number|object', 'object');
        const given = {
            ...(typeof duration === 'number' ? { milliseconds: duration } : duration), ...options,
        };
        checkKeys('option', given, [...Object.keys(MILLISECONDS), 'settle', ...SETTLE_OPTIONS]);
        const entries = Object.entries(given);
        let total = 0;
        for (const [unit, amount = 0] of entries.filter(([key]) => key in MILLISECONDS)) {
            total += Number(amount) * MILLISECONDS[unit];
            if (!Number.isFinite(total)) throw new TypeError(`not a duration: ${amount} ${unit}`);
        }
        if (entries.length === 0) throw new TypeError('advance() needs a duration');
        const rest = entries.filter(([key]) => !(key in MILLISECONDS));
        const query = waiting(Object.fromEntries(rest));
        await this.call('POST', '/test/clock', { ...query, advance_ms: Math.round(total) });
    }

    /** @type {Api.TestBroker['freeze']} */
    async freeze(frozen = true, ...more) {
        checkArguments('freeze(false)', [frozen, ...more], 'boolean');
        await this.call('POST', '/test/clock', { freeze: frozen });
    }

    /** @type {Api.TestBroker['fault']} */
    async fault(rule, ...more) {
        checkArguments("fault({ do: 'nack', times: 2 })", [rule, ...more], 'object');
        const { id } = await this.call('POST', '/test/faults', toProtocol(withNulls(rule)));
        const release = async () => { await this.call('DELETE', `/test/faults/${id}`); };
        const fired = async () => {
            const { faults } = await this.call('GET', '/test/faults');
            const found = faults.find((/** @type {{id: number}} */ one) => one.id === id);
            if (!found) throw new KitError(`a reset has removed the rule ${id}`, 'not_found');
            return found.fired;
        };
        return { id, fired, release, [Symbol.asyncDispose]: release };
    }

    /** @type {Api.TestBroker['block']} */
    async block(rule = {}, ...more) {
        checkArguments('block({ connection })', [rule, ...more], 'object');
        return this.fault({ ...rule, do: 'block' });
    }

    /** @param {number} index */
    node(index) {
        if (!this.nodes[index]) throw new RangeError(`there is no node ${index}`);
        return this.nodes[index];
    }

    /** @type {Api.TestBroker['leaderOf']} */
    async leaderOf(queue, options = {}, ...more) {
        checkArguments('leaderOf(queue, { timeout })', [queue, options, ...more],
            'string', 'object');
        const reply = await this.call('POST', '/test/leader', { ...waiting(options), queue });
        return this.node(reply.node);
    }

    /** @param {number} index */
    async isolate(index) { await this.node(index).isolate(); }
    async heal() { await this.call('POST', '/test/heal'); }
    /** @param {unknown[]} given */
    stop(...given) { return this.#onAllNodes('stop', given); }
    /** @param {unknown[]} given */
    crash(...given) { return this.#onAllNodes('crash', given); }
    /** @param {unknown[]} given */
    start(...given) { return this.#onAllNodes('start', given); }
    async reset() { await this.call('POST', '/test/reset', { verify: true }); }

    /**
     * @param {'stop' | 'crash' | 'start'} action
     * @param {unknown[]} given
     */
    async #onAllNodes(action, given) {
        checkArguments(`${action}() for all nodes, or node(1).${action}()`, given);
        for (const node of this.nodes) await node[action]();
    }

    /** @returns {Promise<string>} */
    async report() {
        return this.#finalReport ||
            this.#kit.call('GET', '/test/report').then(reply => reply.text, error => error.message);
    }

    async verify() {
        await this.call('POST', '/test/verify');
    }

    async close() {
        this.#finalReport = await this.report();
        await this.#kit.close();
    }

    [Symbol.asyncDispose]() {
        return this.finish();
    }

    /** Verifies the rules, and ends the broker in any case. */
    async finish() {
        try {
            if (!this.#kit.closed) await this.verify();
        } finally {
            await this.close();
        }
    }
}

module.exports = { EXPLAINED, TestBroker };
