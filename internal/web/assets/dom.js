// Builds elements and updates the page. Every string becomes a text node, so no data is ever parsed as markup.

// Characters that are invisible or reorder text. They are shown by their code point.
const hidden = /((?![\n\t\uFE0F])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{Default_Ignorable_Code_Point}]|[\n\t])/gu;
const codePoint = (c) => 'U+' + c.codePointAt(0).toString(16).toUpperCase().padStart(4, '0');

// plain is for places that cannot have elements, such as attributes and the title.
export const plain = (text) => text.replace(hidden, (c) => `[${codePoint(c)}]`);

// Only preformatted text keeps its line breaks and tabs. A flood of marks is plain text, to keep the page fast.
function appendText(parent, text) {
  const pre = parent.localName === 'pre';
  let marks = 0;
  let run = '';
  (pre ? text.replaceAll('\r\n', '\n') : text).split(hidden).forEach((part, i) => {
    if (i % 2 === 0 || (pre && '\n\t'.includes(part))) {
      run += part;
    } else if (++marks > 200) {
      run += plain(part);
    } else {
      parent.append(run, h('span.control', codePoint(part)));
      run = '';
    }
  });
  parent.append(run);
}

const svgTags = new Set(['svg', 'path']);
const properties = ['onclick', 'oninput', 'onchange', 'onkeydown', 'oncancel', 'onclose', 'checked'];

// h('td.num', {title: 'x'}, child, [children]) makes an element. Null, undefined and false are left out.
export function h(selector, ...children) {
  const [tag, ...classes] = selector.split('.');
  const el = svgTags.has(tag) ? document.createElementNS('http://www.w3.org/2000/svg', tag) : document.createElement(tag);
  const attributes = children[0]?.constructor === Object ? children.shift() : {};
  for (const [name, value] of Object.entries(attributes)) {
    if (properties.includes(name)) el[name] = value;
    else if (value != null && value !== false) el.setAttribute(name, value === true ? '' : plain(String(value)));
  }
  for (const name of classes) if (name) el.classList.add(name);
  for (const child of children.flat(Infinity)) {
    if (child instanceof Node) el.append(child);
    else if (child != null && child !== false) appendText(el, String(child));
  }
  return el;
}

// patch makes an element's children equal to those of another, and keeps the nodes that it can: a refresh must not
// lose the focus, the selection or the scroll position. A node with data-key follows its key when the order changes.
export function patch(parent, wanted) {
  const kind = (node) => `${node.nodeName} ${node.dataset?.key ?? ''}`;
  const reusable = Map.groupBy([...parent.childNodes], kind);
  const nodes = [...wanted.childNodes].map((node) => update(reusable.get(kind(node))?.shift(), node));
  for (const unused of [...reusable.values()].flat()) unused.remove();
  let next = parent.firstChild;
  for (const node of nodes) {
    if (node === next) next = next.nextSibling;
    else parent.insertBefore(node, next);
  }
}

function update(old, node) {
  if (!old) return node;
  if (node instanceof Text) {
    if (old.data !== node.data) old.data = node.data;
    return old;
  }
  for (const name of old.getAttributeNames()) {
    if (!node.hasAttribute(name) && name !== 'open') old.removeAttribute(name);
  }
  for (const { name, value } of node.attributes) {
    if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
  for (const name of properties) if (old[name] !== node[name]) old[name] = node[name];
  patch(old, node);
  return old;
}

// redraw asks app.js to draw the page again.
export const redraw = () => dispatchEvent(new Event('redraw'));
