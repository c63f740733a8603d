// @ts-check
import { logIn, Refusal } from './api.js';
import { h, set } from './dom.js';
import { capital } from './format.js';
import { prose } from './parts.js';

/** @param {Record<string, string>} attributes */
const input = attributes => /** @type {HTMLInputElement} */ (set(h('input'), { required: '', ...attributes }));

/** Shows the form in an element. @param {Element} parent @param {string} why @param {() => void} done */
export function askForLogin(parent, why, done) {
  const user = input({ name: 'username', autocomplete: 'username', autocapitalize: 'off', spellcheck: 'false' });
  const password = input({ name: 'password', type: 'password', autocomplete: 'current-password' });
  const said = set(h('p.refused', why), { role: 'alert' }), button = h('button.primary', 'Log in');
  const form = h('form.card.login', h('h1', 'Log in'), h('p.note', `to the node at ${location.host}`),
    !isSecureContext && h('p.refused', 'This connection is not encrypted: anyone on the network path can read your password.'),
    h('label', 'User', user), h('label', 'Password', password), said, button,
    h('p.note', prose('No user yet, or no password? On a node, run `cpnode user add NAME --admin --data-dir DIR`')));
  form.addEventListener('submit', async event => {
    event.preventDefault();
    button.toggleAttribute('disabled', true);
    said.textContent = '';
    try {
      await logIn(user.value, password.value);
      done();
    } catch (error) {
      said.textContent = capital(error instanceof Refusal ? error.message : String(error));
      button.toggleAttribute('disabled', false);
      password.select();
    }
  });
  parent.replaceChildren(form);
  user.focus();
}

/** Shows why a proxy's login no longer works. Loading the page again lets the proxy ask for a new one. @param {Element} parent @param {string} why */
export function askForProxyLogin(parent, why) {
  const button = h('button.primary', 'Log in again');
  button.addEventListener('click', () => location.reload());
  parent.replaceChildren(h('div.card.login', h('h1', 'Log in'), set(h('p.refused', why), { role: 'alert' }), button));
  button.focus();
}
