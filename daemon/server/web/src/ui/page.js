// Keeps the page up to date and shows times in the reader's zone. The page works without this
// script. A refresh changes only what differs, so open groups, typed text, the focus and the scroll
// position stay.
"use strict";

const MIN_DELAY = 5000; // milliseconds between refreshes
const HIDDEN_DELAY = 60000; // in a background tab, whose title shows the headline
const DELAY_FACTOR = 10; // a slow response lengthens the delay, to spare a busy member
const TIMEOUT = 15000; // milliseconds until a request counts as failed
const TYPING_DELAY = 250; // milliseconds between a keystroke and the search

const clock = { hour: "2-digit", minute: "2-digit", hourCycle: "h23" };
const moment = { ...clock, second: "2-digit", month: "short", day: "numeric", timeZoneName: "short" };
const formats = {
  minute: new Intl.DateTimeFormat("en", clock),
  weekday: new Intl.DateTimeFormat("en", { ...clock, weekday: "short" }),
  second: new Intl.DateTimeFormat("en", { ...clock, second: "2-digit" }),
  moment: new Intl.DateTimeFormat("en", moment),
  distant: new Intl.DateTimeFormat("en", { ...moment, year: "numeric" }),
};
const HALF_A_YEAR = 182 * 86400000; // milliseconds; a moment that is further away shows its year

// A time within a text: RFC 3339, or what `{{ .Time }}` prints in a message.
const WRITTEN_TIME = /\b(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d:\d\d)(?:\.\d+)?(?:Z|([+-]\d\d):(\d\d)| ([+-]\d\d)(\d\d) (?:[A-Z]+|[+-]\d+))\b/g;
// A time without a zone, as people type it into a field with `data-time`.
const TYPED_TIME = /^\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d)?$/;
// Scripts, IDs, tags and the examples in errors must stay as they are, because people copy them.
const VERBATIM = "code, pre, textarea, option, noscript, .tag, .term, .verbatim, #lines";

let timer;

function formatTime(date, style) {
  const isDistant = style === "moment" && Math.abs(date - Date.now()) > HALF_A_YEAR;
  return formats[isDistant ? "distant" : style].format(date);
}

function formatForField(date) {
  return new Date(date - date.getTimezoneOffset() * 60000).toISOString().slice(0, 16).replace("T", " ");
}

function localizeText(text) {
  return text.replace(WRITTEN_TIME, (written, day, time, ...offset) => {
    const date = new Date(`${day}T${time}${offset[0] ?? offset[2] ?? "+00"}:${offset[1] ?? offset[3] ?? "00"}`);
    return isNaN(date) ? written : formatTime(date, "moment");
  });
}

// Also converts the times in texts that the page only quotes, such as errors and reasons to wait.
function localizeTimes(root) {
  for (const time of root.querySelectorAll("time")) {
    time.textContent = formatTime(new Date(time.dateTime), time.dataset.style);
  }
  for (const field of root.querySelectorAll("input[data-time]")) {
    field.placeholder = field.placeholder.replace(WRITTEN_TIME, (written) => formatForField(new Date(written)));
  }
  const texts = root.createTreeWalker(root, NodeFilter.SHOW_TEXT);
  for (let text = texts.nextNode(); text; text = texts.nextNode()) {
    const local = localizeText(text.data);
    if (local !== text.data && !text.parentElement.closest(VERBATIM)) text.data = local;
  }
}

// A group counts with all of its alerts, whether or not their own boxes are checked.
function countSelected() {
  const total = document.getElementById("selected-count");
  if (!total) return;
  const boxes = [...document.querySelectorAll(".pick :checked")];
  const outermost = boxes.filter((box) => !box.matches(".group:has(> .pick :checked) .rows *"));
  const alerts = outermost.reduce((sum, box) => sum + Number(box.dataset.alerts ?? 1), 0);
  total.textContent = `${alerts} ${alerts === 1 ? "alert" : "alerts"} selected`;
}

// Leaves out a login in the address, which `fetch` would refuse.
function currentAddress() {
  return location.origin + location.pathname + location.search;
}

function schedule(delay) {
  clearTimeout(timer);
  // A refresh would discard the results of a preview, or the response to a form, which has no footer.
  // It would also repeat the replay of an explanation.
  if (!document.querySelector("#draft, #explanation") && document.querySelector("footer")) timer = setTimeout(refresh, delay);
}

async function refresh() {
  const address = currentAddress();
  const start = performance.now();
  const stale = document.getElementById("stale");
  try {
    const response = await fetch(address, { signal: AbortSignal.timeout(TIMEOUT) });
    // With 404, the alert or task is gone, and the page says so.
    if (!response.ok && response.status !== 404) throw new Error(response.statusText);
    const page = new DOMParser().parseFromString(await response.text(), "text/html");
    // The reader has typed in the meantime, and another refresh is under way.
    if (address !== currentAddress()) return;
    localizeTimes(page);
    for (const part of ["main", "header nav", "footer"]) {
      const fresh = page.querySelector(part);
      if (fresh || part === "main") update(document.querySelector(part), fresh);
    }
    countSelected();
    document.title = page.title;
    stale.hidden = true;
  } catch {
    stale.hidden = false;
  }
  const took = Math.min(performance.now() - start, 3000);
  schedule(Math.max(document.hidden ? HIDDEN_DELAY : MIN_DELAY, DELAY_FACTOR * took));
}

// Makes `old` equal to `fresh`. Children are paired by id or, without one, by position.
function update(old, fresh) {
  if (old.isEqualNode(fresh) || old.nodeName === "NOSCRIPT") return;
  if (old.nodeType === Node.TEXT_NODE) {
    old.data = fresh.data;
    return;
  }
  for (const name of old.getAttributeNames()) {
    if (name !== "open" && !fresh.hasAttribute(name)) old.removeAttribute(name);
  }
  for (const { name, value } of fresh.attributes) {
    if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
  // Removing first keeps the remaining children in place, and with them the focus.
  const wanted = new Set([...fresh.children].map((child) => child.id));
  const known = new Map();
  for (const child of [...old.children].filter((child) => child.id)) {
    if (wanted.has(child.id)) known.set(child.id, child);
    else child.remove();
  }
  let next = old.firstChild;
  for (const child of [...fresh.childNodes]) {
    const same = child.id ? known.get(child.id) : next && !next.id && next.nodeName === child.nodeName && next;
    if (same && same === next) next = next.nextSibling;
    else old.insertBefore(same || child, next);
    if (same) update(same, child);
  }
  while (next) {
    const surplus = next;
    next = next.nextSibling;
    surplus.remove();
  }
}

document.addEventListener("input", ({ target: { form } }) => {
  if (form?.id !== "search") return;
  const query = new URLSearchParams([...new FormData(form)].filter(([, value]) => value)).toString();
  history.replaceState(null, "", location.pathname + (query && `?${query}`));
  schedule(TYPING_DELAY);
});
// The form of an explanation shows its time in the reader's zone.
const askedTime = document.querySelector("#explain [name=at]");
if (askedTime?.defaultValue) {
  const time = new Date(`${askedTime.defaultValue}Z`);
  askedTime.value = new Date(time - time.getTimezoneOffset() * 60000).toISOString().slice(0, 19);
}
document.addEventListener("visibilitychange", () => schedule(0));
document.addEventListener("formdata", ({ target, formData }) => {
  for (const { name, value } of target.querySelectorAll("input[data-time]")) {
    const date = new Date(value.trim().replace(" ", "T"));
    if (TYPED_TIME.test(value.trim()) && !isNaN(date)) formData.set(name, date.toISOString());
  }
});
document.addEventListener("change", countSelected);
// After "Back", the browser checks the boxes again.
addEventListener("pageshow", countSelected);
localizeTimes(document);
schedule(MIN_DELAY);
