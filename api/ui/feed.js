// @ts-check
import { Refusal } from './api.js';

/**
 * An answer that is asked for again and again. Each goes at its own pace, so a slow one holds up no other.
 * @template T
 */
export class Feed {
  /** @type {T | undefined} The last answer. It outlasts a node that is silent, and no refusal. */
  value;
  /** @type {Refusal | undefined} */
  error;
  answeredAt = 0;
  /** Whether the request depends on the page, the search or the order of a list. */
  followsLists = false;
  #dueAt = 0;
  #asking = false;
  #hurried = false;

  /** @param {() => Promise<T>} ask @param {(value: any) => number} [pauseMs] before the next question */
  constructor(ask, pauseMs = () => 2000) {
    this.ask = ask;
    this.pauseMs = pauseMs;
  }

  /** Sets followsLists. */
  paged() {
    this.followsLists = true;
    return this;
  }

  get due() {
    return !this.#asking && performance.now() >= this.#dueAt;
  }

  async refresh() {
    [this.#asking, this.#hurried] = [true, false];
    try {
      this.value = await this.ask();
      this.error = undefined;
      this.answeredAt = Date.now();
    } catch (error) {
      this.error = error instanceof Refusal ? error : new Refusal(500, `Cannot decode the response: ${error}`);
      if (this.error.status !== 0) this.value = undefined;
    }
    // The node logs each question that a right is missing for.
    const afterError = this.error?.status === 403 ? 15_000 : 2000;
    this.#dueAt = this.#hurried ? 0 : performance.now() + (this.error ? afterError : this.pauseMs(this.value));
    this.#asking = false;
  }

  /** A request in flight does not count, since it may ask for something else. */
  hurry() {
    [this.#dueAt, this.#hurried] = [0, true];
  }

  reset() {
    this.value = this.error = undefined;
    this.#dueAt = 0;
  }
}
