// Streams the live debugging data of a component while the page is open. Each item ends
// with the delimiter. The node applies the filter, so it covers items that come too fast to be sent.
const delimiter = "|;|";
const skippedPattern = /^\((\d+) more came faster than they can be shown;/; // an item from the node itself

// The latest lines are kept as text, and only the end of them is rendered: the layout of
// thousands of coloured lines takes seconds.
const maxKept = 5000;
const maxRendered = 300;
const maxRenderedCharacters = 200_000;
const renderDelay = 200; // ms in which items are collected

const formatCount = (n, noun) => `${n.toLocaleString("en")} ${noun}${n === 1 ? "" : "s"}`;

// The parts of an item that get a colour. Group n of the pattern has the nth class.
const partPattern = /("(?:[^"\\\n]|\\.)*")|(^[a-z]\w*(?=[:{])|\bstage\.\w+|=>)|(\b[A-Za-z_][\w.]{0,99}(?==))|(\bno change\b|\bunchanged\b)|(\bdropped\b|\berror:|\bdoes not match\b)/g;
const partClasses = ["syntax-string", "syntax-block", "syntax-name", "syntax-comment", "outcome"];
const maxColoured = 2000; // characters of an item; the rest stays plain

function lineElement(line) {
  const e = document.createElement("pre");
  let written = 0;
  for (const match of line.slice(0, maxColoured).matchAll(partPattern)) {
    const part = document.createElement("span");
    part.className = partClasses[match.slice(1).findIndex(Boolean)];
    part.textContent = match[0];
    e.append(line.slice(written, match.index), part);
    written = match.index + match[0].length;
  }
  e.append(line.slice(written));
  return e;
}

function setText(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

// selectRendered returns the end of a list of items that fits the limits, and at least one item.
function selectRendered(items) {
  let characters = 0;
  const latest = items.slice(-maxRendered);
  const tooEarly = latest.findLastIndex((item) => (characters += item.line.length) > maxRenderedCharacters);
  return latest.slice(Math.min(tooEarly + 1, latest.length - 1));
}

// readItems calls receive for each item of a response, until it ends.
async function readItems(response, receive) {
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (;;) {
    const { value, done } = await reader.read();
    if (done) return;
    const items = (rest + value).split(delimiter);
    rest = items.pop();
    for (const item of items) receive(item.replaceAll("\\u007c;", "|;"));
  }
}

// copyText reports whether it has put text on the clipboard.
async function copyText(text, pane) {
  try {
    await navigator.clipboard.writeText(text);
    return true;
  } catch {
    // That API needs TLS or localhost. The older one needs a selection, whose text is replaced.
    const supplyText = (e) => {
      e.clipboardData.setData("text/plain", text);
      e.preventDefault();
    };
    getSelection().selectAllChildren(pane);
    document.addEventListener("copy", supplyText);
    const isCopied = document.execCommand("copy");
    document.removeEventListener("copy", supplyText);
    if (isCopied) getSelection().removeAllRanges();
    return isCopied;
  }
}

// A StreamView fills one pane, and handles its form.
class StreamView {
  items = []; // the kept ones, as { line, element }; an element is created on demand
  pending = []; // received, but not kept yet
  arrived = 0; // since the last time that pending was emptied; it may have been trimmed
  skipped = 0; // by the node, for the current filter and sample rate
  paused = false;
  fault = "Connecting"; // why no items arrive
  connection = null;
  renderTimer = 0;
  typingTimer = 0;

  constructor(pane) {
    this.pane = pane;
    this.form = document.querySelector("[data-stream-form]");
    this.fields = this.form.elements;
    this.follow = this.form.querySelector('[data-do="follow"]');

    this.form.addEventListener("submit", (e) => e.preventDefault());
    this.form.addEventListener("input", (e) => this.handleInput(e.target));
    this.form.addEventListener("click", (e) => {
      const button = e.target.closest("button[data-do]");
      if (button) this[button.dataset.do](button);
    });

    // Scrolling up suspends auto-scroll until the user returns to the end.
    pane.addEventListener("scroll", () => {
      this.follow.checked = pane.scrollHeight - pane.scrollTop - pane.clientHeight < 4;
      this.scheduleRender();
    });
    this.connect();
  }

  // connect reads the stream until the next call replaces it, and reconnects when the
  // stream ends or fails.
  async connect() {
    this.connection?.abort();
    const { signal } = (this.connection = new AbortController());
    const query = new URLSearchParams({ sampleProb: this.fields.sample.value / 100, q: this.fields.q.value });
    while (!signal.aborted) {
      try {
        await this.readStream(await fetch(`${this.pane.dataset.stream}?${query}`, { signal, cache: "no-store" }));
        this.fault = "The stream has ended; reconnecting";
      } catch (err) {
        if (signal.aborted) return;
        this.fault = `${err.message}; reconnecting`;
      }
      this.scheduleRender();
      await new Promise((resolve) => setTimeout(resolve, 2000));
    }
  }

  async readStream(response) {
    const isText = response.headers.get("Content-Type")?.startsWith("text/plain"); // unlike a proxy's page
    if (!isText) throw new Error(`No stream (HTTP status ${response.status})`);
    if (!response.ok) throw new Error((await response.text()).trim());
    this.fault = "";
    this.skipped = 0;
    this.scheduleRender();

    // Components that have targets send all of them again to each new reader.
    const known = new Set([...this.items, ...this.pending].map((item) => item.line));
    await readItems(response, (line) => known.delete(line) || this.addLine(line));
  }

  addLine(line) {
    this.scheduleRender();
    const skipped = skippedPattern.exec(line);
    if (skipped) {
      this.skipped += Number(skipped[1]);
      return;
    }

    // Trimming in bulk keeps the cost of an item constant.
    this.arrived++;
    this.pending.push({ line });
    if (this.pending.length >= 2 * maxKept) this.pending = this.pending.slice(-maxKept);
  }

  listMatches() {
    const text = this.fields.q.value.trim().toLowerCase();
    return text ? this.items.filter((item) => item.line.toLowerCase().includes(text)) : this.items;
  }

  scheduleRender() {
    this.renderTimer ||= setTimeout(() => this.render(), renderDelay);
  }

  // render shows the latest matches. New items wait during a pause, and while the user reads earlier ones.
  render() {
    clearTimeout(this.renderTimer);
    this.renderTimer = 0;

    const isReadingEarlier = !this.follow.checked && this.pane.scrollHeight > this.pane.clientHeight;
    if (!this.paused && !isReadingEarlier) {
      this.items = this.items.concat(this.pending).slice(-maxKept);
      this.pending = [];
      this.arrived = 0;
    }

    const matches = this.listMatches();
    this.renderItems(selectRendered(matches));
    if (this.follow.checked) this.pane.scrollTop = this.pane.scrollHeight;
    this.showCounts(matches.length);
  }

  // renderItems leaves the elements that stay in place, which preserves a selection in them.
  renderItems(items) {
    const wanted = new Set(items.map((item) => item.element));
    for (const element of [...this.pane.children]) {
      if (wanted.has(element)) continue;
      element.remove();
      element.item.element = null;
    }

    let next = null;
    for (const item of items.toReversed()) {
      item.element ??= this.pane.insertBefore(Object.assign(lineElement(item.line), { item }), next);
      next = item.element;
    }
  }

  showCounts(matches) {
    const parts = [(this.paused ? "Paused at " : "") + formatCount(matches, "line")];
    if (this.arrived) parts.push(`${this.arrived.toLocaleString("en")} newer`);
    setText(document.getElementById("stream-state"), this.fault || parts.join("; "));

    const notes = [];
    const rendered = this.pane.childElementCount;
    if (rendered < matches) notes.push(`The last ${rendered} lines are shown; Copy has all ${formatCount(matches, "line")}.`);
    if (this.skipped)
      notes.push(`${formatCount(this.skipped, "item")} came too fast to be sent: narrow the filter, or lower the sample rate.`);
    setText(document.getElementById("stream-note"), notes.join(" "));
  }

  // handleInput applies the form, and stores it in the URL, so that it can be shared.
  handleInput(field) {
    if (field === this.follow) return this.render();

    const { q, sample } = this.fields;
    this.form.querySelector("output").textContent = `${sample.value} %`;
    const query = new URLSearchParams();
    if (q.value) query.set("q", q.value);
    if (sample.value !== "100") query.set("sample", sample.value);
    history.replaceState(null, "", location.pathname + (query.size ? "?" + query : ""));

    this.scheduleRender();
    clearTimeout(this.typingTimer);
    this.typingTimer = setTimeout(() => this.connect(), 300);
  }

  close() {
    clearTimeout(this.renderTimer);
    this.renderTimer = 0;
    clearTimeout(this.typingTimer);
    this.connection.abort();
  }

  // The actions of the buttons, as named by data-do.

  pause(button) {
    this.paused = !this.paused;
    button.setAttribute("aria-pressed", String(this.paused));
    button.textContent = this.paused ? "Resume" : "Pause";
    this.render();
  }

  clear() {
    this.items = [];
    this.pending = [];
    this.arrived = 0;
    this.skipped = 0;
    this.render();
  }

  async copy(button) {
    const lines = this.listMatches().map((item) => item.line);
    if (lines.length === 0) button.textContent = "Nothing to copy";
    else button.textContent = (await copyText(lines.join("\n"), this.pane)) ? "Copied" : "Selected";
    setTimeout(() => (button.textContent = "Copy"), 2000);
  }
}

// A refresh removes the pane when live debugging is turned off, and adds another when it is turned on.
let view = null;
function attachView() {
  const pane = document.querySelector("[data-stream]");
  if (pane === view?.pane) return;
  view?.close();
  view = pane && new StreamView(pane);
}

document.addEventListener("refreshed", attachView);
document.addEventListener("reconnected", () => view?.connect()); // a proxy may have left the stream open
addEventListener("pagehide", () => view?.close());
addEventListener("pageshow", (e) => e.persisted && view?.connect());
attachView();
