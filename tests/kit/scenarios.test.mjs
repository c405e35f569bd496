// Tests the installed npm package's kit. The variable SCENARIOS has the path of scenarios.json.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';

import leveret, { KitError } from 'leveret';

const dispose = Symbol.asyncDispose ?? Symbol.for('Symbol.asyncDispose');
const mapKeys = (fields, rename) =>
    Object.fromEntries(Object.entries(fields).map(([key, value]) => [rename(key), value]));
const toCamel = fields => mapKeys(fields, key => key === 'timeout_ms' ?
    'timeout' : key.replace(/_(.)/g, (_, letter) => letter.toUpperCase()));
const toSnake = fields =>
    mapKeys(fields, key => key.replace(/[A-Z]/g, letter => `_${letter.toLowerCase()}`));
const bodyText = ({ body, text }) =>
    Buffer.from(text).equals(body) ? text : body.toString('base64');

/** Returns the parts of the value that the pattern names. */
function project(value, pattern) {
    if (!value || typeof pattern !== 'object') return value;
    if (Array.isArray(value)) return value.map((item, index) => project(item, pattern[index]));
    return Object.fromEntries(
        Object.keys(pattern).map(key => [key, project(value[key], pattern[key])]));
}

function eventFields(event) {
    const { message } = event;
    return toSnake({
        ...event, body: message && bodyText(message),
        properties: message && toSnake({ ...message.properties, headers: message.headers }),
    });
}

async function callMethod(mq, faults, step) {
    const [method, path] = step.call.split(' ');
    const [, , route, id, name] = path.split('/').map(decodeURIComponent);
    const body = toCamel(step.body ?? {});
    if (method === 'GET') return mq.call(method, path);
    if (method === 'DELETE') return faults[id][dispose]();
    switch (route) {
    case 'definitions':
        return mq.define(step.body);
    case 'exchanges': {
        const binary = body.payloadEncoding === 'base64';
        const data = binary ? Buffer.from(body.payload, 'base64') : body.payload;
        const exchange = name.replace('amq.default', '');
        const properties = toCamel(body.properties);
        return { routed: await mq.publish(exchange, body.routingKey, data, properties) };
    }
    case 'messages': {
        const messages = await mq.messages(body.queue, body.count);
        return { messages: messages.map(message => ({ body: bodyText(message) })) };
    }
    case 'consumers':
        return mq.waitForConsumer(body.queue, { timeout: body.timeout });
    case 'events':
        return { events: (await mq[body.count ? 'expect' : 'events'](body)).map(eventFields) };
    case 'clock':
        if ('freeze' in body) return mq.freeze(body.freeze);
        return mq.advance({ seconds: body.advanceMs / 1000, settle: body.settle });
    case 'faults': {
        const fault = await mq.fault(body);
        faults[fault.id] = fault;
        return { id: fault.id, fired: await fault.fired() };
    }
    case 'nodes':
        return mq[body.do]();
    case 'leader':
        return { node: (await mq.leaderOf(body.queue)).index };
    default:
        return mq[route](body);
    }
}

for (const { name, strict, steps } of JSON.parse(readFileSync(process.env.SCENARIOS))) {
    test(name, () => leveret.test({ strict }, async mq => {
        const faults = {};
        for (const step of steps) {
            const call = callMethod(mq, faults, step);
            if (step.error) {
                await assert.rejects(call, error => error instanceof KitError &&
                    `${error.code} ${error.message.split('\n\n')[0]}`.includes(step.error));
            } else {
                const reply = await call;
                if (step.reply) assert.deepEqual(project(reply, step.reply), step.reply);
            }
        }
    }));
}

test('a body runs without options, and wrong arguments fail', async () => {
    await assert.rejects(leveret.test(async () => { throw new Error('it ran'); }), /it ran/);
    await assert.rejects(leveret.test('name', () => {}), TypeError);
    await assert.rejects(leveret.test({ strikt: true }), /did you mean 'strict'/);
    await leveret.test(async mq => {
        await mq.publish('', 'jobs', '1');
        for (const call of [
            () => mq.expect('publish', 2), () => mq.events('publish', 'jobs'),
            () => mq.settle(1000), () => mq.published({ exchange: 'orders' }),
            () => mq.advance(5, 'minutes'), () => mq.advance({}), () => mq.crash(1),
            () => mq.fault('nack', { times: 2 }), () => mq.block('worker'),
            () => mq.expect('publish', { predicate: true }),
        ]) await assert.rejects(call, TypeError, `${call}`);
        await assert.rejects(mq.expect('publish', { count: 0 }), /expected no event/);
    });
});

test('a value that JSON would lose is rejected', () => leveret.test(async mq => {
    await mq.publish('', 'jobs', { at: new Date(0) }, { headers: { unset: undefined } });
    for (const filter of [
        { json: { id: undefined } }, { json: { ids: [NaN] } }, { body: () => false },
        { json: Promise.resolve({}) }, { headers: new Map([['a', 1]]) }, { queue: Symbol('jobs') },
        { json: { id: /1/ } }, { *predicate() { yield false; } }, /jobs/,
    ]) await assert.rejects(mq.expect('publish', filter), TypeError);
    await assert.rejects(mq.fault({ do: 'nack', times: Infinity }), /'times' cannot be Infinity/);
    await assert.rejects(mq.settle({ empty: new Set(['jobs']) }), TypeError);
    await assert.rejects(mq.publish('', 'jobs', new ArrayBuffer(1)), TypeError);
    await assert.rejects(leveret.test(function* body() { yield; }), TypeError);
    await assert.rejects(mq.expect('publish', { queue: undefined }), /'queue' has no value/);
    await mq.expect('publish', { count: undefined, json: { at: new Date(0) }, timeout: Infinity });
}));

test('a predicate filters events, and is waited for', () => leveret.test(async mq => {
    const predicate = event => event.message.json.id > 1;
    await mq.publish('', 'jobs', { id: 1 });
    await assert.rejects(mq.expect('publish', { predicate, timeout: 10 }), { code: 'timeout' });
    const waiting = mq.expect('publish', { predicate, timeout: 60_000 });
    await mq.publish('', 'jobs', { id: 2 });
    assert.deepEqual((await waiting).map(event => event.message.json), [{ id: 2 }]);
    assert.equal((await mq.published('jobs', { predicate: one => one.json.id < 2 })).length, 1);
}));

test('the default timeout is below the 5000 ms of Jest', () => leveret.test(async mq => {
    await assert.rejects(mq.expect('ack'), /within 4000 ms/);
}));

test('options reach the broker, and objects are sent as JSON', async context => {
    const mq = await leveret.test({
        context, like: '4.2', tls: true, recordBytes: 1 << 20, settings: { default_vhost: 'a/b' },
        definitions: { queues: [{ vhost: 'a/b', name: 'jobs', durable: true }] },
    });
    assert.ok(await mq.publish('', 'jobs', { id: 1 }));
    const [message] = await mq.published('jobs');
    assert.deepEqual(message.json, { id: 1 });
    assert.equal(message.properties.contentType, 'application/json');
    assert.deepEqual(await mq.published('amq.topic'), []);
    await assert.rejects(mq.published('other'), /has ever had the name 'other'/);
    assert.match(`${mq.url} ${readFileSync(mq.caFile)}`, /^amqps:.*BEGIN CERTIFICATE/);
    assert.match(await mq.ctl('list_queues', '-p', 'a/b'), /jobs\t1/);
    await assert.rejects(mq.ctl('list_quues'), { code: 'ctl' });
    await assert.rejects(mq.advance({ minute: 5 }), /did you mean 'minutes'/);
    await assert.rejects(leveret.test({ settings: { heartbaet: 1 } }), /heartbaet/);
    await assert.rejects(mq.publish('', 'jobs', '1', { persistent: true }), /persistent/);
    await assert.rejects(mq.messages('jbos'), { code: 'not_found', message: /jbos/ });
    await mq.publish('', 'view', new DataView(Uint8Array.of(48, 49, 50).buffer, 1));
    assert.equal((await mq.published('view'))[0].text, '12');
});

test('a queue outlives the crash of its leader', () => leveret.test({ nodes: 3 }, async mq => {
    await mq.define({ queues: [{ vhost: '/', name: 'jobs', durable: true }] });
    await mq.publish('', 'jobs', '1');
    const first = await mq.leaderOf('jobs', { timeout: 60_000 });
    await first.crash();
    assert.notEqual(await mq.leaderOf('jobs', { timeout: 60_000 }), first);
    assert.deepEqual((await mq.messages('jobs')).map(message => message.text), ['1']);
}));

test('disposal fails if a rule never fired, and still ends the broker', async () => {
    const mq = await leveret.test();
    await mq.fault({ do: 'nack' });
    await assert.rejects(mq[dispose](), /a fault rule never fired: .*nack/);
    await assert.rejects(mq.settle(), /closed/);
    await mq[dispose]();
});

for (const [name, code] of Object.entries({
    'a timeout': `const mq = await leveret.test();
        await mq.publish('', 'craeted');
        await mq.expect('ack', { timeout: 1 });`,
    'a callback that throws': `await leveret.test({}, async mq => {
        await mq.publish('', 'craeted');
        throw new Error('no');
    });`,
    'a failed test with a context': `(await import('node:test')).test('fails', async context => {
        await (await leveret.test({ context })).publish('', 'craeted');
        throw new Error('no');
    });`,
})) {
    test(`${name} prints the last events`, context => {
        if (code.includes('context') && !('passed' in context)) {
            context.skip('this version of Node.js does not say whether a test has passed');
            return;
        }
        const program = `import leveret from 'leveret';\n${code}`;
        const env = { ...process.env, NODE_TEST_CONTEXT: undefined };
        const { status, stdout, stderr } = spawnSync(
            process.execPath, ['--input-type=module'], { input: program, env });
        assert.equal(status, 1);
        assert.match(`${stdout}${stderr}`, /publish .*craeted/);
    });
}
