// Texts from a cluster enter the page only through `make`, as text nodes and attribute values.

const SVG_TAGS = new Set(["svg", "path"]);

export const byId = (id) => document.getElementById(id);
export const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

/** Make an element such as "p.quiet". Children that are false, null or undefined are left out. */
export function make(name, { style = {}, ...attributes } = {}, ...children) {
  const [tag, ...classes] = name.split(".");
  const element = SVG_TAGS.has(tag) ? document.createElementNS("http://www.w3.org/2000/svg", tag) : document.createElement(tag);
  element.classList.add(...classes.filter(Boolean));
  for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, value);
  Object.assign(element.style, style); // the policy forbids the attribute
  for (const child of children.flat(3)) if (child || child === 0) element.append(child);
  return element;
}

export const address = (kind, name) => `#${kind}=${encodeURIComponent(name).replaceAll("%2F", "/")}`;

/** Replace the content. Equal elements stay, so that an update spoils no click, selection or focus. */
export function fill(parent, ...children) {
  const focused = parent.contains(document.activeElement) ? document.activeElement : null;
  const wanted = make("div", {}, ...children);
  if ("arrows" in parent.dataset) {
    const links = [...wanted.querySelectorAll("a")];
    setTabStop(links, links.find((each) => each.hash === (focused ?? location).hash) ?? links[0]);
  }
  merge(parent, wanted);
  if (focused && !focused.isConnected) {
    const twin = (each) => each.hash === focused.hash && each.value === focused.value;
    [...parent.querySelectorAll(focused.localName)].find(twin)?.focus({ preventScroll: true });
  }
}

function merge(parent, wanted) {
  const [old, fresh] = [[...parent.childNodes], [...wanted.childNodes]];
  fresh.forEach((child, index) => {
    if (old[index]?.open) child.open = true;
    if (!old[index]) parent.append(child);
    else if (old[index].isEqualNode(child)) return;
    else if (old[index].cloneNode().isEqualNode(child.cloneNode())) merge(old[index], child);
    else old[index].replaceWith(child);
  });
  for (const child of old.slice(fresh.length)) child.remove();
}

function setTabStop(links, stop) {
  for (const each of links) each.tabIndex = each === stop ? 0 : -1;
}

/** An element with `data-arrows` may have thousands of links. It is one stop of the Tab key. */
export function moveByArrow(event) {
  const links = [...(event.target.closest("[data-arrows]")?.querySelectorAll("a") ?? [])];
  const index = links.indexOf(event.target);
  if (index < 0 || event.altKey || event.metaKey) return;
  const next = {
    ArrowLeft: () => links[index - 1],
    ArrowRight: () => links[index + 1],
    ArrowUp: () => inNextLine(event.target, links.slice(0, index).reverse()),
    ArrowDown: () => inNextLine(event.target, links.slice(index + 1)),
    Home: () => links[0],
    End: () => links.at(-1),
  }[event.key]?.();
  if (!next) return;
  event.preventDefault();
  setTabStop(links, next);
  next.focus();
}

function inNextLine(start, links) {
  const box = (each) => each.getBoundingClientRect();
  const level = (one, other) => box(one).top < box(other).bottom && box(other).top < box(one).bottom;
  const distance = (each) => Math.abs(box(each).left - box(start).left);
  const first = links.find((each) => !level(each, start));
  return first && links.filter((each) => level(each, first)).sort((a, b) => distance(a) - distance(b))[0];
}

export function choices(name, labels, chosen) {
  return labels.map(([value, label]) => make("button", { name, value, "aria-pressed": value === chosen }, label));
}

export function grid(head, rows) {
  const line = (tag, cells) => make("tr", {}, cells.map((cell) => make(tag, {}, cell)));
  return make("div.scrolls", {}, make("table", {}, head.length > 0 && line("th", head), rows.map((row) => line("td", row))));
}
