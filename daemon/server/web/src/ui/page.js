// Keeps the page up to date and shows times in the reader's zone. The page works without this
// script. A refresh changes only what differs, so open groups, typed text, the focus and the scroll
// position stay. It waits if it would remove a field that the reader has filled in.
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
// Scripts, IDs, tags and the examples in errors must stay as they are, because people copy them.
const VERBATIM = "code, pre, textarea, option, noscript, .tag, .term, .verbatim, #lines";

const NOT_RESPONDING = "This member is not responding, so this page is out of date. You can open the web UI on any other member.";
const LOGIN_REJECTED = "Your login is no longer accepted, so this page is out of date. Reload it to log in again.";
const INPUT_KEPT = "This page is out of date, because updating it would discard what you have selected or typed. Reload it to start over.";

let timer;
let isSubmitting = false; // a refresh would give the form another token, and so make it another form

function formatTime(date, style) {
  const isDistant = style === "moment" && Math.abs(date - Date.now()) > HALF_A_YEAR;
  return formats[isDistant ? "distant" : style].format(date);
}

// Converts the value of a date picker from UTC, and keeps its precision.
function localizeValue(text) {
  const date = new Date(`${text}Z`);
  return new Date(date - date.getTimezoneOffset() * 60000).toISOString().slice(0, text.length);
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
  for (const field of root.querySelectorAll("input[data-time][value]")) {
    field.defaultValue = localizeValue(field.defaultValue);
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

// `isSearch` is true if the reader has asked for other contents.
function schedule(delay, isSearch = false) {
  clearTimeout(timer);
  // A refresh would discard the results of a preview, the response to a form, or an error, which has
  // no footer. It would also repeat the replay of an explanation.
  const isStatic = document.querySelector("#draft, #explanation, [data-posted]") || !document.querySelector("footer");
  if (!isStatic && !isSubmitting) timer = setTimeout(() => refresh(isSearch), delay);
}

function resume() {
  isSubmitting = false;
  countSelected();
  schedule(MIN_DELAY);
}

async function refresh(isSearch) {
  const start = performance.now();
  const problem = await load(isSearch).catch(() => NOT_RESPONDING);
  const stale = document.getElementById("stale");
  if (stale.textContent !== problem) stale.textContent = problem;
  stale.hidden = !problem;
  // Another attempt would only open the login dialog again.
  if (problem === LOGIN_REJECTED) return;
  const took = Math.min(performance.now() - start, 3000);
  schedule(Math.max(document.hidden ? HIDDEN_DELAY : MIN_DELAY, DELAY_FACTOR * took));
}

// Updates the page. Returns the reason why it is out of date, or an empty text.
async function load(isSearch) {
  const address = currentAddress();
  // A sign-on proxy redirects to its login page.
  const response = await fetch(address, { redirect: "manual", signal: AbortSignal.timeout(TIMEOUT) });
  if (response.type === "opaqueredirect" || [401, 403].includes(response.status)) return LOGIN_REJECTED;
  const page = new DOMParser().parseFromString(await response.text(), "text/html");
  if (!page.querySelector("main#content")) return NOT_RESPONDING;
  // With 404, the alert or task is gone, and the page says so.
  if (!response.ok && response.status !== 404) return `This page is out of date: ${page.querySelector("main .notice").textContent}`;
  // The reader has typed in the meantime, and another refresh is under way.
  if (address !== currentAddress() || isSubmitting) return "";

  localizeTimes(page);
  for (const part of ["header nav", "header .who", "footer"]) {
    if (page.querySelector(part)) update(document.querySelector(part), page.querySelector(part));
  }
  document.title = page.title;
  const input = readInput();
  const freshFields = fieldsOf(page);
  if (!isSearch && [...input.keys()].some((key) => !freshFields.has(key))) return INPUT_KEPT;
  update(document.querySelector("main"), page.querySelector("main"));
  restoreInput(input);
  countSelected();
  return "";
}

const isChoice = (field) => field.type === "checkbox" || field.type === "radio";
const valueOf = (field) => (isChoice(field) ? field.checked : field.value);

function defaultOf(field) {
  if (field.options) return (field.querySelector("[selected]") ?? field.options[0]).value;
  return isChoice(field) ? field.defaultChecked : field.defaultValue;
}

// The fields of a page, by a key that they keep when they move. The search is in the address.
function fieldsOf(page) {
  const fields = new Map();
  for (const field of page.querySelectorAll("main :is(input:not([type=hidden]), select):not(#search *)")) {
    const form = field.getAttribute("form") ?? field.closest("form").getAttribute("id");
    let key = `${form} ${field.name} ${isChoice(field) ? field.value : ""}`;
    while (fields.has(key)) key += "+";
    fields.set(key, field);
  }
  return fields;
}

// What the reader has selected or typed. The form for selected rows is hidden without them.
function readInput() {
  const isHidden = (field) => field.closest("#selected") && !document.querySelector(".pick :checked");
  const edited = [...fieldsOf(document)].filter(([, field]) => valueOf(field) !== defaultOf(field) && !isHidden(field));
  return new Map(edited.map(([key, field]) => [key, valueOf(field)]));
}

// An update may have replaced a field, or used its element for another one.
function restoreInput(input) {
  for (const [key, field] of fieldsOf(document)) {
    const value = input.get(key) ?? defaultOf(field);
    if (valueOf(field) !== value) field[isChoice(field) ? "checked" : "value"] = value;
  }
}

// Makes `old` equal to `fresh`. Children are paired by id or, without one, by position.
function update(old, fresh) {
  if (old.isEqualNode(fresh) || old.nodeName === "NOSCRIPT") return;
  if (old.nodeType === Node.TEXT_NODE) {
    // Changing a text would end its selection.
    if (getSelection().isCollapsed || !getSelection().containsNode(old, true)) old.data = fresh.data;
    return;
  }
  for (const name of old.getAttributeNames()) {
    if (name !== "open" && name !== "data-edited" && !fresh.hasAttribute(name)) old.removeAttribute(name);
  }
  for (const { name, value } of fresh.attributes) {
    if (name !== "open" && old.getAttribute(name) !== value) old.setAttribute(name, value);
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

document.addEventListener("input", ({ target }) => {
  const { form } = target;
  // The number of alerts on the button no longer applies.
  if (target.closest("#matchers")) form.dataset.edited = "";
  if (form?.id !== "search") return;
  const query = new URLSearchParams([...new FormData(form)].filter(([, value]) => value)).toString();
  history.replaceState(null, "", location.pathname + (query && `?${query}`));
  schedule(TYPING_DELAY, true);
});
// A custom duration or end would override the choice that the reader has just made.
document.addEventListener("click", ({ target }) => {
  if (!target.matches("#confirm .choices input")) return;
  for (const field of target.form.querySelectorAll("[name=length], [name=until]")) field.value = "";
});
document.addEventListener("visibilitychange", () => schedule(0));
document.addEventListener("formdata", ({ target, formData }) => {
  for (const { name, value } of target.querySelectorAll("input[data-time]")) {
    const date = new Date(value);
    if (!isNaN(date)) formData.set(name, date.toISOString());
  }
});
// The browser can only point at a field that is visible.
document.addEventListener("invalid", ({ target }) => target.closest("details")?.setAttribute("open", ""), true);
document.addEventListener("submit", () => {
  isSubmitting = true;
  // The reader may stop the submission, and stay on this page.
  setTimeout(resume, 4 * TIMEOUT);
});
document.addEventListener("change", countSelected);
// After "Back", the browser checks the boxes again.
addEventListener("pageshow", resume);
localizeTimes(document);
