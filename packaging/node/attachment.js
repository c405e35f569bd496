// Runs `leveret test` and `leveret ctl` at the kit that the variable LEVERET_KIT_URL names.
'use strict';

const fs = require('node:fs');
const net = require('node:net');
const os = require('node:os');
const path = require('node:path');
const readline = require('node:readline');

const KIT_VARIABLE = 'LEVERET_KIT_URL';

/** Returns whether brokers run at a kit instead of in child processes. */
function isAttached() {
    return Boolean(process.env[KIT_VARIABLE]);
}

/**
 * The kit cannot see this machine's files. It reports one that is missing.
 * @param {string[]} words
 */
function readFiles(words) {
    /** @param {string} name */
    const read = name => !fs.statSync(name).isDirectory() ? fs.readFileSync(name, 'utf8') :
        Object.fromEntries(fs.readdirSync(name).filter(one => one.endsWith('.json'))
            .map(one => [one, fs.readFileSync(path.join(name, one), 'utf8')]));
    const names = words.filter((name, index) =>
        ['--definitions', '--config'].includes(words[index - 1]) && fs.existsSync(name));
    return Object.fromEntries(names.map(name => [name, read(name)]));
}

/** A command at the kit, which runs as long as the connection lasts. */
class Attachment {
    #socket;
    #folder = '';

    /**
     * @param {string[]} words
     * @param {(line: string) => void} [onLine] It gets each line of output but the result.
     */
    constructor(words, onLine) {
        const url = URL.parse(process.env[KIT_VARIABLE] ?? '');
        if (url?.protocol !== 'leveret:' || !url.username || !url.port) {
            throw new Error(`${KIT_VARIABLE} must have the form leveret://TOKEN@HOST:PORT`);
        }
        const host = url.hostname.replace(/^\[|\]$/g, '');
        const request = { token: url.username, host, arguments: words, files: readFiles(words) };
        this.#socket = net.connect(Number(url.port), host);
        this.#socket.write(`${JSON.stringify(request)}\n`);
        /** @type {Promise<unknown[]>} */
        this.ended = new Promise(resolve => this.#socket.on('close', () => resolve([])));
        /**
         * The first JSON object that the command prints.
         * @type {Promise<any>}
         */
        this.result = new Promise((resolve, reject) => {
            let output = '';
            readline.createInterface({ input: this.#socket }).on('line', line => {
                if (line.startsWith('{')) return resolve(line);
                output += `${line}\n`;
                onLine?.(line);
            }).on('error', (/** @type {NodeJS.ErrnoException} */ error) => reject(new Error(
                `no kit answers at ${url.host}, which ${KIT_VARIABLE} names: ${error.code}`)));
            this.ended.then(() => reject(new Error(
                `the kit at ${KIT_VARIABLE} did not start \`leveret ${words[0]}\`\n${output}`)));
        }).then(line => this.#started(JSON.parse(line)));
        this.#socket.on('error', () => {}); // The promises report it.
    }

    /** @param {any} result */
    #started(result) {
        this.#socket.unref();
        if (!result.ca_certificate) return result;
        this.#folder = fs.mkdtempSync(path.join(os.tmpdir(), 'leveret-'));
        const file = path.join(this.#folder, 'ca.pem');
        fs.writeFileSync(file, result.ca_certificate);
        return { ...result, ca_file: file };
    }

    /** Resolves when the command has ended. */
    async close() {
        this.#socket.ref().end();
        await this.ended;
        if (this.#folder) fs.rmSync(this.#folder, { recursive: true, force: true });
    }
}

module.exports = { Attachment, KIT_VARIABLE, isAttached };
