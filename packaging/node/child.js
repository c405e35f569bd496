// Both kinds of broker run the bundled program as a child process.
'use strict';

const path = require('node:path');

/** The path of the program `leveret` that this package brings. */
const binary = path.join(__dirname, 'bin', 'leveret');

/**
 * Sets whether the child keeps this process from ending.
 * @param {import('node:child_process').ChildProcess} child
 * @param {boolean} held
 */
function hold(child, held) {
    for (const one of [child, child.stdin, child.stdout, child.stderr]) {
        const handle = /** @type {import('node:net').Socket?} */ (/** @type {unknown} */ (one));
        if (held) handle?.ref();
        else handle?.unref();
    }
}

module.exports = { binary, hold };
