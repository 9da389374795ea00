// The run viewer. uPlot provides the time axis, the cursor and range selection, and this script draws the lanes.
// The data comes from guests and must never be inserted as markup. Times are seconds since the start of the log.
"use strict";

const ROW_PX = 19, GROUP_GAP_PX = 7, MAX_NAMES_PX = 400, AXIS_PX = 28, LINE_PX = 17;
const FONT = "12px sans-serif", GROUP_FONT = `bold ${FONT}`;
const MIN_VIEW_S = 0.01;
const MARGIN_S = 0.05; // lines this close to a selection are shown too, because their times have an error bound
const INSTANT_S = 1; // for a selected instant, the lines this close to it are shown
const element = (id) => document.getElementById(id);
const fixed = (seconds) => seconds.toFixed(3);

async function loadData() {
  const text = atob(element("data").textContent), bytes = new Uint8Array(text.length);
  for (let index = 0; index < text.length; index++) bytes[index] = text.charCodeAt(index);
  return new Response(new Blob([bytes]).stream().pipeThrough(new DecompressionStream("gzip"))).json();
}

// The merged log. Only the rows in sight exist in the document, so its length does not matter.
class Log {
  constructor(data) {
    this.levels = data.levels;
    this.lines = data.lines.map(([t, node, source, level, text]) => ({ t, node, source, level, text }));
    this.selection = null;
    for (const key of ["node", "source"]) {
      const values = [...new Set(this.lines.map((line) => line[key]))].filter(Boolean).sort();
      element(key).append(...values.map((value) => new Option(value, value)));
    }
    element("level").append(...data.levels.map((name, level) => new Option(level ? `${name} and above` : name, level)));
    element("level").value = data.levels.indexOf("notice");
    this.nodeWidth = Math.max(...[...element("node").options].map((option) => option.value.length));
    for (const id of ["node", "source", "level", "search"]) element(id).oninput = () => this.filter();
    element("lines").onscroll = () => this.draw();
    new ResizeObserver(() => this.draw()).observe(element("lines"));
    this.filter();
    this.scrollTo(data.ready);
  }

  select(selection) {
    this.selection = selection;
    this.filter();
  }

  filter() {
    const [node, source, level, search] = ["node", "source", "level", "search"].map((id) => element(id).value);
    const { start, end, label } = this.selection ?? { start: -Infinity, end: Infinity };
    const margin = start === end ? INSTANT_S : MARGIN_S, needle = search.toLowerCase();
    const matching = this.lines.filter(
      (line) =>
        line.t >= start - margin && line.t <= end + margin &&
        (!node || line.node === node) && (!source || line.source === source) &&
        (!needle || `${line.source} ${line.text}`.toLowerCase().includes(needle)),
    );
    this.shown = matching.filter((line) => line.level <= level);
    const hidden = matching.length - this.shown.length;
    const range = start === end ? `within ${INSTANT_S} s of ${fixed(start)} s` : `from ${fixed(start)} s to ${fixed(end)} s`;
    element("count").textContent =
      `${this.shown.length} of ${this.lines.length} lines` + (this.selection ? ` ${range}${label ? `: ${label}` : ""}` : "") +
      (hidden ? `; ${hidden} more at lower levels` : "");
    element("clear").hidden = !this.selection;
    element("spacer").style.height = `${this.shown.length * LINE_PX}px`;
    this.scrollTo(start);
  }

  scrollTo(seconds) {
    const index = this.shown.findIndex((line) => line.t >= seconds);
    element("lines").scrollTop = Math.max(index - 3, 0) * LINE_PX;
    this.draw();
  }

  draw() {
    const first = Math.floor(element("lines").scrollTop / LINE_PX);
    const count = Math.ceil(element("lines").clientHeight / LINE_PX) + 1;
    element("rows").style.top = `${first * LINE_PX}px`;
    element("rows").replaceChildren(
      ...this.shown.slice(first, first + count).map((line) => {
        const row = document.createElement("div"), level = this.levels[line.level];
        row.className = level + (line.source === "fenceline" ? " own" : "");
        row.textContent =
          `${fixed(line.t).padStart(9)} ${line.node.padEnd(this.nodeWidth)} ${line.source.padEnd(20)} ${level.padEnd(7)} ${line.text}`;
        return row;
      }),
    );
  }
}

// Returns the place for the label of a bar that spans `left` to `right`, with free room from `before` to `after` (pixels).
// A label is shown in full or not at all: in its bar, or else beside it.
function placeLabel(ctx, bar, before, left, right, after) {
  if (after - before < 10) return null; // a long run has thousands of bars without room
  for (const text of [bar.label, bar.short].filter(Boolean)) {
    const width = ctx.measureText(text).width + 6;
    if (width <= right - left) return { text, left, right, ink: bar.ink };
    if (width + 6 <= after - right) return { text, left: right, right: right + width, ink: "#111" };
    if (width + 30 <= left - before) return { text, left: left - width, right, ink: "#111" };
  }
  return null;
}

class Timeline {
  constructor(data, onSelect) {
    this.data = data;
    this.onSelect = onSelect;
    this.selection = null;
    this.rows = [];
    let top = 0, group = null;
    for (const track of data.tracks) {
      const isNewGroup = track.group !== group;
      top += isNewGroup ? GROUP_GAP_PX : 0;
      group = track.group;
      track.rows.forEach((row, index) => {
        const bars = row.map(([start, end, label, short, fill, ink, detail]) => ({ start, end, label, short, fill, ink, detail }));
        this.rows.push({ top, bars, track, isFirst: !index, isNewGroup: isNewGroup && !index });
        top += ROW_PX;
      });
    }
    this.namesPx = Math.min(this.measureNames(), MAX_NAMES_PX);
    const height = top + 2 * AXIS_PX + GROUP_GAP_PX, axis = { size: AXIS_PX, space: 70, values: (_, ticks) => ticks.map((t) => `${t} s`) };
    this.plot = new uPlot(
      {
        width: element("timeline").clientWidth,
        height,
        padding: [0, 20, 0, this.namesPx],
        legend: { show: false },
        scales: { x: { time: false, min: data.view[0], max: data.view[1] } },
        axes: [axis, { ...axis, scale: "x", side: 0, grid: { show: false } }],
        series: [{}, {}],
        cursor: { y: false, points: { show: false }, drag: { setScale: false, dist: 4 }, bind: { dblclick: () => null } },
        hooks: { draw: [() => this.draw()], setSelect: [(plot) => this.selectDragged(plot)] },
      },
      [[0, data.end], [null, null]],
      element("timeline"),
    );
    new ResizeObserver(() => this.plot.setSize({ width: element("timeline").clientWidth, height })).observe(element("timeline"));
    this.bindPointer(this.plot.over);
    this.bindButtons();
  }

  // Returns the width that the names of the groups and lanes need.
  measureNames() {
    const ctx = document.createElement("canvas").getContext("2d");
    const measure = (text, font) => Object.assign(ctx, { font }).measureText(text).width;
    const widths = this.rows.map(({ track, isNewGroup }) => measure(track.name, FONT) + (isNewGroup ? measure(track.group, GROUP_FONT) : 0));
    return Math.ceil(Math.max(0, ...widths)) + 24;
  }

  bindPointer(area) {
    let pressedX = 0;
    area.addEventListener("mousedown", (event) => (pressedX = event.clientX));
    area.addEventListener("mouseup", (event) => {
      if (Math.abs(event.clientX - pressedX) >= 4) return;
      const bar = this.barAt(event)?.bar;
      this.onSelect(bar ? { start: bar.start, end: bar.end, label: bar.label } : null);
    });
    area.addEventListener("mousemove", (event) => this.showTip(event));
    area.addEventListener("mouseleave", () => (element("tip").hidden = true));
    area.addEventListener(
      "wheel",
      (event) => {
        const sideways = event.shiftKey ? event.deltaX || event.deltaY : Math.abs(event.deltaX) > Math.abs(event.deltaY) && event.deltaX;
        if (event.ctrlKey || event.metaKey) this.zoom(Math.exp(event.deltaY / 300), this.plot.posToVal(event.offsetX, "x"));
        else if (sideways) this.pan(sideways / area.clientWidth);
        else return; // the page scrolls
        event.preventDefault();
      },
      { passive: false },
    );
  }

  bindButtons() {
    element("zoom-in").onclick = () => this.zoom(0.5);
    element("zoom-out").onclick = () => this.zoom(2);
    element("pan-left").onclick = () => this.pan(-0.25);
    element("pan-right").onclick = () => this.pan(0.25);
    element("zoom-all").onclick = () => this.show(0, this.data.end);
    element("zoom-selection").onclick = () => {
      if (!this.selection) return;
      const { start, end } = this.selection, margin = start === end ? INSTANT_S : (end - start) / 10;
      this.show(start - margin, end + margin);
    };
  }

  show(start, end) {
    const length = Math.min(Math.max(end - start, MIN_VIEW_S), this.data.end);
    const min = Math.min(Math.max(start, 0), this.data.end - length);
    this.plot.setScale("x", { min, max: min + length });
  }

  zoom(factor, centre) {
    const { min, max } = this.plot.scales.x;
    centre ??= (min + max) / 2;
    this.show(centre - (centre - min) * factor, centre + (max - centre) * factor);
  }

  pan(share) {
    const { min, max } = this.plot.scales.x;
    this.show(min + share * (max - min), max + share * (max - min));
  }

  select(selection) {
    this.selection = selection;
    const { min, max } = this.plot.scales.x;
    if (selection && (selection.end < min || selection.start > max)) this.pan((selection.start - (min + max) / 2) / (max - min));
    else this.plot.redraw(false);
  }

  selectDragged(plot) {
    const { left, width } = plot.select;
    if (width < 4) return;
    plot.setSelect({ left: 0, width: 0 }, false); // draw() shows the selection, at any zoom
    this.onSelect({ start: plot.posToVal(left, "x"), end: plot.posToVal(left + width, "x") });
  }

  barAt(event) {
    const row = this.rows.find((row) => event.offsetY >= row.top && event.offsetY < row.top + ROW_PX);
    const [early, at, late] = [-4, 0, 4].map((px) => this.plot.posToVal(event.offsetX + px, "x"));
    const near = row?.bars.filter((bar) => bar.start <= late && bar.end >= early) ?? [];
    const bar = near.find((bar) => bar.start === bar.end) ?? near.find((bar) => bar.start <= at && at <= bar.end) ?? near[0];
    return bar && { bar, track: row.track };
  }

  showTip(event) {
    const found = this.barAt(event), tip = element("tip");
    tip.hidden = !found;
    if (!found) return;
    const { bar, track } = found, until = bar.end > bar.start ? ` to ${fixed(bar.end)} s (${fixed(bar.end - bar.start)} s)` : "";
    tip.textContent = `${bar.detail || bar.label || track.name}, ${fixed(bar.start)} s${until}`;
    tip.style.left = `${Math.min(event.clientX + 12, innerWidth - tip.offsetWidth - 20)}px`;
    tip.style.top = `${event.clientY + 16}px`;
  }

  draw() {
    const { ctx, bbox, scales } = this.plot, ratio = uPlot.pxRatio;
    const width = bbox.width / ratio, height = bbox.height / ratio;
    const x = (seconds) => Math.min(Math.max(this.plot.valToPos(seconds, "x"), -10), width + 10);
    ctx.save();
    ctx.translate(bbox.left, bbox.top);
    ctx.scale(ratio, ratio);
    ctx.textBaseline = "middle";
    ctx.fillStyle = "#f0f1f3";
    ctx.fillRect(0, 0, Math.min(Math.max(x(this.data.ready), 0), width), height); // the cluster's start-up
    this.drawNames(ctx, width);
    ctx.beginPath();
    ctx.rect(0, 0, width, height);
    ctx.clip();
    Object.assign(ctx, { font: FONT, textAlign: "left" });
    for (const row of this.rows) this.drawBars(ctx, row, x, width);
    if (this.selection) {
      const left = x(this.selection.start), length = Math.max(x(this.selection.end) - left, 1);
      ctx.fillStyle = "rgba(42, 111, 151, 0.15)";
      ctx.fillRect(left, 0, length, height);
      ctx.strokeStyle = "#2a6f97";
      ctx.strokeRect(left, -1, length, height + 2);
    }
    ctx.restore();
    element("view").textContent = `${fixed(scales.x.min)} s to ${fixed(scales.x.max)} s`;
  }

  drawNames(ctx, width) {
    for (const row of this.rows.filter((row) => row.isFirst)) {
      Object.assign(ctx, { font: FONT, textAlign: "right", fillStyle: "#444" });
      ctx.fillText(row.track.name, -8, row.top + ROW_PX / 2, this.namesPx - 8);
      if (!row.isNewGroup) continue;
      const room = this.namesPx - ctx.measureText(row.track.name).width - 16;
      ctx.fillStyle = "#9aa3ad";
      ctx.fillRect(-this.namesPx, row.top - GROUP_GAP_PX / 2, this.namesPx + width, 1);
      Object.assign(ctx, { font: GROUP_FONT, textAlign: "left", fillStyle: "#111" });
      ctx.fillText(row.track.group, -this.namesPx, row.top + ROW_PX / 2, room);
    }
  }

  drawBars(ctx, row, x, width) {
    const { min, max } = this.plot.scales.x, bars = row.bars.filter((bar) => bar.end >= min && bar.start <= max);
    let taken = 0; // where the previous bar or its label ends
    bars.forEach((bar, index) => {
      const left = Math.max(x(bar.start), 0), right = Math.min(x(bar.end), width), length = Math.max(right - left - 1, 2);
      ctx.fillStyle = bar.fill;
      ctx.fillRect(left, row.top + 1, length, ROW_PX - 3);
      const next = index + 1 < bars.length ? x(bars[index + 1].start) : width;
      const label = placeLabel(ctx, bar, taken, left, left + length, next);
      taken = Math.max(left + length, label?.right ?? 0);
      if (!label) return;
      ctx.fillStyle = label.ink;
      ctx.fillText(label.text, label.left + 3, row.top + ROW_PX / 2);
    });
  }
}

loadData().then((data) => {
  const log = new Log(data);
  const select = (selection) => [log, timeline].forEach((view) => view.select(selection));
  const timeline = new Timeline(data, select);
  for (const row of document.querySelectorAll("[data-start]")) {
    row.onclick = () => select({ start: Number(row.dataset.start), end: Number(row.dataset.end) });
    row.onkeydown = (event) => event.key === "Enter" && row.click();
  }
  const failedStep = document.querySelector("#steps .violation");
  if (failedStep) element("steps").scrollTop = failedStep.offsetTop;
  element("clear").onclick = () => select(null);
  window.viewer = { log, timeline }; // for the browser's console, and for tests
});
