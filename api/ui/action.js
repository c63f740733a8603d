// @ts-check
// The dialog in which a change is entered, previewed and confirmed. The node says what a change would do, and makes it.
/** @import {Child} from './dom.js' */
/** @import {Form, Offer, Preview} from './types.js' */
import { act, Refusal } from './api.js';
import { h, set } from './dom.js';
import { Feed } from './feed.js';
import { capital, count, dash } from './format.js';
import { button, name, prose, tag } from './parts.js';

const mostRows = 1000;

/** @type {Feed<Offer>} */
export const offer = new Feed(() => act('list'), () => 30_000);

/** Opens one of the view's forms. A read-only node has none. @param {string} form @param {string} label @param {string} [subject] */
export const actionButton = (form, label, subject = '') => offer.value?.read_only === false && set(
  button('act', label, subject), { 'data-form': form, 'aria-haspopup': 'dialog' });

/** Opens a form that changes nothing, so a read-only node has it too. @param {string} form @param {string} label */
export const readButton = (form, label) => set(button('read', label), { 'data-form': form, 'aria-haspopup': 'dialog' });

/** @param {string[][]} table @param {Form['explain']} explain */
function previewTable([titles, ...rows], explain) {
  /** @param {string[]} row */
  const cells = row => row.map(cell => h('td', cell ? name(cell) : dash, explain && h('small.below', explain(row, cell))));
  return [
    set(h('div.changes', h('table', h('thead', h('tr', titles.map(title => h('th', title)))),
      h('tbody', rows.slice(0, mostRows).map(row => h('tr', cells(row)))))),
    { tabindex: 0, role: 'group', 'aria-label': 'Changes' }),
    rows.length > mostRows && h('p.note', `The change also covers ${count(rows.length - mostRows, 'more row')}.`),
  ];
}

/** @param {Preview} p @param {Form} form @returns {Child} */
const drawPreview = (p, form) => [
  p.outdated && h('p.caveat', h('b', 'Nothing was changed. '), 'The cluster has changed since the last preview, so review the new preview.'),
  p.warnings?.map(text => h('p.caveat', prose(text))), p.table && previewTable(p.table, form.explain), h('p.question', prose(p.question)),
];

/** @param {unknown} error @param {boolean} changes whether the request may have made the change @returns {Child} */
function describeFailure(error, changes) {
  if (!(error instanceof Refusal)) return error instanceof Error ? error.message : String(error);
  if (error.status === 0 && changes) return `${error.message} The change may or may not have been made, so check before you try again.`;
  return error.status === 403 ? [tag('degraded', 'Access denied'), ' ', prose(error.message)] : prose(capital(error.message));
}

class Dialog {
  #form;
  #done;
  /** @type {Preview | undefined} */
  #preview;
  /** What was previewed, which is also what is confirmed. */
  #input = {};
  #busy = false;
  #element = /** @type {HTMLDialogElement} */ (set(h('dialog'), { 'aria-labelledby': 'dialog-title' }));
  #fields = h('fieldset');
  #shown = set(h('div.preview'), { id: 'dialog-preview' });
  #problem = set(h('p.refused'), { role: 'alert' });
  #back = /** @type {HTMLElement} */ (button('back', 'Cancel'));
  #submit = /** @type {HTMLElement} */ (h('button'));

  /** @param {Form} form @param {(said: string) => void} done */
  constructor(form, done) {
    this.#form = form;
    this.#done = done;
    const unavailable = offer.value?.unavailable[form.action];
    this.#fields.append(h('div.fields', unavailable ? h('p', prose(`${capital(unavailable)}.`)) : form.fields));
    this.#element.append(h('form', set(h('h2', form.title), { id: 'dialog-title' }), this.#fields, this.#shown, this.#problem,
      h('div.buttons', this.#back, !unavailable && this.#submit)));
    this.#listen();
    this.#draw();
    document.body.append(this.#element);
    this.#element.showModal();
    if (!form.fields && !unavailable) this.#send();
  }

  #listen() {
    this.#element.addEventListener('submit', event => {
      event.preventDefault();
      this.#send();
    });
    this.#element.addEventListener('cancel', event => this.#busy && event.preventDefault());
    this.#element.addEventListener('close', () => this.#element.remove());
    // A double click on the form's button must not also confirm the preview that takes its place.
    this.#submit.addEventListener('click', event => event.detail > 1 && event.preventDefault());
    this.#back.addEventListener('click', () => this.#goBack());
  }

  #goBack() {
    if (this.#busy) return;
    if (!this.#preview || !this.#form.fields) return this.#element.close();
    this.#preview = undefined;
    this.#problem.replaceChildren();
    this.#draw();
    /** @type {HTMLElement | null} */ (this.#fields.querySelector('input, select, textarea'))?.focus();
  }

  #draw() {
    const p = this.#preview, { verb, previewed, fields } = this.#form;
    this.#fields.toggleAttribute('hidden', !!p || !fields);
    this.#shown.replaceChildren(...h('div', p && drawPreview(p, this.#form)).childNodes);
    this.#back.textContent = p && fields ? 'Back' : 'Cancel';
    set(this.#back, { 'aria-describedby': 'dialog-preview' });
    this.#submit.textContent = previewed && !p ? 'Preview' : verb;
    this.#submit.className = p?.destructive ? 'danger' : 'primary';
  }

  /** The buttons stay enabled, or they would lose the focus. @param {boolean} busy */
  #setBusy(busy) {
    this.#busy = busy;
    for (const control of [this.#back, this.#submit]) set(control, { 'aria-disabled': String(busy) });
  }

  async #send() {
    if (this.#busy) return;
    const confirmation = this.#preview?.confirmation;
    this.#problem.replaceChildren();
    this.#setBusy(true);
    try {
      if (!confirmation) this.#input = this.#form.input();
      const { read, action } = this.#form;
      this.#receive(read ? { done: await read() } : await act(action, { input: this.#input, confirmation }));
    } catch (error) {
      this.#problem.append(h('span', describeFailure(error, !this.#form.read && (!!confirmation || !this.#form.previewed))));
      this.#problem.scrollIntoView({ block: 'nearest' });
    }
    this.#setBusy(false);
  }

  /** @param {{preview?: Preview, done: string}} response */
  #receive({ preview, done }) {
    if (!preview) {
      this.#element.close();
      this.#done(done);
      return;
    }
    this.#preview = preview;
    this.#draw();
    this.#back.focus(); // a second Enter confirms nothing
  }
}

/** @param {Form} form @param {(said: string) => void} done is called with the node's account of the change */
export const openDialog = (form, done) => new Dialog(form, done);

export const closeDialog = () => document.querySelector('dialog')?.close();
