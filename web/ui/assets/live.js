// Refreshes the open page: fetches its URL again, and morphs the status banner and the
// content into the response.
//
// Client-side state is preserved:
//   data-own           the element and its content, except its data-… attributes
//   data-keep="a b"    these attributes of the element
//   form fields that are focused or edited, and the content while text is selected
//   scroll positions
// An element with such state needs a unique and stable id.
//
// Scripts update their data-own elements on the document's "refreshed" event. The event
// "reconnected" follows the first response after a failure.
//
// Invariant: the page says "Live" only if it shows the last response, and that came from a node.
import { Idiomorph } from "./vendored/idiomorph.esm.js";

const refreshInterval = 2000; // ms between the end of one refresh and the next
const responseTimeout = 10_000; // ms; a page may wait several seconds for silent peers
const pause = document.getElementById("pause");
const stale = document.getElementById("stale");
let paused = sessionStorage.getItem("divvy-paused") === "yes";
let etag = null; // of the displayed page
let title = document.title; // likewise
let timer = 0;
let current = null; // the request in flight
let lastResponse = new Date();
let failure = ""; // why the last request failed
let isWithheld = false; // the last response is not shown, because text is selected

const callbacks = {
  beforeNodeMorphed(node, next) {
    if (!(node instanceof Element)) return true;
    if ("own" in node.dataset) {
      Object.assign(node.dataset, next.dataset);
      if (next.ariaLabel) node.ariaLabel = next.ariaLabel;
      return false;
    }
    const isInUse = node.matches("input, select, textarea") && (node === document.activeElement || isEdited(node));
    if (isInUse && node instanceof HTMLSelectElement) updateOptions(node, next);
    return !isInUse;
  },
  beforeAttributeUpdated(name, node) {
    return !(node.dataset?.keep ?? "").split(" ").includes(name);
  },
};

// isEdited reports whether the user has changed a form field.
function isEdited(field) {
  if (field.type === "hidden") return false;
  if (field instanceof HTMLSelectElement)
    return [...field.options].some((o) => o.selected !== o.defaultSelected);
  return field.value !== field.defaultValue || field.checked !== field.defaultChecked;
}

// updateOptions gives select the options of next, and keeps the user's choice. An open list is not
// changed, because its options would move under the pointer.
function updateOptions(select, next) {
  if (select.matches(CSS.supports("selector(:open)") ? ":open" : ":focus")) {
    etag = null; // the next refresh must try again
    return;
  }
  const chosen = select.selectedOptions[0];
  const options = [...next.options].map((o) => new Option(o.text, o.value));
  if (chosen && !options.some((o) => o.value === chosen.value)) options.push(chosen);
  const describe = (list) => JSON.stringify([...list].map((o) => [o.text, o.value]));
  if (describe(options) === describe(select.options)) return;
  select.replaceChildren(...options);
  if (chosen) select.value = chosen.value;
}

// hasSelection reports whether text that a refresh may change is selected.
function hasSelection() {
  const s = getSelection();
  if (!s || s.isCollapsed) return false;
  const isInside = (element) => element.contains(s.anchorNode);
  return isInside(document.getElementById("main")) && ![...document.querySelectorAll("[data-own]")].some(isInside);
}

// isStill reports whether the content must not be refreshed, because each request for it would make
// the nodes fetch their targets.
const isStill = () => document.querySelector("[data-still]") !== null;

// fetchPage returns the document and the tag at url, or null if the displayed page is current. It
// throws unless a node has responded: a proxy sends its own page if the node is down, or for a login.
async function fetchPage(url, signal) {
  let response, text;
  try {
    response = await fetch(url, { headers: etag ? { "If-None-Match": etag } : {}, cache: "no-store", signal });
    text = await response.text();
  } catch {
    throw new Error(signal.aborted ? "the request has timed out" : "the request has failed");
  }
  if (response.status === 304) return null;

  const next = new DOMParser().parseFromString(text, "text/html");
  if (next.querySelector('meta[name="generator"]')?.content !== "divvy")
    throw new Error(response.ok ? "another page was sent, perhaps for a login" : `HTTP status ${response.status}`);
  return { next, tag: response.headers.get("ETag") };
}

// refresh fetches and displays the current version of the page. The results of new filters replace
// even selected text.
async function refresh({ hasNewFilters } = {}) {
  current?.abort();
  const request = (current = new AbortController());
  clearTimeout(timer);
  const start = performance.now();

  // Any page has the status banner, and the manual is the cheapest.
  const url = isStill() ? document.getElementById("to-manual").href : location.href.split("#")[0];
  try {
    const page = await fetchPage(url, AbortSignal.any([request.signal, AbortSignal.timeout(responseTimeout)]));
    if (request.signal.aborted) return;

    isWithheld = page !== null && !isStill() && !hasNewFilters && hasSelection();
    if (page && !isWithheld) {
      etag = page.tag;
      morphPage(page.next);
    }
    if (failure) document.dispatchEvent(new Event("reconnected"));
    lastResponse = new Date();
    failure = "";
  } catch (err) {
    if (request.signal.aborted) return;
    etag = null;
    failure = err.message;
  }
  showState();

  // Poll slow pages less often, but cap the delay: an unresponsive node slows down the
  // pages of the other nodes, which must still stay current.
  schedule(Math.max(refreshInterval, Math.min(5000, 10 * (performance.now() - start))));
}

// morphPage morphs this page into the document next. Behind a load balancer, it may be from another node.
function morphPage(next) {
  const morph = (id) => Idiomorph.morph(document.getElementById(id), next.getElementById(id), { callbacks });
  morph("strip");
  if (isStill()) return;

  const restoreScrollPositions = saveScrollPositions();
  morph("self");
  morph("main");
  restoreScrollPositions();
  title = next.title;
  loadPageScripts();
  document.dispatchEvent(new Event("refreshed"));
}

// saveScrollPositions returns a function that restores the scroll positions inside the
// content. Browsers reset the position of an element that a morph moves.
function saveScrollPositions() {
  const isScrolled = (e) => e.scrollLeft !== 0 || e.scrollTop !== 0;
  const saved = [...document.querySelectorAll(".scroll, .stream, details[open] pre")].filter(isScrolled).map((e) => [e, e.scrollLeft, e.scrollTop]);
  return () => {
    for (const [element, left, top] of saved) if (!isScrolled(element)) element.scrollTo(left, top);
  };
}

// describeState returns the state of the updates, its label, and a notice if it needs one.
function describeState() {
  if (failure) {
    const since = lastResponse.toLocaleString([], { dateStyle: "medium", timeStyle: "long" });
    const notice = `No connection to the node since ${since}: ${failure}. Its state is unknown, and this page is out of date.`;
    return { state: "offline", label: paused ? "Paused" : "Offline", notice };
  }
  if (paused) return { state: "paused", label: "Paused" };
  if (isWithheld) return { state: "selected", label: "Paused", notice: "Updates are paused while text is selected." };
  if (isStill()) return { state: "still", label: "Snapshot" };
  return { state: "live", label: "Live" };
}

function showState() {
  const { state, label, notice = "" } = describeState();
  document.body.dataset.updates = state;
  document.title = failure ? `Offline · ${title}` : title;
  pause.setAttribute("aria-pressed", String(paused));
  pause.lastElementChild.textContent = label;
  if (stale.textContent !== notice) stale.textContent = notice; // screen readers announce each change
}

function schedule(ms) {
  clearTimeout(timer);
  timer = setTimeout(refreshIfActive, ms);
}

// refreshIfActive refreshes the page unless it is paused or hidden.
function refreshIfActive() {
  if (paused || document.hidden) schedule(refreshInterval);
  else refresh();
}

pause.addEventListener("click", () => {
  paused = !paused && !isWithheld;
  if (isWithheld) getSelection().removeAllRanges();
  isWithheld = false;
  sessionStorage.setItem("divvy-paused", paused ? "yes" : "no");
  showState();
  if (!paused) refresh();
});
document.addEventListener("visibilitychange", () => document.hidden || paused || refresh());

// Filters apply as the user types. The URL is updated, so that it can be shared.
let typing = 0;
function applyFilters(form, ms) {
  clearTimeout(typing);
  typing = setTimeout(() => {
    const query = new URLSearchParams();
    for (const [name, value] of new FormData(form)) if (value) query.set(name, value);
    history.replaceState(null, "", location.pathname + (query.size ? "?" + query : ""));
    etag = null;
    refresh({ hasNewFilters: true });
  }, ms);
}
document.addEventListener("input", (e) => {
  const form = e.target.closest("form[data-filters]");
  if (form) applyFilters(form, e.target.matches("input, textarea") ? 200 : 0);
});
document.addEventListener("submit", (e) => {
  if (!e.target.matches("form[data-filters]")) return;
  e.preventDefault();
  applyFilters(e.target, 0);
});

// "/" goes to the search field, as in many tools.
document.addEventListener("keydown", (e) => {
  if (e.key !== "/" || e.ctrlKey || e.metaKey || e.altKey) return;
  if (e.target.closest("input, textarea, select, [contenteditable]")) return;
  const field = document.querySelector("[data-search]");
  if (!field) return;
  e.preventDefault();
  field.focus();
  field.select();
});

// loadPageScripts loads the optional scripts that this page needs.
function loadPageScripts() {
  for (const [selector, script] of [
    ["[data-plot]", "./plot.js"],
    ["svg.graph", "./graph.js"],
    ["[data-stream]", "./stream.js"],
  ])
    if (document.querySelector(selector)) import(script);
}

loadPageScripts();
pause.hidden = false;
showState();
schedule(refreshInterval);
