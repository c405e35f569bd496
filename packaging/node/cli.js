#!/usr/bin/env node
// The command `leveret`, which becomes the program of this platform.
'use strict';

const { program } = require('./child.js');

try {
    const file = program();
    process.execve?.(file, ['leveret', ...process.argv.slice(2)], process.env);
} catch (error) {
    console.error(`leveret: ${/** @type {Error} */ (error).message}`);
    process.exitCode = 1;
}
