// pick: dots for single events, and hit testing for the pointer.

// DOTS is the maximum number of events in view that are drawn as dots. More dots would be
// indistinguishable.
const DOTS = 1800

// drawDots marks single events, once few enough are in view.
function drawDots(d) {
  const { run, view, filter } = d
  const first = Math.max(1, after(run.at, view.from)) // row 0 stands for none
  const end = after(run.at, view.to)
  const few = (d.drawn.each = end - first <= DOTS * 2)
  for (let i = first; i < end; i++) {
    const shown = filter.row(i)
    if (shown) d.drawn.events++
    if (isLandmark(run, i) ? run.timeline[i] < 0 || filter.hiddenTimelines.has(run.timeline[i]) : !few || !shown) continue
    dot(d, i, d.dimmed && !d.past.set.has(i) ? 0.12 : 0.9)
  }
  drawMatches(d)
}

// RINGS is the maximum number of search matches that get a ring. If there are more, only their times
// are shown.
const RINGS = 300

function drawMatches(d) {
  const { c, run, view } = d
  const seen = d.matchedRows.filter((i) => run.at[i] >= view.from && run.at[i] <= view.to)
  if (seen.length <= RINGS) {
    for (const i of seen) ring(d, i)
    return
  }
  c.fillStyle = d.p.accent
  let last = 0
  for (const i of seen) {
    const x = Math.round(view.x(run.at[i]))
    if (x !== last) c.fillRect(x, AXIS + view.scroll, 1, 5)
    last = x
  }
}

// isLandmark reports whether a row is drawn even if too many events are in view.
function isLandmark(run, i) {
  const k = run.kind[i]
  return k === Kind.halt || k === Kind.panic || k === Kind.clock
}

// place returns where a row is on the canvas, or null.
function place(d, row) {
  const { run, layout, view } = d
  const timeline = run.timeline[row]
  const y = timeline < 0 ? AXIS + 4 + view.scroll : layout.anchor(timeline, run.group[row])
  return y === null || y === undefined ? null : [view.x(run.at[row]), y]
}

function dot(d, row, alpha) {
  const at = place(d, row)
  if (!at) return
  const { c, p, run } = d
  const [x, y] = at
  const kind = run.kind[row]
  c.globalAlpha = alpha
  c.fillStyle = kind === Kind.halt || kind === Kind.panic ? p.bad : p.ink
  c.beginPath()
  if (kind === Kind.ask || kind === Kind.answer) {
    c.rect(x - 2, y - 2, 4, 4)
  } else if (kind === Kind.apply) {
    c.moveTo(x - 3, y + 2.5)
    c.lineTo(x + 3, y + 2.5)
    c.lineTo(x, y - 3)
  } else {
    c.arc(x, y, kind === Kind.timer || kind === Kind.local ? 1.6 : 2.3, 0, 7)
  }
  c.fill()
  c.globalAlpha = 1
  d.dots.push([row, x, y])
}

// ring draws a ring around a search match.
function ring(d, row) {
  const at = place(d, row)
  if (!at || !d.filter.row(row)) return
  d.c.strokeStyle = d.p.accent
  d.c.lineWidth = 2
  d.c.beginPath()
  d.c.arc(at[0], at[1], 5, 0, 7)
  d.c.stroke()
}

// drawPicked draws the rows of a causal past, and a ring around the selected row.
function drawPicked(d) {
  for (const row of d.past.rows) {
    const x = d.view.x(d.run.at[row])
    if (d.filter.row(row) && x > d.view.left - 9 && x < d.width + 9) dot(d, row, 1)
  }
  const row = d.selection.row
  const at = row && place(d, row)
  if (!at) return
  const { c, p } = d
  c.lineWidth = 2.5
  c.strokeStyle = p.paper
  c.beginPath()
  c.arc(at[0], at[1], RING - 0.5, 0, 7)
  c.stroke()
  c.strokeStyle = p.accent
  c.beginPath()
  c.arc(at[0], at[1], RING - 2, 0, 7)
  c.stroke()
}

// hit returns what is at a point of the canvas: the nearest event, a line, an
// operation or a fault.
function hit(d, px, py) {
  const y = py + d.view.scroll
  if (px < d.view.left || py < AXIS) return hitMark(d, px, py)
  const near = nearest(d.dots, (e) => Math.hypot(e[1] - px, e[2] - y), 6)
  if (near) return { row: near[0] }
  const zone = d.zones.findLast((z) => px >= z.x0 - 1 && px <= z.x1 + 1 && y >= z.y0 && y < z.y1)
  if (zone?.call !== undefined) return { call: zone.call, row: d.run.callTold[zone.call] || d.run.callAsked[zone.call] }
  const line = nearest(d.lines, (e) => distance(e, px, y), 5)
  if (line) return { copy: line[0], row: d.run.copyRow[line[0]] || d.run.copySent[line[0]] }
  if (zone) return { band: zone.band }
  return null
}

// hitMark returns the violation whose flag or line is at a point above the timelines.
function hitMark(d, px, py) {
  if (py >= AXIS || px < d.view.left) return null
  if (d.flag && px >= d.flag.x0 && px <= d.flag.x1) return { violation: d.flag.violation }
  const v = nearest(d.run.head.violations, (v) => Math.abs(d.view.x(v.at) - px), 6)
  return v ? { violation: v } : null
}

function nearest(list, far, most) {
  let best = null
  let least = most
  for (const e of list) {
    const f = far(e)
    if (f < least) {
      least = f
      best = e
    }
  }
  return best
}

// distance returns how far a point is from a line.
function distance([, x0, y0, x1, y1], x, y) {
  const dx = x1 - x0
  const dy = y1 - y0
  const long = dx * dx + dy * dy
  const share = long ? Math.min(1, Math.max(0, ((x - x0) * dx + (y - y0) * dy) / long)) : 0
  return Math.hypot(x - x0 - share * dx, y - y0 - share * dy)
}

