// @ts-check
// The records of a topic: the form that chooses them, and the list. The address holds the choice.
/** @import {Child} from './dom.js' */
/** @import {Entry, Search} from './listing.js' */
/** @import {Format} from './payload.js' */
import { h, set } from './dom.js';
import { capital, count, exact, moment, zone } from './format.js';
import { Listing } from './listing.js';
import { button, denied, empty, labelled, to } from './parts.js';
import { isNumberFormat } from './payload.js';
import { recordList } from './record.js';
import { describeUnsearched } from './transfer.js';

const starts = { newest: 'Newest', oldest: 'Oldest', offset: 'Offset', time: 'Time range' };
/** With more partitions than this, one is typed. The node merges no more. */
const mostListed = 1000;
const hourMs = 3_600_000;

/** @param {string} name @param {[value: string, label: string][]} options @param {string} chosen */
const select = (name, options, chosen) => set(
  h('select', options.map(([value, label]) => set(h('option', label), { value, selected: value === chosen && '' }))), { name });

/** @param {string} name @param {string} value */
const wholeNumber = (name, value) => set(h('input'), { type: 'number', name, value, min: 0, step: 1 });

/** @param {string} name @param {string} value @param {string} placeholder */
const searchText = (name, value, placeholder) => set(
  h('input'), { type: 'search', name, value, placeholder, maxlength: 256, autocapitalize: 'off', spellcheck: 'false' });

/** @param {Search} search */
const isFiltered = search => search.filter !== '' || search.field !== '' || !!search.until;

/** @param {string} name @param {number} ms or 0 for an empty field */
const localTime = (name, ms) => set(
  h('input'), { type: 'datetime-local', name, step: 1, value: ms ? moment(ms).slice(0, -4).replace(' ', 'T') : '' });

/** What the totals of a listing omit. @param {Listing} listing @returns {string[]} */
const caveats = ({ unsearched, skipped, recreated }) => [
  unsearched.records > 0 && describeUnsearched(unsearched),
  skipped > 0 && `${count(skipped, 'record')} arrived too quickly, and ${skipped === 1 ? 'was' : 'were'} skipped.`,
  recreated && 'The topic was deleted and created again. These records are from the new topic.',
].filter(text => typeof text === 'string');

export class RecordsPanel {
  #query;
  listing;

  /** @param {URLSearchParams} query */
  constructor(query) {
    this.#query = query;
    this.listing = new Listing(this.#search(), false);
  }

  /** @param {string} name */
  #get(name) {
    return this.#query.get(name) ?? '';
  }

  get #start() {
    return Object.hasOwn(starts, this.#get('start')) ? this.#get('start') : 'newest';
  }

  /** @param {string} name */
  #number(name) {
    return Math.max(0, Math.floor(Number(this.#get(name)))) || 0;
  }

  /** @returns {Search} */
  #search() {
    return {
      topic: this.#get('name'), filter: this.#get('filter'), field: this.#get('field').trim(), backward: this.#start === 'newest',
      partition: this.#get('partition') ? this.#number('partition') : undefined,
      offset: this.#start === 'offset' ? this.#number('offset') : 0, since: this.#start === 'time' ? this.#number('time') : 0,
      until: this.#start === 'time' ? this.#number('until') : 0,
    };
  }

  /** Shows a record that was just produced. */
  reload() {
    this.listing = new Listing(this.#search(), this.listing.following);
  }

  /** Begins anew with what the form says. @param {HTMLFormElement} form @param {boolean} following */
  #restart(form, following) {
    const chosen = Object.fromEntries(Array.from(new FormData(form), ([name, value]) => [name, String(value)]));
    if (chosen.start === 'time') chosen.time = String(Date.parse(chosen.time) || Date.now() - hourMs);
    chosen.until = chosen.start === 'time' ? String(Date.parse(chosen.until) || '') : '';
    const kept = ['name', 'key_format', 'value_format'].map(name => [name, this.#get(name)]);
    this.#query = new URLSearchParams([...kept, ...Object.entries(chosen)].filter(([, value]) => value));
    this.#saveQuery();
    this.listing = new Listing(this.#search(), following && this.#start === 'newest');
  }

  #saveQuery() {
    history.replaceState(null, '', to('topic', Object.fromEntries(this.#query)));
  }

  /** @param {'key' | 'value'} part */
  #numberFormat(part) {
    const format = this.#get(`${part}_format`);
    return isNumberFormat(format) ? format : undefined;
  }

  /** A number format applies to the whole list, because a topic has one serializer. @param {Entry} entry @param {string} part @param {Format} format */
  #chooseFormat(entry, part, format) {
    if (isNumberFormat(format)) {
      this.#query.set(`${part}_format`, format);
    } else {
      this.#query.delete(`${part}_format`);
      entry.formats = { ...entry.formats, [part]: format };
    }
    this.#saveQuery();
  }

  /** @param {Event} event */
  async handle({ type, target }) {
    if (!(target instanceof Element)) return;
    const form = target.closest('form'), pressed = type === 'click' && target.closest('button');
    const cleared = type === 'input' && target instanceof HTMLInputElement && target.type === 'search' && !target.value;
    // Text is taken with Enter or Search: on losing the focus it would move the record that is being clicked.
    const picked = type === 'change' && (target instanceof HTMLSelectElement || target.matches('[type=datetime-local]'));
    if (form && (type === 'submit' || picked || cleared)) this.#restart(form, this.listing.following);
    else if (pressed && pressed.name === 'follow' && form) this.#follow(form);
    else if (pressed) await this.#press(pressed);
  }

  /** @param {HTMLFormElement} form */
  #follow(form) {
    if (this.listing.following) {
      this.listing.following = false;
      return;
    }
    /** @type {HTMLSelectElement} */ (form.elements.namedItem('start')).value = 'newest';
    this.#restart(form, true);
  }

  /** @param {HTMLButtonElement} pressed */
  async #press({ name, value }) {
    const [id, part, format] = value.split(' '), entry = this.listing.entries.find(e => e.id === id);
    if (name === 'more') this.listing.loadMore();
    if (!entry) return;
    if (name === 'open') [entry.open, this.listing.following] = [!entry.open, false];
    if (name === 'format') this.#chooseFormat(entry, part, /** @type {Format} */ (format));
    if (name === 'enlarge') await this.listing.enlarge(entry);
  }

  /** @param {number} partitions */
  #partitionField(partitions) {
    const chosen = this.#get('partition'), listed = Math.max(partitions, chosen ? this.#number('partition') + 1 : 0);
    if (listed > mostListed) return wholeNumber('partition', chosen);
    return select('partition', [['', 'All'], ...Array.from({ length: listed }, (_, p) => /** @type {[string, string]} */ ([`${p}`, `${p}`]))], chosen);
  }

  #startField() {
    if (this.#start === 'offset') return h('div', labelled('Offset', wholeNumber('offset', this.#get('offset') || '0')));
    if (this.#start !== 'time') return h('span.none');
    const from = this.#number('time'), until = this.#number('until');
    // Another tag, or typed text would stay when an offset takes its place.
    return h('p.times', labelled(`From (${zone(from)})`, localTime('time', from)), labelled(`Until (${zone(until || from)})`, localTime('until', until)));
  }

  /** @param {number} partitions */
  #form(partitions) {
    const { following } = this.listing;
    return h('form.controls.choose',
      labelled('Partition', this.#partitionField(partitions)), labelled('Start at', select('start', Object.entries(starts), this.#start)), this.#startField(),
      h('div.grow',
        labelled('Filter', searchText('filter', this.#get('filter'), 'Any text')),
        labelled('In field', searchText('field', this.#get('field'), 'order.id'))),
      h('button.primary', 'Search'), set(button('follow', following ? 'Following' : 'Follow'), { 'aria-pressed': String(following) }));
  }

  /** What was found, and where it goes on. @returns {Child} */
  #foot() {
    const { page, found, listed, scanned, loading, following, search } = this.listing, older = search.backward ? 'older' : 'newer';
    if (!page) return false;
    const total = isFiltered(search) ? `${count(found, 'match', 'matches')} in ${count(scanned, 'record')} searched` : count(found, 'record');
    const shown = listed < found ? `${total} (the last ${exact(listed)} are listed)` : total;
    if (following) return h('div.foot', h('p.note', `${shown}. New ones appear at the top.`));
    if (page.rest.length === 0) return h('div.foot', h('p.note', `${shown}. There are no ${older} ones.`));
    return h('div.foot', h('p.note', shown, page.left >= 0 && `, ${exact(page.left)} ${older} ones left`, '.',
      page.past_until && ' The search has passed the time range, so only records that were written late can still match.',
      page.limited && page.newer.length > 1 && ' The next page may overlap this one in time.'),
    set(button('more', isFiltered(search) ? 'Search further' : `Load ${older}`), { disabled: loading && '' }));
  }

  /** @param {boolean} mayResend @returns {Child} */
  #list(mayResend) {
    const { feed: { error }, page, entries, search, problem, unsearched, skipped } = this.listing, trouble = error?.message ?? problem;
    if (error?.status === 403) return denied(error, `--allow read --topic ${search.topic}`);
    if (!page) return empty(error ? capital(error.message) : 'Loading…');
    let none = isFiltered(search) ? 'No matching records' : 'No records';
    if (page.rest.length > 0) none += ' so far';
    else if (unsearched.records + skipped > 0) none += ' among those that were searched';
    const notes = [...trouble ? [capital(trouble)] : [], ...caveats(this.listing)].map(text => h('p.caveat', text));
    const numbers = { key: this.#numberFormat('key'), value: this.#numberFormat('value') };
    return [h('div', notes), entries.length > 0 ? recordList(entries, numbers, mayResend) : empty(`${none}.`), this.#foot()];
  }

  /** @param {number} partitions @param {boolean} mayResend */
  draw(partitions, mayResend) {
    return h('section', h('h2.unseen', 'Records'), this.#form(partitions), this.#list(mayResend));
  }
}
