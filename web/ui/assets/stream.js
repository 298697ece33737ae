// Streams the live debugging data of a component while the page is open. Each item ends
// with the delimiter. Only the latest maxLines lines are kept.
const maxLines = 5000;
const delimiter = "|;|";

const pane = document.querySelector("[data-stream]");
const form = document.querySelector("[data-stream-form]");
const state = document.getElementById("stream-state");
const fields = { q: form.elements.q, sample: form.elements.sample, follow: form.querySelector('[data-do="follow"]') };

let lines = []; // retained lines, unfiltered
let pending = []; // received, but not rendered yet
let missed = 0; // while paused
let paused = false;
let connection = null;

const matchesFilter = (line) => line.toLowerCase().includes(fields.q.value.trim().toLowerCase());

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

function setStatus(text) {
  if (state.textContent !== text) state.textContent = text;
}

function showCount() {
  const text = `${lines.length.toLocaleString("en")} ${lines.length === 1 ? "line" : "lines"}`;
  setStatus(paused ? `Paused at ${text}; ${missed.toLocaleString("en")} not kept` : text);
}

// addItem queues an item for rendering. While paused, items are only counted.
function addItem(item) {
  if (paused) {
    missed++;
    return;
  }
  if (!pending.length) requestAnimationFrame(renderPending);
  pending.push(item);

  // A hidden tab gets no frames. Trimming in bulk keeps the cost of an item constant.
  if (pending.length >= 2 * maxLines) pending = pending.slice(-maxLines);
}

// renderPending appends the items received since the last frame.
function renderPending() {
  lines.push(...pending);
  pane.append(...pending.filter(matchesFilter).slice(-maxLines).map(lineElement));
  pending = [];
  if (lines.length > maxLines) lines.splice(0, lines.length - maxLines);
  while (pane.childElementCount > maxLines) pane.firstElementChild.remove();
  if (fields.follow.checked) pane.scrollTop = pane.scrollHeight;
  showCount();
}

// applyFilter renders the lines that match the current filter.
function applyFilter() {
  pane.replaceChildren(...lines.filter(matchesFilter).map(lineElement));
  if (fields.follow.checked) pane.scrollTop = pane.scrollHeight;
}

// connect reads the stream until the next call replaces it, and reconnects when the
// stream ends or fails.
async function connect() {
  connection?.abort();
  const request = (connection = new AbortController());
  const url = `${pane.dataset.stream}?sampleProb=${fields.sample.value / 100}`;
  while (!request.signal.aborted) {
    try {
      const response = await fetch(url, { signal: request.signal, cache: "no-store" });
      if (!response.ok) throw new Error((await response.text()).trim() || `status ${response.status}`);
      showCount();
      await readItems(response.body.pipeThrough(new TextDecoderStream()).getReader());
      setStatus("The stream has ended; reconnecting");
    } catch (err) {
      if (request.signal.aborted) return;
      setStatus(`${err.message}; reconnecting`);
    }
    await new Promise((resolve) => setTimeout(resolve, 2000));
  }
}

async function readItems(reader) {
  let rest = "";
  for (;;) {
    const { value, done } = await reader.read();
    if (done) return;
    const items = (rest + value).split(delimiter);
    rest = items.pop();
    for (const item of items) addItem(item.replaceAll("\\u007c;", "|;"));
  }
}

// updateURL stores the filter and the sample rate in the URL, so that it can be shared.
function updateURL() {
  const query = new URLSearchParams();
  if (fields.q.value) query.set("q", fields.q.value);
  if (fields.sample.value !== "100") query.set("sample", fields.sample.value);
  history.replaceState(null, "", location.pathname + (query.size ? "?" + query : ""));
}

const actions = {
  pause(button) {
    paused = !paused;
    missed = 0;
    button.setAttribute("aria-pressed", String(paused));
    button.textContent = paused ? "Resume" : "Pause";
    renderPending(); // pending items must not appear during the pause
  },
  clear() {
    lines = [];
    pending = [];
    pane.replaceChildren();
    showCount();
  },
  async copy(button) {
    const text = lines.filter(matchesFilter).join("\n");
    try {
      await navigator.clipboard.writeText(text);
      button.textContent = "Copied";
    } catch {
      // The clipboard API is available only over TLS or on localhost. Select the text
      // instead, so that the user can copy it.
      getSelection().selectAllChildren(pane);
      button.textContent = "Selected";
    }
    setTimeout(() => (button.textContent = "Copy"), 2000);
  },
};

form.addEventListener("click", (e) => {
  const button = e.target.closest("button[data-do]");
  if (button) actions[button.dataset.do](button);
});
form.addEventListener("submit", (e) => e.preventDefault());
let typing = 0;
form.addEventListener("input", (e) => {
  form.querySelector("output").textContent = `${fields.sample.value} %`;
  updateURL();
  clearTimeout(typing);
  if (e.target === fields.q) typing = setTimeout(applyFilter, 150);
  if (e.target === fields.sample) typing = setTimeout(connect, 300);
});
// Scrolling up suspends auto-scroll until the user returns to the end.
pane.addEventListener("scroll", () => {
  const end = pane.scrollHeight - pane.scrollTop - pane.clientHeight < 4;
  if (fields.follow.checked && !end) return;
  if (end) fields.follow.checked = true;
});
pane.addEventListener("wheel", (e) => {
  if (e.deltaY < 0) fields.follow.checked = false;
}, { passive: true });
addEventListener("pagehide", () => connection?.abort());
connect();
