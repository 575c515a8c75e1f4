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
const formats = {
  minute: new Intl.DateTimeFormat("en", clock),
  weekday: new Intl.DateTimeFormat("en", { ...clock, weekday: "short" }),
  second: new Intl.DateTimeFormat("en", { ...clock, second: "2-digit" }),
  moment: new Intl.DateTimeFormat("en", { ...clock, second: "2-digit", month: "short", day: "numeric", timeZoneName: "short" }),
};

let timer;

function localizeTimes(root) {
  for (const time of root.querySelectorAll("time")) {
    time.textContent = formats[time.dataset.style].format(new Date(time.dateTime));
  }
}

// Leaves out a login in the address, which `fetch` would refuse.
function currentAddress() {
  return location.origin + location.pathname + location.search;
}

function schedule(delay) {
  clearTimeout(timer);
  // A refresh would discard the results of a preview.
  if (!document.getElementById("draft")) timer = setTimeout(refresh, delay);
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
document.addEventListener("visibilitychange", () => schedule(0));
// On a phone, the current chip may be beyond the edge.
const chip = document.querySelector(".chip[aria-current]");
if (chip) chip.parentNode.scrollLeft = chip.offsetLeft + chip.offsetWidth / 2 - innerWidth / 2;
localizeTimes(document);
schedule(MIN_DELAY);
