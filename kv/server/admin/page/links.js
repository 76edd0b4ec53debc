// @ts-check
// The links between nodes: a drawing for a few nodes, and a matrix for more.

import { el, find, svg, update } from './dom.js'

/**
 * @typedef {import('./page.js').Cluster} Cluster
 * @typedef {import('./page.js').Member} Member
 * @typedef {{from: number, to: number, state: string, roundTrip?: number, faulty?: boolean, directed?: boolean,
 *   text: string}} Link
 */

/** The drawing of more nodes would have too many crossing lines. */
const MAX_DRAWN = 5
/** For a larger cluster, the server sends only the links that need attention. */
const MAX_COMPLETE = 64
const MAX_LISTED = 6
/** The geometry of the drawing. */
const WIDTH = 460
const HEIGHT = 300
const NODE_RADIUS = 19

/** @type {Record<string, {symbol: string, label: string}>} */
const FAULTS = {
  cut: { symbol: '×', label: 'cut' },
  'one-way': { symbol: '→', label: 'one-way' },
  blocked: { symbol: 'B', label: 'blocked' },
  mtu: { symbol: 'M', label: 'loses large packets' },
  unstable: { symbol: '~', label: 'unstable' },
  'too-slow': { symbol: '!', label: 'too slow' },
}

/** @param {Link} l */
const kindOf = (l) => (l.faulty ? 'faulty' : l.state)

/** @param {number} seconds */
const milliseconds = (seconds) => (seconds < 0.00995 ? Math.max(seconds * 1000, 0.1).toFixed(1) : (seconds * 1000).toFixed(0))

/** @param {Link} l */
function labelOf(l) {
  const time = l.roundTrip ? `${milliseconds(l.roundTrip)} ms` : '?'
  if (l.state === 'down') return ''
  if (l.state === 'too-slow') return time
  return l.state === 'mtu' ? 'MTU' : l.faulty ? l.state : time
}

/** @param {Cluster} c @param {Member} n */
function rolesOf(c, n) {
  const leads = c.partitions.length === 1 && c.partitions[0].leader === n.id
  return [leads && 'leader', n.id === c.master && 'master'].filter(Boolean).join(', ')
}

/**
 * Draws the nodes on an ellipse, and each link as a line with its round trip or its fault.
 * @param {Cluster} c
 */
function drawing(c) {
  const count = c.nodes.length
  const places = new Map(c.nodes.map((n, i) => {
    const angle = (2 * Math.PI * i) / count + (count % 2 ? 0 : -Math.PI / count)
    const middle = HEIGHT / 2 + ({ 3: 28, 5: 10 }[count] ?? 0) // an odd number of nodes reaches further up than down
    return [n.id, { x: WIDTH / 2 + 190 * Math.sin(angle), y: middle - (count === 3 ? 130 : 112) * Math.cos(angle), i }]
  }))
  const lines = []
  const labels = []
  for (const l of c.links) {
    const [a, b] = [places.get(l.from), places.get(l.to)]
    if (!a || !b) continue
    /** @param {number} share */
    const at = (share) => ({ x: a.x + (b.x - a.x) * share, y: a.y + (b.y - a.y) * share })
    const end = at(1 - (NODE_RADIUS + 2) / Math.hypot(b.x - a.x, b.y - a.y))
    const turn = (Math.atan2(b.y - a.y, b.x - a.x) * 180) / Math.PI
    const attributes = { class: `link ${kindOf(l)}`, 'data-link': `${l.from}-${l.to}` }
    lines.push(svg('g', attributes, svg('title', {}, l.text), svg('line', { x1: a.x, y1: a.y, x2: b.x, y2: b.y }),
      ...(l.directed ? [svg('path', { d: 'M0 0L-15 -7L-15 7Z', transform: `translate(${end.x} ${end.y}) rotate(${turn})` })] : [])))
    const text = labelOf(l)
    const throughCenter = count > 2 && 2 * Math.abs(a.i - b.i) === count // such lines would share one place for their labels
    const { x, y } = at(throughCenter ? 0.33 : 0.5)
    const width = text.length * 7 + 14
    if (text) {
      labels.push(svg('g', attributes, svg('title', {}, l.text), svg('rect', { x: x - width / 2, y: y - 9, width, height: 18, rx: 9 }),
        svg('text', { x, y }, text)))
    }
  }
  const nodes = c.nodes.map((n) => {
    const { x, y } = places.get(n.id) ?? { x: 0, y: 0 }
    const outward = y < HEIGHT / 2 - 1 ? -1 : 1
    return svg('g', { class: `host ${n.answered ? '' : 'silent'}` }, svg('title', {}, `Node ${n.id} at ${n.address}: ${n.state}`),
      svg('circle', { cx: x, cy: y, r: NODE_RADIUS }), svg('text', { x, y }, String(n.id)),
      svg('text', { class: 'roles', x, y: y + outward * (NODE_RADIUS + 10) }, rolesOf(c, n)))
  })
  return svg('svg', { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, role: 'img', 'aria-label': 'The links between the nodes' }, ...lines, ...labels, ...nodes)
}

/**
 * Shows a row and a column for each node. A fault that has a direction is in the row of its sender.
 * @param {Cluster} c
 */
function matrix(c) {
  const links = new Map(c.links.flatMap((l) => [[`${l.from}-${l.to}`, l], [`${l.to}-${l.from}`, l]]))
  const linked = new Set(c.links.flatMap((l) => [l.from, l.to]))
  const nodes = c.nodes.filter((n) => linked.has(n.id)).slice(0, MAX_COMPLETE)
  /** @param {Member} a @param {Member} b */
  const cell = (a, b) => {
    const l = links.get(`${a.id}-${b.id}`)
    if (!l) return el('td', {})
    const time = l.roundTrip ? milliseconds(l.roundTrip) : l.state === 'down' ? '–' : '?'
    const reversed = l.directed && l.from !== a.id
    return el('td', { class: `link ${kindOf(l)}${reversed ? ' reversed' : ''}`, title: l.text, 'data-link': `${a.id}-${b.id}` },
      reversed ? '·' : l.faulty ? FAULTS[l.state].symbol : time)
  }
  /** @type {(n: Member, scope: string) => HTMLElement} */
  const heading = (n, scope) => el('th', { scope, class: n.answered ? '' : 'bad', title: `${n.address}: ${n.state}` }, String(n.id))
  return el('table', {},
    el('thead', {}, el('tr', {}, el('th', {}), ...nodes.map((n) => heading(n, 'col')))),
    el('tbody', {}, ...nodes.map((a) => el('tr', {}, heading(a, 'row'), ...nodes.map((b) => cell(a, b))))))
}

/** @param {Cluster} c */
export function showLinks(c) {
  find('#links').hidden = c.nodes.length < 2
  const drawn = c.nodes.length <= MAX_DRAWN
  find('#top').classList.toggle('beside', drawn && c.nodes.length > 1)
  update(find('#network'), c.links.length === 0 ? [] : [drawn ? drawing(c) : matrix(c)])

  const faulty = c.links.filter((l) => l.faulty)
  const items = faulty.slice(0, MAX_LISTED).map((l) => el('li', { class: 'bad' }, l.text))
  if (faulty.length > MAX_LISTED) items.push(el('li', {}, `and ${faulty.length - MAX_LISTED} more`))
  update(find('#faults'), items)

  const shown = Object.entries(FAULTS).filter(([state]) => c.links.some((l) => l.state === state))
  update(find('#key'), [
    c.nodes.length > MAX_COMPLETE ? 'Only faulty and slow links are shown. ' : '',
    drawn ? 'Round trips' : 'Round trips in ms, from the row to the column',
    c.links.some((l) => l.state === 'slow') ? ' · amber is slow' : '',
    ...(drawn ? [] : shown.map(([, { symbol, label }]) => ` · ${symbol} ${label}`)),
  ])
}
