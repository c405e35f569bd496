// The process `leveret test`, and calls of its JSON protocol.
'use strict';

const { spawn } = require('node:child_process');
const { once } = require('node:events');
const http = require('node:http');
const readline = require('node:readline');
const { text } = require('node:stream/consumers');

const { binary, hold } = require('./child.js');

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
            if (!this.description) this._errors += output;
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
     * Resolves with the parsed reply, or with undefined if it is empty.
     * @param {string} method
     * @param {string} path
     * @param {unknown} [body]
     * @returns {Promise<any>}
     */
    async call(method, path, body) {
        if (this.closed) throw new KitError('the test broker is closed', 'unavailable');
        const data = JSON.stringify(body) ?? '';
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
            throw new KitError(`the test broker does not reply: ${error}`, 'unavailable');
        }
        const reply = content ? JSON.parse(content) : undefined;
        if (response.statusCode < 400) return reply;
        throw new KitError(reply?.reason ?? `${method} ${path}: status ${response.statusCode}`,
            reply?.error ?? '');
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

module.exports = { KitError, KitProcess };
