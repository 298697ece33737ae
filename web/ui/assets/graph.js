// Zoom and drag for the pipeline graph. The graph is in a scrollable pane, so the browser
// handles touch, keyboard and focus. Zooming sets its width and height, which a refresh
// preserves.
let zoom = "fit";

const pane = () => document.querySelector(".pane");
const graph = () => pane()?.querySelector("svg.graph");

function applyZoom() {
  const svg = graph();
  if (!svg) return;
  const box = svg.viewBox.baseVal;
  const fitScale = Math.min(1, (pane().clientWidth - 2) / box.width);
  const scale = zoom === "fit" ? Math.max(fitScale, 0.75) : zoom;
  svg.setAttribute("width", box.width * scale);
  svg.setAttribute("height", box.height * scale);
  return scale;
}

// revealFault scrolls a graph that is larger than its pane to the rightmost unhealthy component.
function revealFault() {
  const boxes = [...document.querySelectorAll(".pane .node.unhealthy")].map((n) => n.getBoundingClientRect());
  const box = boxes.sort((a, b) => b.right - a.right)[0];
  if (!box) return;
  const view = pane().getBoundingClientRect();
  const margin = 24;
  pane().scrollBy(Math.max(0, box.right + margin - view.right), Math.max(0, box.bottom + margin - view.bottom));
}

document.addEventListener("click", (e) => {
  const action = e.target.closest("[data-zoom]")?.dataset.zoom;
  if (!action) return;
  const current = applyZoom();
  if (action === "fit") zoom = "fit";
  else if (action === "1") zoom = 1;
  else zoom = Math.min(4, Math.max(0.2, current * Number(action)));
  applyZoom();
});

// Dragging the background pans the graph; dragging a link is left to the browser.
let dragOrigin = null;
document.addEventListener("pointerdown", (e) => {
  if (e.pointerType !== "mouse" || e.button !== 0) return;
  if (!pane()?.contains(e.target) || e.target.closest("a")) return;
  dragOrigin = { x: e.clientX + pane().scrollLeft, y: e.clientY + pane().scrollTop };
  e.preventDefault();
});
document.addEventListener("pointermove", (e) => {
  if (dragOrigin) pane().scrollTo(dragOrigin.x - e.clientX, dragOrigin.y - e.clientY);
});
document.addEventListener("pointerup", () => (dragOrigin = null));

addEventListener("resize", applyZoom);
document.addEventListener("refreshed", applyZoom);
document.getElementById("graph-tools")?.removeAttribute("hidden");
applyZoom();
revealFault();
