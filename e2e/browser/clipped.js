// Describes each part of the page that is cut off, scrolls sideways, leaves its card or lies under a button.
() => {
  const SLACK = 1; // pixels, for rounding
  const found = new Set();
  const report = (element, what) => found.add(`${element.localName}.${element.classList} "${element.textContent.slice(0, 30)}" ${what}`);
  const isShown = (element) => element.checkVisibility({ visibilityProperty: true, opacityProperty: true }) && !element.closest(".unseen, .skip, option");

  // A phone widens its layout to fit what overflows, so `innerWidth` would hide that.
  const width = screen.width;
  if (document.documentElement.scrollWidth > width) found.add("the page scrolls sideways");

  for (const element of [...document.body.querySelectorAll("*")].filter(isShown)) {
    // People can move through what they type into a field of one line.
    const hidesOverflow = getComputedStyle(element).overflowX !== "visible" && !element.matches("input, select, svg");
    if (hidesOverflow && element.scrollWidth > element.clientWidth + SLACK) report(element, "hides a part");
    if (element.matches("textarea") && element.scrollHeight > element.clientHeight + SLACK) report(element, "hides lines");

    const frame = element.parentElement.closest(".card, .notice")?.getBoundingClientRect() ?? { left: 0, right: width };
    const texts = [...element.childNodes].filter((node) => node.nodeType === Node.TEXT_NODE && node.data.trim());
    const boxes = texts.flatMap((text) => {
      const range = document.createRange();
      range.selectNode(text);
      return [...range.getClientRects()];
    });
    if (element.matches("input, select, textarea, button, svg")) boxes.push(element.getBoundingClientRect());
    const buttons = element.closest(".line")?.parentElement.querySelectorAll(":scope > .action, :scope > .pick input") ?? [];
    for (const box of boxes.filter((box) => box.width > 0)) {
      if (box.left < frame.left - SLACK || box.right > frame.right + SLACK) report(element, "leaves its frame");
      for (const button of [...buttons].map((button) => button.getBoundingClientRect())) {
        const overlaps = box.left < button.right && button.left < box.right && box.top < button.bottom && button.top < box.bottom;
        if (overlaps) report(element, "lies under a button");
      }
    }
  }
  return [...found];
}
