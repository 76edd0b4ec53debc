// draw: draws one frame of the diagram, from the background to the foreground.

class Drawing {
  constructor(canvas, run, filter, view) {
    this.canvas = canvas
    this.c = canvas.getContext('2d')
    Object.assign(this, { run, filter, view })
    this.selection = {}
    this.past = { rows: [], set: new Set() }
    this.trigger = new Set()
    this.matchedRows = []
    this.matchedCalls = new Set()
    this.recolour()
  }

  recolour() {
    this.p = readPalette()
    this.patterns = {
      crash: hatching(this.c, this.p.hatch),
      pause: dotting(this.c, this.p.hatch),
      damage: hatching(this.c, this.p.paper, 5),
      open: hatching(this.c, this.p.paper, 5),
    }
  }

  // resize fits the canvas into its box.
  resize() {
    const box = this.canvas.parentElement.getBoundingClientRect()
    this.width = Math.max(box.width, 200)
    this.height = Math.max(box.height, 120)
    fit(this.canvas, this.c, this.width, this.height)
    this.view.left = Math.min(GUTTER, this.width / 3)
    this.view.width = this.width - this.view.left
    this.relayout()
  }

  relayout() {
    this.layout = new Layout(this.run, this.filter, this.height)
    this.scrollBy(0)
  }

  // scrollBy scrolls the timelines, if they do not all fit.
  scrollBy(px) {
    const most = Math.max(0, this.layout.height - this.height)
    this.view.scroll = Math.min(Math.max(this.view.scroll + px, 0), most)
  }

  // show scrolls as little as necessary to bring a y coordinate well into view.
  show(y) {
    const margin = Math.min(60, (this.height - AXIS) / 4)
    const { scroll } = this.view
    this.scrollBy(Math.min(Math.max(scroll, y + margin - this.height), y - margin - AXIS) - scroll)
  }

  frame() {
    const { c } = this
    this.zones = [] // clickable areas: {x0, x1, y0, y1, band | call}
    this.lines = [] // the drawn copies of packets, with their positions
    this.dots = [] // the drawn rows, with their positions
    this.labels = [] // the labels that are drawn on top
    this.flag = null // the flag of a violation: {x0, x1, violation}
    this.drawn = {
      lines: 0, lost: 0, repeated: 0, late: 0, hidden: 0, bands: 0, strips: 0, calls: 0, past: 0,
      violations: 0, healed: 0, timelines: this.layout.timelines.length, events: 0, each: false, callouts: [],
    }
    this.dimmed = this.past.rows.length > 0
    c.fillStyle = this.p.paper
    c.fillRect(0, 0, this.width, this.height)
    c.save()
    c.beginPath()
    c.rect(0, AXIS, this.width, this.height - AXIS)
    c.clip()
    c.translate(0, -this.view.scroll)
    this.body()
    c.restore()
    drawAxis(this)
    drawMarks(this)
    drawScroll(this)
  }

  body() {
    const { c, view, layout } = this
    drawGrid(this)
    layout.timelines.forEach((timeline, k) => drawTimeline(this, timeline, k))
    c.save()
    c.beginPath()
    c.rect(view.left, 0, view.width, Math.max(layout.height, this.height) + AXIS)
    c.clip()
    const lines = collectLines(this)
    if (isCrowd(lines)) drawLines(this, lines)
    for (const timeline of layout.timelines) {
      if (timeline.client) {
        drawDown(this, timeline)
        drawCalls(this, timeline)
      } else {
        drawReplicas(this, timeline)
        drawBands(this, timeline)
      }
    }
    if (!isCrowd(lines)) drawLines(this, lines)
    drawDots(this)
    drawPastLines(this)
    drawPicked(this)
    drawLabels(this)
    c.restore()
  }
}

// fit clears a canvas and sets its size in device pixels.
function fit(canvas, context, width, height) {
  const scale = window.devicePixelRatio || 1
  canvas.width = Math.round(width * scale)
  canvas.height = Math.round(height * scale)
  canvas.style.width = width + 'px'
  canvas.style.height = height + 'px'
  context.setTransform(scale, 0, 0, scale, 0, 0)
}

function drawGrid(d) {
  const { c, p, view } = d
  const step = tickStep(view.span, view.width / 110)
  c.fillStyle = p.grid
  for (let t = Math.ceil(view.from / step) * step; t < view.to; t += step) {
    c.fillRect(Math.round(view.x(t)), 0, 1, Math.max(d.layout.height, d.height) + AXIS)
  }
}

// drawAxis writes the time above the timelines.
function drawAxis(d) {
  const { c, p, view } = d
  c.fillStyle = p.paper
  c.fillRect(0, 0, d.width, AXIS)
  c.fillStyle = p.grid
  c.fillRect(0, AXIS - 1, d.width, 1)
  c.font = '11px system-ui, sans-serif'
  c.textAlign = 'center'
  const step = tickStep(view.span, view.width / 110)
  for (let t = Math.ceil(view.from / step) * step; t < view.to; t += step) {
    const x = view.x(t)
    const text = clockText(Math.round(t), step)
    if (x < view.left + 14 || x + c.measureText(text).width / 2 > d.width) continue
    c.fillStyle = p.muted
    c.fillText(text, x, 11)
    c.fillStyle = p.faint
    c.fillRect(Math.round(x), AXIS - 6, 1, 5)
  }
  c.textAlign = 'left'
  c.fillStyle = p.muted
  c.fillText('simulated time', 10, 11)
}

// drawMarks draws the marks that span all timelines: violations, their callouts and the time of healing.
function drawMarks(d) {
  const { c, p, run, view } = d
  c.save()
  c.beginPath()
  c.rect(view.left, 0, view.width, d.height)
  c.clip()
  if (run.head.healed && run.head.healed >= view.from && run.head.healed <= view.to) {
    vertical(c, d, run.head.healed, p.good, [6, 4], 1.5)
    flag(d, view.x(run.head.healed), 'healed', p.good, true)
    d.drawn.healed++
  }
  drawViolations(d)
  drawCallouts(d)
  c.restore()
}

// drawViolations draws a line for each violation. The selected violation, or else the first, also gets
// a flag.
function drawViolations(d) {
  const { c, p, run, view } = d
  const list = run.head.violations
  const chosen = d.selection.violation ?? list[0]
  for (const v of list) {
    if (v.at < view.from || v.at > view.to) continue
    c.globalAlpha = v === chosen ? 1 : 0.35
    vertical(c, d, v.at, p.bad, [], v === chosen ? 2.5 : 1)
    d.drawn.violations++
  }
  c.globalAlpha = 1
  if (!chosen || chosen.at < view.from || chosen.at > view.to) return
  const which = list.length > 1 ? ` (${list.indexOf(chosen) + 1} of ${list.length})` : ''
  const [x0, x1] = flag(d, view.x(chosen.at), '⚑ ' + chosen.check + which, p.bad)
  d.flag = { x0, x1, violation: chosen }
}

// drawScroll draws a scroll bar on the right if some timelines are out of view.
function drawScroll(d) {
  const { c, p, view, layout } = d
  if (layout.height <= d.height) return
  const available = d.height - AXIS
  c.fillStyle = p.muted
  c.globalAlpha = 0.6
  c.fillRect(d.width - 5, AXIS + (view.scroll / layout.height) * available, 4, (d.height / layout.height) * available)
  c.globalAlpha = 1
}

function vertical(c, d, time, colour, dash, width) {
  const { view } = d
  c.strokeStyle = colour
  c.lineWidth = width
  c.setLineDash(dash)
  c.beginPath()
  c.moveTo(view.x(time), AXIS - 12)
  c.lineTo(view.x(time), d.height)
  c.stroke()
  c.setLineDash([])
}

// flag draws a name beside x: on the right, or on the left if before is set. It changes sides if there
// is no space, and returns the horizontal extent of the name.
function flag(d, x, text, colour, before = false, top = AXIS - 15) {
  const { c, p, view } = d
  c.font = '600 11px system-ui, sans-serif'
  c.textAlign = 'left'
  const width = c.measureText(text).width + 10
  const right = before ? x - width < view.left : x + width <= view.left + view.width
  const left = Math.max(view.left, Math.min(right ? x : x - width, d.width - width))
  c.fillStyle = colour
  c.fillRect(left, top, width, 15)
  c.fillStyle = p.paper
  c.fillText(text, left + 5, top + 11)
  return [left, left + width]
}

