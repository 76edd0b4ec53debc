// @ts-check
// Creates and updates the elements of the status page.

/** @typedef {Node | string} Child */

/** @param {string} selector */
export const find = (selector) => /** @type {HTMLElement} */ (document.querySelector(selector))

/**
 * Creates an element. Strings become text nodes, never markup.
 * @param {string} tag
 * @param {Record<string, string | number | boolean>} attributes
 * @param {...Child} children
 */
export const el = (tag, attributes, ...children) => fill(document.createElement(tag), attributes, children)

/** @type {(tag: string, attributes: Record<string, string | number>, ...children: Child[]) => SVGElement} */
export const svg = (tag, attributes, ...children) => fill(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children)

/**
 * @template {Element} E
 * @param {E} e
 * @param {Record<string, string | number | boolean>} attributes
 * @param {Child[]} children
 */
function fill(e, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) e.setAttribute(name, String(value))
  e.append(...children)
  return e
}

/** @param {Node} n */
const isElement = (n) => n instanceof HTMLElement || n instanceof SVGElement

/**
 * Gives parent the wanted children. It changes only what differs, which preserves focus, selection and tooltips.
 * @param {Element} parent
 * @param {Child[]} wanted
 */
export function update(parent, wanted) {
  const present = [...parent.childNodes]
  wanted.forEach((child, i) => {
    const next = typeof child === 'string' ? document.createTextNode(child) : child
    const old = present[i]
    if (!old) {
      parent.append(next)
    } else if (isElement(old) && isElement(next) && old.tagName === next.tagName) {
      for (const name of new Set([...old.getAttributeNames(), ...next.getAttributeNames()])) {
        const value = next.getAttribute(name)
        if (value === old.getAttribute(name)) continue
        if (name === 'style') old.style.cssText = next.style.cssText // the security policy forbids setting the attribute
        else if (value === null) old.removeAttribute(name)
        else old.setAttribute(name, value)
      }
      update(old, [...next.childNodes])
    } else if (!old.isEqualNode(next)) {
      old.replaceWith(next)
    }
  })
  for (const old of present.slice(wanted.length)) old.remove()
}
