// The process `leveret test`, and calls of its JSON protocol.
'use strict';

const { execFile, spawn } = require('node:child_process');
const { once } = require('node:events');
const http = require('node:http');
const readline = require('node:readline');
const { text } = require('node:stream/consumers');
const { setTimeout: delay } = require('node:timers/promises');
const { promisify } = require('node:util');

const { binary, hold } = require('./child.js');
const { exactJson } = require('./kit_checks.js');

/** The end of the process's standard error is kept, up to this many characters. */
const ERRORS_LENGTH_MAX = 4096;

class KitError extends Error {
    /**
     * @param {string} reason
     * @param {string} code
     */
    constructor(reason, code) {
        super(reason);
        this.name = 'KitError';
        this.code = code;
    }
}

/** @param {string} content */
function parse(content) {
    try {
        return JSON.parse(content);
    } catch {
        return content || undefined;
    }
}

class KitProcess {
    /** @param {string[]} options */
    constructor(options) {
        this.closed = false;
        /** @type {any} */
        this.description = undefined;
        this._errors = '';
        // A process group of its own keeps Ctrl-C in a debugger from ending the broker.
        this._child = spawn(binary, ['test', ...options],
            { stdio: ['ignore', 'pipe', 'pipe'], detached: true });
        this._child.stderr.setEncoding('utf8').on('data', (/** @type {string} */ output) => {
            if (options.includes('--log')) process.stderr.write(output);
            this._errors = (this._errors + output).slice(-ERRORS_LENGTH_MAX);
        });
        readline.createInterface({ input: this._child.stderr }).on('line', line => {
            if (line.startsWith('leveret: warning: ') && !options.includes('--log')) {
                process.stderr.write(`${line}\n`);
            }
        });
        this._gone = once(this._child, 'close');
        this._gone.catch(() => {}); // started() reports the error.
    }

    /** Resolves when clients can connect. */
    async started() {
        for await (const line of readline.createInterface({ input: this._child.stdout })) {
            this.description = JSON.parse(line);
            this._child.stdout.resume();
            hold(this._child, false);
            return;
        }
        await this._gone;
        throw new Error(`the test broker did not start\n${this._errors}`);
    }

    /**
     * Resolves with the parsed reply, with its text if it is not JSON, or with undefined.
     * @param {string} method
     * @param {string} path
     * @param {unknown} [body]
     * @returns {Promise<any>}
     */
    async call(method, path, body) {
        if (this.closed) throw new KitError('the test broker is closed', 'unavailable');
        const data = (path.startsWith('/test') ? exactJson(body) : JSON.stringify(body)) ?? '';
        const headers = {
            authorization: `Bearer ${this.description.token}`,
            'content-type': 'application/json',
            'content-length': Buffer.byteLength(data),
        };
        const options = { method, path, headers, agent: false };
        const request = http.request(this.description.http_url, options).end(data);
        let response, content;
        try {
            [response] = await once(request, 'response');
            content = await text(response);
        } catch (error) {
            throw new KitError(await this._explain(error), 'unavailable');
        }
        const reply = parse(content);
        if (response.statusCode < 400) return reply;
        // The kit's reasons are complete. Those of the HTTP API can be as short as "Not Found".
        const reason = reply?.reason ?? `status ${response.statusCode}`;
        throw new KitError(path.startsWith('/test') ? reason : `${method} ${path}: ${reason}`,
            response.statusCode === 404 ? 'not_found' : reply?.error ?? '');
    }

    /**
     * Says why a call got no reply. If the process has ended, this includes its last output.
     * @param {unknown} error
     */
    async _explain(error) {
        const ended = await Promise.race([this._gone, delay(1000)]);
        if (!ended) return `the test broker does not reply: ${error}`;
        return `the test broker has ended with status ${ended[0] ?? ended[1]}\n${this._errors}`;
    }

    /** Resolves when the process has ended. */
    async close() {
        if (!this.closed) {
            this.closed = true;
            hold(this._child, true);
            this._child.kill('SIGTERM');
        }
        await this._gone;
    }
}

/**
 * Resolves with the output of `leveret ctl`.
 * @param {string | undefined} directory
 * @param {string[]} words
 */
async function runCtl(directory, words) {
    if (!directory) {
        throw new KitError('ctl needs a writable temporary directory; set TMPDIR', 'unavailable');
    }
    const running = promisify(execFile)(
        binary, ['ctl', '--data-dir', directory, ...words], { maxBuffer: Infinity });
    running.child.stdin?.end();
    const { stdout } = await running.catch(error => {
        throw new KitError(`ctl ended with ${error.code}: ${error.stdout}${error.stderr}`, 'ctl');
    });
    return stdout;
}

module.exports = { KitError, KitProcess, runCtl };
