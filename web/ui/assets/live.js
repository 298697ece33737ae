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
// Scripts update their data-own elements on the document's "refreshed" event.
import { Idiomorph } from "./vendored/idiomorph.esm.js";

const refreshInterval = 2000; // ms between the end of one refresh and the next
const pause = document.getElementById("pause");
const stale = document.getElementById("stale");
let paused = sessionStorage.getItem("divvy-paused") === "yes";
let etag = null; // of the displayed page
let timer = 0;
let current = null; // the request in flight
let lastResponse = new Date();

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

// hasSelection reports whether text in the content is selected.
function hasSelection() {
  const s = getSelection();
  return s && !s.isCollapsed && document.getElementById("main").contains(s.anchorNode);
}

// refresh fetches and displays the current version of the page.
async function refresh() {
  // Each request for such a page would make the nodes fetch their targets.
  if (document.querySelector("[data-still]")) return;

  current?.abort();
  const request = (current = new AbortController());
  clearTimeout(timer);
  const start = performance.now();
  try {
    const response = await fetch(location.href.split("#")[0], {
      headers: etag ? { "If-None-Match": etag } : {},
      cache: "no-store",
      signal: AbortSignal.any([request.signal, AbortSignal.timeout(10_000)]),
    });
    if (response.status !== 304) {
      const text = await response.text();
      if (request.signal.aborted) return;
      etag = response.headers.get("ETag");
      if (!(response.headers.get("Content-Type") ?? "").startsWith("text/html"))
        throw new Error(`status ${response.status}`);
      morphPage(text);
    }
    lastResponse = new Date();
    setStaleNotice("");
  } catch (err) {
    if (request.signal.aborted) return;
    etag = null;
    setStaleNotice(`No response since ${lastResponse.toLocaleTimeString()}: this page is out of date.`);
  }
  // Poll slow pages less often, but cap the delay: an unresponsive node slows down the
  // pages of the other nodes, which must still stay current.
  schedule(Math.max(refreshInterval, Math.min(5000, 10 * (performance.now() - start))));
}

// morphPage morphs this page into the HTML in text.
function morphPage(text) {
  const next = new DOMParser().parseFromString(text, "text/html");
  const restoreScrollPositions = saveScrollPositions();
  for (const id of ["strip", "main"]) {
    const fresh = next.getElementById(id);
    if (fresh) Idiomorph.morph(document.getElementById(id), fresh, { callbacks });
  }
  restoreScrollPositions();
  document.title = next.title;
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

// setStaleNotice marks the page as out of date; "" removes the notice.
function setStaleNotice(text) {
  if (stale.textContent !== text) stale.textContent = text;
}

function schedule(ms) {
  clearTimeout(timer);
  timer = setTimeout(refreshIfActive, ms);
}

// refreshIfActive refreshes the page unless it is paused, hidden or has selected text.
function refreshIfActive() {
  if (paused || document.hidden || hasSelection()) schedule(refreshInterval);
  else refresh();
}

function showPaused() {
  pause.setAttribute("aria-pressed", String(paused));
  pause.lastElementChild.textContent = paused ? "Paused" : "Live";
}

pause.addEventListener("click", () => {
  paused = !paused;
  sessionStorage.setItem("divvy-paused", paused ? "yes" : "no");
  showPaused();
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
    refresh();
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
showPaused();
schedule(refreshInterval);
