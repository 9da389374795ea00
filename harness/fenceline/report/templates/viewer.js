// The run viewer: it connects the list of steps and events, the timeline and the log through one selection.
// The data comes from guests and must never be inserted as markup. Times are seconds since the start of the log.
"use strict";

const element = (id) => document.getElementById(id);
const fixed = (seconds) => seconds.toFixed(3);
const hasModifier = (event) => event.ctrlKey || event.metaKey || event.altKey;

async function loadData() {
  const text = atob(element("data").textContent), bytes = new Uint8Array(text.length);
  for (let index = 0; index < text.length; index++) bytes[index] = text.charCodeAt(index);
  return new Response(new Blob([bytes]).stream().pipeThrough(new DecompressionStream("gzip"))).json();
}

// The page is written for a reader without scripts. This shows the parts that need them.
function makeInteractive() {
  element("no-script").remove();
  element("picture").open = false;
  element("files").before(element("picture"));
  element("screen").className = "interactive";
  element("lanes").hidden = element("log").hidden = false;
}

function start(data) {
  const log = new Log(data), timeline = new Timeline(data, select);
  const steps = document.querySelectorAll("#steps [data-start]");

  // `selection` is null, or has `start` and `end`. It may have a `label`, and the `item` of a list or the index of a `step`.
  function select(selection) {
    const item = selection?.item ?? steps[selection?.step];
    document.querySelector("[aria-current]")?.removeAttribute("aria-current");
    if (item) {
      item.setAttribute("aria-current", "true");
      selection = { ...selection, start: Number(item.dataset.start), end: Number(item.dataset.end), label: item.dataset.label };
    }
    log.select(selection);
    timeline.select(selection);
  }

  for (const item of document.querySelectorAll("[data-start]")) {
    item.addEventListener("click", () => select({ item }));
    item.addEventListener("keydown", (event) => {
      if (!["Enter", " "].includes(event.key) || hasModifier(event)) return;
      event.preventDefault(); // the space bar would scroll
      select({ item });
    });
  }
  document.addEventListener("keydown", (event) => {
    if (event.key === "Escape" && !event.target.matches("input, select")) select(null);
  });
  element("clear").addEventListener("click", () => {
    select(null);
    element("lines").focus({ preventScroll: true }); // the button has gone
  });
  const failedStep = document.querySelector("#steps .violation");
  if (failedStep) element("steps").scrollTop = failedStep.offsetTop;
  window.viewer = { log, timeline }; // for the browser's console, and for tests
}

if (window.DecompressionStream) {
  makeInteractive();
  loadData().then(start);
}
