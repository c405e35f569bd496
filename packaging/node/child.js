// Both kinds of broker run the bundled program as a child process.
'use strict';

const fs = require('node:fs');
const path = require('node:path');

const { KIT_VARIABLE } = require('./attachment.js');

const PLATFORM_PACKAGE = `leveret-${process.platform}-${process.arch}`;

/** Returns the path of the program `leveret`, which is in this package or in the platform's. */
function program() {
    const others = require.resolve.paths(PLATFORM_PACKAGE) ?? [];
    const found = [__dirname, ...others.map(folder => path.join(folder, PLATFORM_PACKAGE))]
        .map(folder => path.join(folder, 'bin', 'leveret')).find(file => fs.existsSync(file));
    if (found) return found;
    throw new Error(`the package ${PLATFORM_PACKAGE} with the program leveret is not installed. ` +
        `For tests, run \`leveret kit\` in a container, and set ${KIT_VARIABLE} to its URL ` +
        '(docs/testing.md)');
}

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

module.exports = { hold, program };
