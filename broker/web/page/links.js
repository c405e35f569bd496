// The address #/links shows shovels and federation on one screen.

import {html} from './libraries.js';
import {Federation} from './federation.js';
import {Shovels} from './shovels.js';

/** @param {import('./main.js').ScreenProps} props */
export const Links = props => html`<${Shovels} ...${props}/><${Federation} ...${props}/>`;
