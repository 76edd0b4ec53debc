// @ts-check
// The status page. It polls page.json, whose types are defined in page_data.go.

import { el, find, update } from './dom.js'
import { showLinks } from './links.js'
import { showLoad } from './load.js'
import { formatBytes, formatNumber } from './numbers.js'
import { recordWaits, showWaits } from './waits.js'

/**
 * @typedef {{id: number, address: string, redis: string, zone: string, state: string, answered: boolean, up: boolean,
 *   version: string, uptime: number, commands: number, failures: number, dataBytes: number, maxMemory: number,
 *   diskFree: number, diskSize: number, syncLatency: number, slowDisk: boolean, sentinel?: string, standalone?: string,
 *   waits?: import('./waits.js').Reading, clients?: import('./waits.js').Reading}} Member
 * @typedef {{node: number, state: string, lag?: number, bytes?: number, moving?: 'in' | 'out'}} Replica
 * @typedef {{id: number, slots: [number, number], available: boolean, leader: number, keys: number, commit: number,
 *   bytes: number, calls: number, move?: string, replicas: Replica[]}} Partition
 * @typedef {{name: string, self: number, at: number, lastBackup: number, level: number, warnings?: string[],
 *   notes?: string[], nodes: Member[], partitions: Partition[], directory?: Partition, master?: number,
 *   eviction?: string, archive?: {completeUntil: string, ageSeconds: number, tooOld?: boolean},
 *   links: import('./links.js').Link[], slow?: string[], reasons: import('./waits.js').Reason[]}} Cluster
 */

const POLL_MS = 1500
const TIMEOUT_MS = 5000
/** Rates are not computed over a longer gap, such as the time for which the page was hidden. */
const MAX_RATE_GAP_MS = 60_000
/** The matrix shows as many partitions at a time as fit, so its size does not depend on the number of partitions. */
const PAGE_SIZES = [64, 32, 16, 8]
/** Widths in the matrix, as in page.css. */
const LABEL_PX = 72
const CELL_PX = 28
const DENSE_CELL_PX = 16
/** The same thresholds as in the alert rules. */
const BACKUP_MAX_AGE = 26 * 3600
const MEMORY_NEARLY_FULL = 0.85
const DISK_NEARLY_FULL = 0.8
const DEFAULT_NAME = 'understudy'

/** @type {Record<string, string>} */
const SYMBOLS = { leader: 'L', follower: 'F', learner: '+', lagging: '~', candidate: '?', starting: 'S', damaged: '!', down: '×' }

const view = {
  /** @type {Cluster | undefined} */
  now: undefined,
  /** @type {Cluster | undefined} the previous observation, for rates */
  before: undefined,
  /** When the node last answered, by the browser's clock. */
  answeredAt: 0,
  page: 0,
  /** @type {number | undefined} the partition whose details are shown */
  selected: undefined,
}

const filter = /** @type {HTMLInputElement} */ (find('#filter'))

// ---- Numbers

/** @param {number} n @param {string} one @param {string} many */
const counted = (n, one, many) => `${formatNumber(n)} ${n === 1 ? one : many}`

/** @param {number} seconds */
function formatAge(seconds) {
  if (seconds < 60) return `${Math.floor(Math.max(seconds, 0))} s`
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min`
  return seconds < 2 * 86400 ? `${Math.floor(seconds / 3600)} h` : `${Math.floor(seconds / 86400)} days`
}

/**
 * Adds the values that are known. The sum is unknown if none is.
 * @param {(number | undefined)[]} values
 */
const sum = (values) => values.reduce((total, n) => (n === undefined ? total : (total ?? 0) + n), undefined)

/**
 * Returns the rate of a node's counter by the node's own clock. It is unknown right after a restart.
 * @param {Member} node
 * @param {'commands' | 'failures'} counter
 */
function rate(node, counter) {
  const old = view.before?.nodes.find((n) => n.id === node.id)
  if (!old?.uptime || node.uptime <= old.uptime || node[counter] < old[counter]) return undefined
  return (node[counter] - old[counter]) / (node.uptime - old.uptime)
}

/**
 * Returns the log entries per second of the partitions that had the same leader in both observations.
 * @param {Cluster} c
 */
function commitRate(c) {
  const { before } = view
  if (!before) return undefined
  return sum(c.partitions.map((p, i) => {
    const old = before.partitions[i]
    return p.leader && p.leader === old?.leader ? Math.max(p.commit - old.commit, 0) / ((c.at - before.at) / 1000) : undefined
  }))
}

/**
 * Counts what each node holds and leads, and finds its largest lag.
 * @param {Cluster} c
 */
function replicasByNode(c) {
  const byNode = new Map(c.nodes.map((n) => [n.id, { holds: 0, leads: 0, lag: 0 }]))
  for (const r of c.partitions.flatMap((p) => p.replicas)) {
    const n = byNode.get(r.node)
    if (!n) continue
    n.holds++
    n.leads += Number(r.state === 'leader')
    if (r.state !== 'learner') n.lag = Math.max(n.lag, r.lag ?? 0)
  }
  return byNode
}

// ---- Warnings and totals

/** @param {Cluster} c */
function showMessages(c) {
  /** @type {(kind: string, label: string, text: string) => HTMLElement} */
  const message = (kind, label, text) => el('p', { class: `message ${kind}` }, el('b', {}, label), ' ', el('span', {}, text))
  const unavailable = c.partitions.filter((p) => !p.available).length
  const absent = c.nodes.filter((n) => !n.up)
  const list = []
  if (unavailable > 0) {
    list.push(message('critical', 'Unavailable', `${formatNumber(unavailable)} of ${counted(c.partitions.length, 'partition', 'partitions')} cannot serve requests.`))
  }
  if (absent.length > 0) {
    list.push(message('warning absent', 'Not up', absent.map((n) => `node ${n.id} is ${n.state}`).join('; ')))
  }
  for (const text of c.warnings ?? []) list.push(message('warning reported', 'Warning', text))
  document.title = `${list.length > 0 ? '⚠ ' : ''}${c.name && c.name !== DEFAULT_NAME ? c.name : 'Cluster'} · Understudy`
  for (const text of c.slow ?? []) list.push(message('warning waits', 'Slow', text))
  if (list.length === 0) list.push(message('healthy', 'Healthy', 'All nodes are up, and there are no warnings.'))
  for (const text of c.notes ?? []) list.push(message('note', 'Note', text))
  update(find('#messages'), list)
}

/** @param {Cluster} c */
function showTotals(c) {
  /** @type {(label: string, value: string, remark: string, alarming?: boolean) => HTMLElement} */
  const tile = (label, value, remark, alarming = false) =>
    el('div', { class: 'card' }, el('dt', {}, label), el('dd', {}, el('b', { class: alarming ? 'warn' : '' }, value), el('small', {}, remark)))
  const up = c.nodes.filter((n) => n.up).length
  const failures = sum(c.nodes.map((n) => rate(n, 'failures')))
  const lag = Math.max(0, ...[...replicasByNode(c).values()].map((n) => n.lag))
  const lagging = c.partitions.some((p) => p.replicas.some((r) => r.state === 'lagging'))
  const age = c.at / 1000 - c.lastBackup
  const eviction = c.eviction ? `, evicted by ${c.eviction}` : ''
  /** @type {(time: number | string) => string} */
  const when = (time) => new Date(time).toLocaleString([], { dateStyle: 'short', timeStyle: 'short' })
  const archive = c.archive ? [tile('Archive age', formatAge(c.archive.ageSeconds), `up to ${when(c.archive.completeUntil)}`, c.archive.tooOld)] : []
  update(find('#totals'), [
    tile('Nodes up', `${up} of ${c.nodes.length}`, `feature level ${c.level}`, up < c.nodes.length),
    tile('Commands per second', formatNumber(sum(c.nodes.map((n) => rate(n, 'commands')))), `${formatNumber(failures)} failed`, Boolean(failures)),
    tile('Commits per second', formatNumber(commitRate(c)), 'log entries'),
    tile('Largest lag', formatNumber(lag), lag === 1 ? 'log entry' : 'log entries', lagging),
    tile('Keys', formatNumber(sum(c.partitions.map((p) => p.keys))), `in ${counted(c.partitions.length, 'partition', 'partitions')}${eviction}`),
    c.lastBackup
      ? tile('Last backup', `${formatAge(age)} ago`, when(c.lastBackup * 1000), age > BACKUP_MAX_AGE)
      : tile('Last backup', 'Never', 'see understudy backup', true),
    ...archive,
  ])
}

// ---- Nodes

/**
 * Shows how much of a limit is used, or only the use if there is no limit.
 * @param {number} used
 * @param {number} limit
 * @param {number} nearlyFull the share from which the bar warns
 */
function usage(used, limit, nearlyFull) {
  if (!limit) return el('td', {}, formatBytes(used), el('small', {}, ', no limit'))
  const fill = el('span', {})
  fill.style.width = `${Math.min(100, Math.round((100 * used) / limit))}%`
  const warn = used / limit > nearlyFull ? 'warn' : ''
  return el('td', { class: warn }, el('span', { class: `bar ${warn}` }, fill), formatBytes(used), el('small', {}, ` of ${formatBytes(limit)}`))
}

/** @param {Member} n */
function freeSpace(n) {
  const warn = 1 - n.diskFree / n.diskSize > DISK_NEARLY_FULL ? 'warn' : ''
  return el('td', { class: warn, title: 'of the whole volume, which other programs may share' },
    formatBytes(n.diskFree), el('small', {}, ` of ${formatBytes(n.diskSize)}`))
}

/** @param {Member} n */
function addresses(n) {
  const ports = { standalone: n.standalone, Sentinel: n.sentinel, Redis: n.redis, peer: n.address }
  const lines = Object.entries(ports).flatMap(([name, address]) => (address ? [el('div', {}, address, el('small', {}, ` ${name}`))] : []))
  return el('td', {}, ...lines)
}

/** @param {Cluster} c */
function showNodes(c) {
  const replicas = replicasByNode(c)
  /** @param {string} value */
  const text = (value) => el('td', { class: 'text', title: value }, value || '–')
  /** @param {number | undefined} value */
  const number = (value) => el('td', { class: 'number' }, formatNumber(value))
  /** @param {Member} n */
  const syncLatency = (n) => el('td', { class: n.slowDisk ? 'warn' : '' }, n.syncLatency ? `${formatNumber(n.syncLatency * 1000)} ms` : '–')
  /** @type {{title: string, numeric?: boolean, hidden?: boolean, cell: (n: Member) => HTMLElement}[]} */
  const all = [
    { title: 'Node', cell: (n) => el('th', { scope: 'row' }, String(n.id)) },
    { title: 'State', cell: (n) => el('td', { class: !n.answered ? 'bad' : !n.state.startsWith('up') ? 'warn' : '' }, n.state) },
    { title: 'Sentinel', hidden: !c.master, cell: (n) => text(n.id === c.master ? 'master' : '') },
    { title: 'Addresses', cell: addresses },
    { title: 'Zone', hidden: !c.nodes.some((n) => n.zone), cell: (n) => text(n.zone) },
    { title: 'Replicas', numeric: true, cell: (n) => number(replicas.get(n.id)?.holds) },
    { title: 'Leads', numeric: true, cell: (n) => number(replicas.get(n.id)?.leads) },
    { title: 'Commands/s', numeric: true, cell: (n) => number(rate(n, 'commands')) },
    { title: 'Lag', numeric: true, cell: (n) => number(n.answered ? replicas.get(n.id)?.lag : undefined) },
    { title: 'Data in memory', cell: (n) => (n.answered ? usage(n.dataBytes, n.maxMemory, c.eviction ? 1 : MEMORY_NEARLY_FULL) : text('')) },
    { title: 'Free on disk', cell: (n) => (n.diskSize ? freeSpace(n) : text('')) },
    { title: 'Sync', hidden: !c.nodes.some((n) => n.syncLatency), cell: syncLatency },
    { title: 'Uptime', cell: (n) => text(n.uptime ? formatAge(n.uptime) : '') },
    { title: 'Version', cell: (n) => text(n.version) },
  ]
  const columns = all.filter((column) => !column.hidden)
  update(find('#nodes'), [el('table', {},
    el('thead', {}, el('tr', {}, ...columns.map((column) => el('th', { scope: 'col', class: column.numeric ? 'number' : '' }, column.title)))),
    el('tbody', {}, ...c.nodes.map((n) => el('tr', { 'data-node': n.id }, ...columns.map((column) => {
      const cell = column.cell(n)
      cell.dataset.label = column.title // for narrow windows, which show no table head
      return cell
    })))),
  )])
}

// ---- The matrix

/** @param {Partition} p */
const isUnusual = (p) => !p.available || Boolean(p.move) || p.replicas.some((r) => r.state !== 'leader' && r.state !== 'follower')

/** @param {Cluster} c @param {Partition} p */
const nameOf = (c, p) => (p === c.directory ? 'Directory group' : `Partition ${p.id}`)

/** @param {Replica} r */
function describeReplica(r) {
  const lag = r.lag ? `, ${counted(r.lag, 'entry', 'entries')} behind` : ''
  return `node ${r.node}: ${r.state}${lag}${r.moving ? `, moving ${r.moving}` : ''}`
}

/** @param {Cluster} c @param {Partition} p */
function describePartition(c, p) {
  const load = `${formatBytes(p.bytes)}, ${formatNumber(p.calls)} calls/s`
  const contents = p === c.directory ? '' : `, slots ${p.slots[0]}–${p.slots[1]}, ${counted(p.keys, 'key', 'keys')}, ${load}`
  const parts = [nameOf(c, p) + contents, ...(p.available ? [] : ['unavailable']), ...p.replicas.map(describeReplica), p.move]
  return parts.filter(Boolean).join(' · ')
}

/**
 * Shows a button for each range of partitions, marked if it has a partition that needs attention.
 * @param {Partition[][]} pages
 */
function showPages(pages) {
  update(find('#pages'), pages.length < 2 ? [] : pages.map((page, i) => {
    const [kind, mark] = page.some((p) => !p.available) ? ['critical', ' ×'] : page.some(isUnusual) ? ['warning', ' !'] : ['', '']
    return el('button', { class: kind, 'data-page': i, 'aria-current': i === view.page }, `${page[0].id}–${page[page.length - 1].id}${mark}`)
  }))
}

/** @param {Cluster} c */
function showMatrix(c) {
  /** @param {Partition} p */
  const wanted = (p) => !filter.checked || isUnusual(p)
  const listed = c.partitions.filter(wanted)
  const width = find('#matrix').clientWidth - LABEL_PX
  const size = PAGE_SIZES.find((n) => (n + 1) * DENSE_CELL_PX <= width) ?? Math.min(...PAGE_SIZES)
  const pages = Array.from({ length: Math.ceil(listed.length / size) }, (_, i) => listed.slice(i * size, (i + 1) * size))
  view.page = Math.max(0, Math.min(view.page, pages.length - 1))
  showPages(pages)
  const page = pages[view.page] ?? []
  const columns = c.directory && wanted(c.directory) ? [...page, c.directory] : page
  const holders = new Set(columns.flatMap((p) => p.replicas.map((r) => r.node)))

  /** @param {Partition} p */
  const heading = (p) => el('th', { scope: 'col' }, el('button', {
    class: p.available ? '' : 'bad', title: describePartition(c, p), 'data-partition': p.id, 'aria-pressed': p.id === view.selected,
  }, p === c.directory ? 'dir' : String(p.id)))
  /** @param {Member} n @param {Partition} p */
  const cell = (n, p) => {
    const r = p.replicas.find((r) => r.node === n.id)
    if (!r) return el('td', { 'data-partition': p.id })
    return el('td', {
      class: `cell ${r.state}${r.moving ? ' moving' : ''}`, title: `${nameOf(c, p)}, ${describeReplica(r)}`, 'aria-label': describeReplica(r),
      'data-partition': p.id,
    }, SYMBOLS[r.state])
  }
  /** @param {Member} n */
  const row = (n) => el('tr', { 'data-node': n.id },
    el('th', { scope: 'row', class: n.answered ? '' : 'bad', title: n.address }, `Node ${n.id}`), ...columns.map((p) => cell(n, p)))

  const dense = columns.length * CELL_PX > width
  const upright = page.some((p) => p.id >= (dense ? 100 : 1000))
  update(find('#matrix'), [columns.length === 0 ? 'No partition needs attention or moves.' : el('table',
    { class: `${dense ? 'dense' : ''} ${upright ? 'upright' : ''}` },
    el('thead', {}, el('tr', {}, el('th', {}), ...columns.map(heading))),
    el('tbody', {}, ...c.nodes.filter((n) => holders.has(n.id)).map(row)),
  )])
  const selected = columns.find((p) => p.id === view.selected)
  update(find('#details'), selected ? [describePartition(c, selected)] : columns.length > 0 ? ['Select a partition to see its details.'] : [])
}

// ---- Polling

/** @param {Cluster} c */
function show(c) {
  update(find('#name'), [c.name === DEFAULT_NAME ? '' : c.name])
  update(find('#source'), [`Seen from node ${c.self} at ${new Date(view.answeredAt).toLocaleTimeString()}`])
  find('main').hidden = false // first, because the matrix measures its width
  showMessages(c)
  showLinks(c) // before the matrix, whose width it decides
  showMatrix(c)
  showTotals(c)
  showLoad(c)
  showWaits(c)
  showNodes(c)
}

/** @param {string} reason empty if the node answers */
function showConnection(reason) {
  find('#offline').hidden = !reason
  find('main').classList.toggle('stale', Boolean(reason))
  if (!reason) return
  const who = view.now ? `Node ${view.now.self}, which serves this page,` : 'The node that serves this page'
  const since = view.now ? ` The state below is from ${new Date(view.answeredAt).toLocaleString()} and may be wrong.` : ''
  update(find('#offline'), [el('b', {}, `${who} ${reason}.`), `${since} Retrying. Any other node serves this page too.`])
  document.title = '⚠ No connection · Understudy'
}

async function refresh() {
  /** @type {Cluster} */
  let next
  try {
    const response = await fetch('page.json', { signal: AbortSignal.timeout(TIMEOUT_MS) })
    if (!response.ok) return showConnection(`cannot report the cluster's state (HTTP ${response.status})`)
    next = await response.json()
  } catch {
    return showConnection('is not answering')
  }
  const last = view.now
  if (next.at !== last?.at) { // otherwise the node has repeated its observation
    view.before = last && last.at < next.at && next.at - last.at < MAX_RATE_GAP_MS ? last : undefined
    view.now = next
    recordWaits(next)
  }
  view.answeredAt = Date.now()
  showConnection('')
  show(next)
}

async function poll() {
  try {
    await refresh()
  } finally {
    setTimeout(poll, POLL_MS)
  }
}

update(find('#legend'), [
  ...Object.entries(SYMBOLS).map(([state, symbol]) => el('li', {}, el('span', { class: `cell ${state}` }, symbol), state)),
  el('li', {}, el('span', { class: 'cell moving' }, '\u00a0'), 'moving'),
])
filter.addEventListener('change', () => {
  view.page = 0
  if (view.now) showMatrix(view.now)
})
window.addEventListener('resize', () => view.now && show(view.now))
find('main').addEventListener('click', (event) => {
  const { page, partition } = event.target instanceof HTMLElement ? event.target.dataset : { page: undefined, partition: undefined }
  if (page) view.page = Number(page)
  if (partition) view.selected = Number(partition)
  if (view.now && (page || partition)) showMatrix(view.now)
})
poll()
