// The run viewer's merged log. Its lines are put into the document in blocks, as they come near the visible part.
// So its length does not matter, and a long line can wrap.
"use strict";

const LINE_PX = 17, BLOCK_LINES = 200;
const MARGIN_S = 0.05; // lines this close to a selection are shown too, because their times have an error bound
const ROUNDING_S = 1e-6; // of the lines' times
const INSTANT_S = 1; // for a selected instant, the lines this close to it are shown

function tag(name, className, ...children) {
  const made = Object.assign(document.createElement(name), { className });
  made.append(...children);
  return made;
}

// Returns a pattern with one group for `text`. A search for "fenc" is not after "fenceline", which is in many paths and names.
function searchPattern(text) {
  const exception = "fence".startsWith(text.toLowerCase()) && text.length > 2 ? "(?!fenceline)" : "";
  return new RegExp(`${exception}(${text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")})`, "i");
}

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
    for (const id of ["node", "source", "level", "search"]) element(id).addEventListener("input", () => this.filter());
    element("lines").addEventListener("keydown", (event) => {
      if (!["Home", "End"].includes(event.key)) return;
      event.preventDefault(); // the browser would glide to where the end was before the blocks on the way were filled
      this.scrollTo(event.key === "Home" ? -Infinity : Infinity);
      if (event.key === "End") element("lines").scrollTop = element("lines").scrollHeight;
    });
    this.observer = new IntersectionObserver(
      (entries) => entries.filter((entry) => entry.isIntersecting).forEach((entry) => this.fill(entry.target)),
      { root: element("lines"), rootMargin: "1000px 0px" },
    );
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
    const margin = start === end ? INSTANT_S : MARGIN_S;
    this.pattern = search && searchPattern(search);
    const matching = this.lines.filter(
      (line) =>
        line.t >= start - margin && line.t <= end + margin &&
        (!node || line.node === node) && (!source || line.source === source) &&
        (!this.pattern || this.pattern.test(line.text)),
    );
    this.shown = matching.filter((line) => line.level <= level);
    const hidden = matching.length - this.shown.length;
    const range = start === end ? `within ${INSTANT_S} s of ${fixed(start)} s` : `from ${fixed(start)} s to ${fixed(end)} s`;
    element("count").textContent =
      `${this.shown.length} of ${this.lines.length} lines` + (this.selection ? ` ${range}` : "") +
      (hidden ? `; ${hidden} more at lower levels` : "") + (label ? ` · ${label}` : "");
    element("clear").hidden = !this.selection;
    this.makeBlocks();
    this.scrollTo(start);
  }

  // Shows the first line from `seconds` on, with one line before it.
  scrollTo(seconds) {
    const found = this.shown.findIndex((line) => line.t >= seconds - ROUNDING_S);
    const index = Math.max((found < 0 ? this.shown.length : found) - 1, 0), number = Math.floor(index / BLOCK_LINES);
    // The neighbours too, because a block's true height would move the lines below it.
    for (const block of this.blocks.slice(Math.max(number - 1, 0), number + 2)) this.fill(block);
    element("lines").scrollTop = this.blocks[number]?.children[index % BLOCK_LINES].offsetTop ?? 0;
  }

  // Replaces the lines in the document by empty blocks of about their height.
  makeBlocks() {
    this.observer.disconnect();
    this.blocks = [];
    for (let first = 0; first < this.shown.length; first += BLOCK_LINES) {
      const block = Object.assign(tag("div", "block"), { lines: this.shown.slice(first, first + BLOCK_LINES) });
      block.style.height = `${block.lines.length * LINE_PX}px`;
      this.observer.observe(block);
      this.blocks.push(block);
    }
    element("rows").replaceChildren(...this.blocks);
  }

  fill(block) {
    if (block.hasChildNodes()) return;
    const box = element("lines"), isAtEnd = box.scrollTop > 0 && box.scrollHeight - box.scrollTop - box.clientHeight < 1;
    block.append(...block.lines.map((line) => this.row(line)));
    block.style.height = "";
    if (isAtEnd) box.scrollTop = box.scrollHeight;
  }

  row(line) {
    const level = this.levels[line.level];
    const head = `${fixed(line.t).padStart(9)} ${line.node.padEnd(this.nodeWidth)} ${line.source.padEnd(20)} ${level.padEnd(7)} `;
    // The pattern has one group, so every second part is a hit.
    const parts = this.pattern ? line.text.split(this.pattern) : [line.text];
    const message = parts.map((part, index) => (index % 2 ? tag("mark", "", part) : part));
    const own = line.source === "fenceline" ? " own" : "";
    return tag("div", `line ${level}${own}`, tag("span", "head", head), tag("span", "message", ...message));
  }
}
