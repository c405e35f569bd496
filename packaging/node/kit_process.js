// The process `leveret test`, and calls of its JSON protocol.
'use strict';

const { execFile, spawn } = require('node:child_process');
const { once } = require('node:events');
const http = require('node:http');
const readline = require('node:readline');
const { text } = require('node:stream/consumers');
const { setTimeout: delay } = require('node:timers/promises');
const { promisify } = require('node:util');

const { Attachment, isAttached } = require('./attachment.js');
const { hold, program } = require('./child.js');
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

/** `leveret test` as a child process, with the members of an Attachment. */
class ChildKit {
    /**
     * @param {string[]} words
     * @param {(line: string) => void} onLine
     */
    constructor(words, onLine) {
        // A process group of its own keeps Ctrl-C in a debugger from ending the broker.
        this._child =
            spawn(program(), words, { stdio: ['ignore', 'pipe', 'pipe'], detached: true });
        readline.createInterface({ input: this._child.stderr }).on('line', onLine);
        this.ended = once(this._child, 'close');
        this.ended.catch(() => {}); // The result reports the error.
        this.result = this._started();
    }

    /** @returns {Promise<any>} The start-up line, or undefined if there is none. */
    async _started() {
        for await (const line of readline.createInterface({ input: this._child.stdout })) {
            this._child.stdout.resume();
            hold(this._child, false);
            return JSON.parse(line);
        }
        await this.ended;
    }

    async close() {
        hold(this._child, true);
        this._child.kill('SIGTERM');
        await this.ended;
    }
}

class KitProcess {
    /** @param {string[]} options */
    constructor(options) {
        this.closed = false;
        /** @type {any} */
        this.description = undefined;
        this._errors = '';
        /** @type {Promise<void> | undefined} */
        this._closing = undefined;
        this._command = new (isAttached() ? Attachment : ChildKit)(['test', ...options], line => {
            if (options.includes('--log') || line.startsWith('leveret: warning: ')) {
                process.stderr.write(`${line}\n`);
            }
            this._errors = `${this._errors}${line}\n`.slice(-ERRORS_LENGTH_MAX);
        });
    }

    /** Resolves when clients can connect. */
    async started() {
        this.description = await this._command.result;
        if (!this.description) throw new Error(`the test broker did not start\n${this._errors}`);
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
        const ended = await Promise.race([this._command.ended, delay(1000)]);
        if (!ended) return `the test broker does not reply: ${error}`;
        const status = ended.length > 0 ? ` with status ${ended[0] ?? ended[1]}` : '';
        return `the test broker has ended${status}\n${this._errors}`;
    }

    /** Resolves when the process has ended. */
    async close() {
        this.closed = true;
        await (this._closing ??= this._command.close());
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
    const all = ['ctl', '--data-dir', directory, ...words];
    if (isAttached()) {
        const { status, output, errors } = await new Attachment(all).result;
        if (status !== 0) throw new KitError(`ctl ended with ${status}: ${output}${errors}`, 'ctl');
        return output;
    }
    const running = promisify(execFile)(program(), all, { maxBuffer: Infinity });
    running.child.stdin?.end();
    const { stdout } = await running.catch(error => {
        throw new KitError(`ctl ended with ${error.code}: ${error.stdout}${error.stderr}`, 'ctl');
    });
    return stdout;
}

module.exports = { KitError, KitProcess, runCtl };
