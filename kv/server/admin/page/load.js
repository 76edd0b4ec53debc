// @ts-check
// Where the bytes and calls are: two charts with a bar for each node, which is divided into its partitions.

import { el, find, update } from './dom.js'
import { formatBytes, formatNumber } from './numbers.js'

/**
 * @typedef {import('./page.js').Cluster} Cluster
 * @typedef {import('./page.js').Member} Member
 * @typedef {{id: number, value: number}} Part the bytes or calls of one partition
 * @typedef {{node: Member, parts: Part[], total: number, limit: number}} Bar the limit is zero if there is none
 * @typedef {(value: number) => string} Format
 */

/** In each chart, so many partitions are named, and may get one of the colours of page.css. */
const NAMED = 3
/** A partition gets a colour if it has this multiple of the average partition's value. */
const STANDS_OUT = 1.5
/** A larger cluster shows only its fullest and busiest nodes. */
const MAX_BARS = 16
/** A limit is not drawn if it exceeds this multiple of the longest bar, because the bars would be too short to read. */
const MAX_LIMIT_RATIO = 3
/** The width of the text beside a bar, as in page.css, and the least widths of a segment and of a digit in it. */
const TEXT_PX = 170
const SEGMENT_PX = 4
const DIGIT_PX = 7

/** @param {Part[]} parts */
const totalOf = (parts) => parts.reduce((total, part) => total + part.value, 0)

/** @param {Part[]} parts */
const ranked = (parts) => parts.filter((part) => part.value > 0).sort((a, b) => b.value - a.value)

/** @param {Part[]} parts */
const outliersOf = (parts) => ranked(parts).slice(0, NAMED).filter((part) => part.value * parts.length > STANDS_OUT * totalOf(parts))

/**
 * Draws the partitions of one node. Partitions that are too small to see share the last segment.
 * @param {Bar} bar
 * @param {{top: number, width: number, format: Format, colourOf: (id: number) => string}} chart
 */
function drawBar(bar, { top, width, format, colourOf }) {
  /** @type {(kind: string, value: number, name: string, label: string) => HTMLElement} */
  const segment = (kind, value, name, label) => {
    const fits = (value / top) * width >= SEGMENT_PX + label.length * DIGIT_PX
    const e = el('span', { class: kind, title: `${name}: ${format(value)}` }, el('b', {}, fits ? label : ''))
    e.style.width = `${((100 * value) / top).toFixed(2)}%`
    return e
  }
  const visible = bar.parts.filter((part) => (part.value / top) * width >= SEGMENT_PX)
  const rest = bar.parts.slice(visible.length)
  const segments = visible.map((part) => segment(colourOf(part.id), part.value, `Partition ${part.id}`, String(part.id)))
  if (rest.length > 0) segments.push(segment('plain', totalOf(rest), 'Small partitions', `${formatNumber(rest.length)} small`))
  if (bar.limit > bar.total && bar.limit <= top) segments.push(segment('free', bar.limit - bar.total, 'Free', ''))
  return el('div', { class: 'stack' }, ...segments)
}

/**
 * @param {HTMLElement} figure
 * @param {Bar[]} bars
 * @param {Part[]} partitions
 * @param {{format: Format, colourOf: (id: number) => string, superlative: string}} options
 */
function showChart(figure, bars, partitions, { format, colourOf, superlative }) {
  const allHaveLimits = bars.every((bar) => bar.limit || !bar.node.answered)
  /** @param {Bar} bar */
  const weight = (bar) => (allHaveLimits && bar.limit ? bar.total / bar.limit : bar.total)
  const shown = bars.length > MAX_BARS ? bars.sort((a, b) => weight(b) - weight(a)).slice(0, MAX_BARS) : bars
  const longest = Math.max(1, ...shown.map((bar) => bar.total))
  const top = Math.max(longest, ...shown.map((bar) => bar.limit).filter((limit) => limit <= MAX_LIMIT_RATIO * longest))
  const chart = { top, width: figure.clientWidth - TEXT_PX, format, colourOf }
  const rows = shown.map((bar) => el('div', { class: 'node' },
    el('span', { class: bar.node.answered ? '' : 'bad' }, `Node ${bar.node.id}`),
    drawBar(bar, chart),
    el('span', {}, bar.node.answered ? format(bar.total) : '–', el('small', {}, bar.limit ? ` ${Math.round((100 * bar.total) / bar.limit)}%` : ''))))
  const named = ranked(partitions).slice(0, NAMED).map((part) =>
    el('li', {}, el('span', { class: `swatch ${colourOf(part.id)}` }), `partition ${part.id} `, el('b', {}, format(part.value))))
  update(/** @type {Element} */ (figure.lastElementChild), [
    ...rows,
    el('small', {}, shown.length < bars.length ? `The top ${shown.length} of ${formatNumber(bars.length)} nodes` : ''),
    el('ul', {}, ...(named.length > 0 ? [el('li', {}, `${superlative}:`), ...named] : [])),
  ])
}

/** @param {Cluster} c */
export function showLoad(c) {
  const bytes = c.partitions.map((p) => ({ id: p.id, value: p.bytes }))
  const calls = c.partitions.map((p) => ({ id: p.id, value: p.calls }))
  const coloured = [...new Set([...outliersOf(bytes), ...outliersOf(calls)].map((part) => part.id))].sort((a, b) => a - b)
  /** @param {number} id */
  const colourOf = (id) => (coloured.includes(id) ? `colour${coloured.indexOf(id)}` : 'plain')

  /** @type {{node: Member, held: Part[], led: Part[]}[]} */
  const nodes = c.nodes.map((node) => ({ node, held: [], led: [] }))
  const byID = new Map(nodes.map((n) => [n.node.id, n]))
  for (const p of c.partitions) {
    byID.get(p.leader)?.led.push({ id: p.id, value: p.calls })
    for (const r of p.replicas) byID.get(r.node)?.held.push({ id: p.id, value: r.bytes ?? 0 })
  }
  /** @type {(node: Member, parts: Part[], limit: number) => Bar} */
  const bar = (node, parts, limit) => ({ node, parts: ranked(parts), total: totalOf(parts), limit })
  showChart(find('#bytes'), nodes.map((n) => bar(n.node, n.held, n.node.maxMemory)), bytes,
    { format: formatBytes, colourOf, superlative: 'Largest' })
  showChart(find('#calls'), nodes.map((n) => bar(n.node, n.led, 0)), calls,
    { format: (n) => `${formatNumber(n)}/s`, colourOf, superlative: 'Busiest' })
}
