// strip: draws the content of timelines: the roles of replicas, faults and operations.

// A letter for each role, so that roles do not differ only by colour.
const roleLetters = ['', '', 'F', 'P', 'C', 'L', 'N', '!']

// RING is the radius, in px, of the ring around a selected event. Labels begin outside it.
const RING = 9

// drawTimeline paints the background of one timeline.
function drawTimeline(d, timeline, k) {
  const { c, p, view } = d
  c.fillStyle = k % 2 ? p['timeline-alt'] : p.timeline
  c.fillRect(view.left, timeline.top, view.width, timeline.height)
}

// drawBands paints the faults of a timeline. Each fault gets a labeled bar. While the node is not running,
// a pattern covers the whole timeline.
function drawBands(d, timeline) {
  const { c, p, view, run } = d
  for (const [band, row] of timeline.rails.row) {
    const x0 = Math.max(view.x(band.from), view.left)
    const x1 = Math.min(Math.max(view.x(band.to), view.x(band.from) + 3), view.left + view.width)
    if (x1 <= view.left || x0 >= view.left + view.width) continue
    d.drawn.bands++
    const colour = faultColour(p, band.kind)
    const y = timeline.top + 2 + Math.min(row, RAILS - 1) * RAIL
    c.fillStyle = colour
    const struck = band.timelines[0] === timeline.index // the other timelines are only affected indirectly
    c.globalAlpha = d.selection.band === band ? 1 : struck ? 0.85 : 0.4
    c.fillRect(x0, y, x1 - x0, RAIL - 1)
    c.globalAlpha = 0.07
    c.fillRect(x0, timeline.top, x1 - x0, timeline.height)
    c.globalAlpha = 1
    if (band.kind === 'crash' || band.kind === 'pause') {
      c.fillStyle = band.kind === 'crash' ? d.patterns.crash : d.patterns.pause
      c.fillRect(x0, d.layout.stripTop(timeline), x1 - x0, timeline.inner)
    }
    d.zones.push({ x0, x1, y0: y, y1: y + RAIL, band })
    if (row < RAILS) label(d, band.kind, x0, x1, y + RAIL - 2, struck ? p.paper : p.ink, '600 8.5px system-ui, sans-serif')
  }
}

// drawDown paints the intervals in which a client is not running. A client's timeline has no rows for
// faults.
function drawDown(d, timeline) {
  const { c, view, run } = d
  for (const band of run.head.bands) {
    if (band.kind !== 'crash' || !band.timelines.includes(timeline.index)) continue
    const x0 = Math.max(view.x(band.from), view.left)
    const x1 = Math.min(Math.max(view.x(band.to), view.x(band.from) + 3), view.left + view.width)
    if (x1 <= view.left || x0 >= view.left + view.width) continue
    d.drawn.bands++
    c.fillStyle = d.patterns.crash
    c.fillRect(x0, timeline.top, x1 - x0, timeline.height)
    d.zones.push({ x0, x1, y0: timeline.top, y1: timeline.top + timeline.height, band })
  }
}

// drawReplicas paints one strip for each replica of a node.
function drawReplicas(d, timeline) {
  let y = d.layout.stripTop(timeline)
  for (const group of timeline.groups) {
    const r = d.run.replicas.get(timeline.index + ' ' + group)
    if (r) drawReplica(d, timeline, r, y, timeline.strip - 1)
    y += timeline.strip
  }
}

function drawReplica(d, timeline, r, y, height) {
  const { c, p, view } = d
  d.drawn.strips++
  let i = Math.max(0, after(r.at, view.from) - 1)
  for (; i < r.at.length && r.at[i] < view.to; i++) {
    const colour = p.roles[r.role[i]]
    const until = i + 1 < r.at.length ? r.at[i + 1] : d.run.end
    const x0 = Math.max(view.x(r.at[i]), view.left)
    const x1 = Math.min(view.x(until), view.left + view.width)
    if (!colour || x1 <= x0) continue
    c.fillStyle = colour
    c.fillRect(x0, y, Math.max(x1 - x0, 1), height)
    if (r.role[i] === Role.damaged) {
      c.fillStyle = d.patterns.damage
      c.fillRect(x0, y, x1 - x0, height)
    }
    if (i > 0 && height > 8 && r.term[i] !== r.term[i - 1]) termEdge(d, x0, y, height)
    if (height >= 11) stateLabel(d, r, i, x0, x1, y, height)
  }
  drawProgress(d, r, y, height)
}

// termEdge marks where a term begins.
function termEdge(d, x, y, height) {
  d.c.fillStyle = d.p.ink
  d.c.fillRect(x, y, 1, height)
}

function stateLabel(d, r, i, x0, x1, y, height) {
  const width = x1 - x0
  if (width < 16) return
  const role = d.run.head.names.roles[r.role[i]]
  const strong = r.role[i] === Role.leader || r.role[i] === Role.damaged
  const font = `${strong ? 600 : 400} ${height > 18 ? 11 : 9.5}px system-ui, sans-serif`
  const colour = d.p.onRoles[r.role[i]]
  const ground = d.p.roles[r.role[i]]
  const choices = [[`${role} · term ${r.term[i]}`, x0 + RING], [`${roleLetters[r.role[i]]}${r.term[i]}`, x0]]
  const fits = choices.find(([text, from]) => (d.c.font = font, d.c.measureText(text).width <= x1 - from - 6))
  if (fits) d.labels.push({ text: fits[0], x: fits[1] + 3, y: y + height / 2 + 3.5, colour, font, ground })
}

// drawLabels draws the states of replicas on top of the events in their strips.
function drawLabels(d) {
  const { c } = d
  c.textAlign = 'left'
  c.lineJoin = 'round'
  c.lineWidth = 4
  for (const { text, x, y, colour, font, ground } of d.labels) {
    c.font = font
    c.strokeStyle = ground
    c.strokeText(text, x, y)
    c.fillStyle = colour
    c.fillText(text, x, y)
  }
}

// drawProgress draws how far a replica has applied the log of its group, as a line that
// rises from the bottom of its strip to the top over the run.
function drawProgress(d, r, y, height) {
  const { c, p, view, run } = d
  const list = run.applies.get(r.timeline + ' ' + r.group)
  if (!list || height < 8) return
  const top = run.highest[r.group]
  c.strokeStyle = p.ink
  c.globalAlpha = 0.35
  c.lineWidth = 1
  c.beginPath()
  let begun = false
  for (let x = view.left; x <= view.left + view.width; x += 3) {
    const time = view.time(x)
    const { role, applied } = run.stateAt(r.timeline, r.group, time)
    if (time > run.end || role <= Role.down || applied === null) {
      begun = false
      continue
    }
    const at = y + height - (applied / top) * (height - 1)
    begun ? c.lineTo(x, at) : c.moveTo(x, at)
    begun = true
  }
  c.stroke()
  c.globalAlpha = 1
}

// drawCalls paints the operations of a client as bars.
function drawCalls(d, timeline) {
  const { c, p, view, run, filter } = d
  const top = d.layout.stripTop(timeline)
  const first = after(run.callFrom, view.from - run.longestCall - 1)
  for (let i = first; i < run.calls && run.callFrom[i] < view.to; i++) {
    if (run.callTimeline[i] !== timeline.index || run.callTo[i] < view.from || !filter.call(i)) continue
    const x0 = Math.max(view.x(run.callFrom[i]), view.left)
    const x1 = Math.min(Math.max(view.x(run.callTo[i]), x0 + 1.5), view.left + view.width)
    d.drawn.calls++
    const y = top + run.callTrack[i] * CALL
    const picked = d.selection.call === i
    const matters = picked || d.past.set.has(run.callAsked[i]) || d.selection.violation?.callouts?.some((one) => one.call === i)
    c.globalAlpha = d.dimmed && !matters ? 0.3 : 1
    c.fillStyle = p.outcomes[run.callOutcome[i]]
    c.fillRect(x0, y + 1, Math.max(x1 - x0 - 0.5, 1), CALL - 3)
    if (run.callOutcome[i] !== 1) {
      c.fillStyle = d.patterns.open
      c.fillRect(x0, y + 1, x1 - x0, CALL - 3)
    }
    if (picked || (filter.query && d.matchedCalls.has(i))) outline(d, x0, y, x1 - x0, CALL - 1)
    label(d, shorten(run.callTexts.get(run.callText[i])), x0, x1, y + CALL - 5, p['on-call'], '10px system-ui, sans-serif', 34)
    c.globalAlpha = 1
    if (x1 - x0 > 1) d.zones.push({ x0, x1, y0: y, y1: y + CALL, call: i })
  }
}

function outline(d, x, y, width, height) {
  d.c.strokeStyle = d.p.accent
  d.c.lineWidth = 2
  d.c.strokeRect(x, y, Math.max(width, 3), height)
}

// label draws a text between x0 and x1 if it fits, and reports whether it did. If least is set, a long
// text is truncated instead, unless fewer than least px are available.
function label(d, text, x0, x1, y, colour, font, least = 0) {
  const { c } = d
  const available = x1 - x0 - 6
  if (available < 8 || (least && available < least)) return false
  c.font = font
  let width = c.measureText(text).width
  if (width > available) {
    if (!least) return false
    text = text.slice(0, Math.max(1, Math.floor((text.length * available) / width) - 1)) + '…'
    width = available
  }
  c.fillStyle = colour
  c.textAlign = 'left'
  c.fillText(text, x0 + 3, y)
  return true
}

