// @ts-check
// Strings become text nodes and nothing else, so no name that a client chose can become markup.

/** @typedef {Node | string | false | undefined | Children} Child */
/** @typedef {Array<Child>} Children */

const svgTags = new Set(['svg', 'rect', 'path', 'title']);

/** @param {Child} child @returns {Node[]} */
function nodes(child) {
  if (Array.isArray(child)) return child.flatMap(nodes);
  if (!child) return [];
  return [typeof child === 'string' ? new Text(child) : child];
}

/** An element. @param {string} name a tag with its classes: p.note @param {Child[]} children */
export function h(name, ...children) {
  const [tag, ...classes] = name.split('.').filter(Boolean);
  const element = svgTags.has(tag)
    ? document.createElementNS('http://www.w3.org/2000/svg', tag) : document.createElement(tag);
  element.classList.add(...classes);
  element.append(...nodes(children));
  return element;
}

/** @param {Element} element @param {Record<string, string | number | false>} attributes */
export function set(element, attributes) {
  for (const [name, value] of Object.entries(attributes)) {
    if (value !== false) element.setAttribute(name, String(value));
  }
  return element;
}

/**
 * Gives an element these children. It changes only what differs, so focus, selection and typed text stay.
 * @param {Element} parent @param {Child} children
 */
export function patch(parent, children) {
  const wanted = nodes(children);
  wanted.forEach((fresh, i) => {
    const old = parent.childNodes[i];
    if (!old) parent.append(fresh);
    else if (old.isEqualNode(fresh)) return;
    else if (old instanceof Element && fresh instanceof Element && old.tagName === fresh.tagName) mend(old, fresh);
    else old.replaceWith(fresh);
  });
  while (parent.childNodes.length > wanted.length) parent.lastChild?.remove();
}

/** @param {Element} old @param {Element} fresh */
function mend(old, fresh) {
  for (const name of old.getAttributeNames()) if (!fresh.hasAttribute(name)) old.removeAttribute(name);
  for (const { name, value } of fresh.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  patch(old, [...fresh.childNodes]);
}
