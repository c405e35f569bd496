// A broker in a process of its own, which does not outlive this one.
//
//     const broker = await leveret.start();      // in memory, on a free port
//     await connect(broker.url);
//     await broker.stop();
'use strict';

const { spawn } = require('node:child_process');
const { once } = require('node:events');
const readline = require('node:readline');

const { Attachment, KIT_VARIABLE, isAttached } = require('./attachment.js');
const { KitError, test } = require('./kit_start.js');
const { hold, program } = require('./child.js');

/** Of the log, in characters; what came last is kept. */
const LOG_LENGTH_MAX = 1 << 20;

class Broker {
    /**
     * @param {string[]} commandLine
     * @param {Record<string, string | number | boolean>} settings
     */
    constructor(commandLine, settings) {
        this.url = '';
        this._settings = settings;
        this._log = '';
        // The broker stops when the other end of its standard input is closed, which happens
        // however this process ends.
        this._process = spawn(program(), commandLine, { stdio: ['pipe', 'pipe', 'pipe'] });
        this._process.stdin.on('error', () => {}); // it may be gone already
        this._process.stderr.setEncoding('utf8').on('data', (/** @type {string} */ text) => {
            this._log = (this._log + text).slice(-LOG_LENGTH_MAX);
        });
        this._gone = once(this._process, 'close');
        this._gone.catch(() => {}); // _started() tells of it
    }

    /** What the broker has logged. */
    get log() {
        return this._log;
    }

    /** Resolves when clients can connect. */
    async _started() {
        for await (const line of readline.createInterface({ input: this._process.stdout })) {
            if (line.startsWith('listening amqp://') && !this.url) {
                this.url = this._urlAt(line.split('//')[1]);
            }
            if (line.startsWith('Server startup complete')) {
                this._process.stdout.resume();
                hold(this._process, false);
                return;
            }
        }
        await this._gone;
        throw new Error(`the broker did not start\n${this._log}`);
    }

    /**
     * Returns the URL of the default user in the default virtual host.
     * @param {string} address
     */
    _urlAt(address) {
        const {
            default_user: user = 'guest',
            default_pass: password = 'guest',
            default_vhost: vhost = '/',
        } = this._settings;
        const login = `${encodeURIComponent(user)}:${encodeURIComponent(password)}`;
        return `amqp://${login}@${address}/${encodeURIComponent(vhost)}`;
    }

    /** Resolves when the broker is gone. A second call does nothing. */
    async stop() {
        if (this._process.exitCode === null) hold(this._process, true);
        // Closing the pipe is not enough: another process may hold a copy.
        this._process.kill('SIGTERM');
        await this._gone;
    }
}

/**
 * Starts a test broker with the defaults of an ordinary one at the kit.
 * @param {string[]} options
 */
async function startAttached(options) {
    let log = '';
    const command = new Attachment(['test', '--like', 'leveret', '--log', ...options], line => {
        log = `${log}${line}\n`.slice(-LOG_LENGTH_MAX);
    });
    const { amqp_url: url } = await command.result;
    return { url, get log() { return log; }, stop: () => command.close() };
}

/**
 * A running broker: in memory, or with its durable queues in `dataDir`.
 * `settings` are keys and values as in leveret.conf.
 * Nothing else configures the broker: it ignores the machine's files and the environment.
 * @param {{settings?: Record<string, string | number | boolean>, dataDir?: string}} [options]
 * @returns {Promise<import('./index.d.ts').Broker>}
 */
async function start({ settings = {}, dataDir } = {}) {
    const given = { 'listeners.tcp.default': '127.0.0.1:0', ...settings };
    const options = Object.entries(given).flatMap(([key, value]) => ['--set', `${key}=${value}`]);
    if (isAttached()) {
        if (dataDir === undefined) return startAttached(options);
        throw new Error(`dataDir: a broker at ${KIT_VARIABLE} keeps everything in memory`);
    }
    const broker = new Broker([
        'serve', '--isolated', '--ephemeral', '--until-stdin-ends',
        ...(dataDir === undefined ? [] : ['--data-dir', dataDir]),
        ...options,
    ], given);
    await broker._started();
    return broker;
}

/** The path of the program `leveret`. It is empty where there is none. */
let binary = '';
try {
    binary = program();
} catch {
    // Brokers can still run at a kit.
}

module.exports = { KitError, binary, start, test };
