export const ONCE = Infinity;

/** Ends early if the signal is aborted. */
export function sleep(milliseconds, signal) {
  return new Promise(resolve => {
    const end = () => {
      clearTimeout(timer);
      signal.removeEventListener("abort", end);
      resolve();
    };
    const timer = setTimeout(end, signal.aborted ? 0 : milliseconds);
    signal.addEventListener("abort", end);
  });
}

/** Loads data while the tab is visible, one request at a time, and again after each change that the user makes. */
export class Poll {
  data;
  error;
  #load;
  #signal;
  #interval;
  #request;
  #timer;
  #isDue = false;
  #changes = new EventTarget();

  constructor(signal, load, interval = 5000) {
    this.#load = load;
    this.#signal = signal;
    this.#interval = interval;
    document.addEventListener("visibilitychange", () => this.#isDue && this.refresh(), { signal });
    addEventListener("datachange", () => this.refresh(), { signal });
    signal.addEventListener("abort", () => this.#stop());
    this.refresh();
  }

  /** Calls the listener now, and after each response. */
  watch(listener, signal) {
    this.#changes.addEventListener("change", () => listener(this), { signal });
    listener(this);
  }

  async refresh() {
    this.#stop();
    this.#isDue = document.hidden;
    if (document.hidden || this.#signal.aborted) return;
    const { signal } = this.#request = new AbortController();
    const { data, error } = await this.#load(signal).then(data => ({ data }), error => ({ error }));
    if (signal.aborted) return;
    this.error = error;
    if (!error?.isTemporary) this.data = data;
    // Each refusal is a line in the audit log.
    if (this.#interval !== ONCE && error?.status !== 403) this.#timer = setTimeout(() => this.refresh(), this.#interval);
    this.#changes.dispatchEvent(new Event("change"));
  }

  #stop() {
    clearTimeout(this.#timer);
    this.#request?.abort();
  }
}
