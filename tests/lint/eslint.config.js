import js from '@eslint/js';

const browser = [
  'AbortController', 'AbortSignal', 'Blob', 'Element', 'Event', 'File', 'FormData', 'HTMLElement',
  'HashChangeEvent', 'KeyboardEvent', 'MouseEvent', 'ResizeObserver', 'TextDecoder', 'TextEncoder',
  'URL', 'URLSearchParams', 'addEventListener', 'atob', 'btoa', 'clearInterval', 'clearTimeout',
  'crypto', 'dispatchEvent', 'document', 'fetch', 'getComputedStyle', 'history', 'isSecureContext',
  'location', 'matchMedia', 'performance', 'removeEventListener', 'scrollTo', 'sessionStorage',
  'setInterval', 'setTimeout',
];
const node = ['Buffer', 'URL', '__dirname', 'clearTimeout', 'console', 'process', 'setTimeout'];
const globals = names => Object.fromEntries(names.map(name => [name, 'readonly']));
const properties = ['innerHTML', 'outerHTML', 'insertAdjacentHTML'];
const asText = 'Texts of users stay text: html`...` and textContent see to that.';

// The patterns are relative to the root of the checkout, where lint.py runs eslint.
export default [
  js.configs.recommended,
  {
    rules: {
      eqeqeq: ['error', 'always', {null: 'ignore'}],
      'max-len': ['error', {code: 100}],
      'max-lines': ['error', 300],
      'no-eval': 'error',
      'no-implied-eval': 'error',
      'no-shadow': 'error',
      'no-var': 'error',
      'prefer-const': 'error',
    },
  },
  {ignores: ['broker/web/page/**'], languageOptions: {globals: globals(node)}},
  {files: ['packaging/**/*.js'], languageOptions: {sourceType: 'commonjs'}},
  {
    files: ['broker/web/page/**/*.js'],
    languageOptions: {globals: globals(browser)},
    rules: {
      'no-restricted-properties':
        ['error', ...properties.map(property => ({property, message: asText}))],
      'no-restricted-syntax': ['error', {
        selector: 'TemplateElement[value.raw=/dangerouslySetInnerHTML/]', message: asText,
      }],
    },
  },
];
