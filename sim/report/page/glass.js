// glass: draws what follows the pointer. It has its own layer above the diagram, so that the diagram
// need not be redrawn.

class Glass {
  constructor(canvas, drawing) {
    Object.assign(this, { canvas, drawing })
    this.c = canvas.getContext('2d')
  }

  // draw shows the time under the pointer, unless cursor is null. The timelines' names show the states of
  // their replicas at that time.
  draw(cursor) {
    const { c, drawing: d } = this
    fit(this.canvas, c, d.width, d.height)
    if (cursor !== null) vertical(c, d, cursor, d.p.muted, [2, 3], 1)
    c.beginPath()
    c.rect(0, AXIS, d.width, d.height - AXIS)
    c.clip()
    c.translate(0, -d.view.scroll)
    const time = cursor ?? timeToTell(d)
    for (const timeline of d.layout.timelines) drawName(c, d, timeline, time)
  }
}

// timeToTell returns the time for which the timelines' names show states if the pointer is elsewhere. That
// is the time of the selected event if it is in view, and otherwise the end of the view.
function timeToTell({ run, view, selection }) {
  const at = selection.row ? run.at[selection.row] : selection.violation?.at
  return at >= view.from && at <= view.to ? at : Math.min(view.to, run.end)
}

// drawName draws a timeline's name on its left, with the states of its replicas at a time.
function drawName(c, d, timeline, time) {
  const { p, run } = d
  const top = d.layout.stripTop(timeline)
  c.textAlign = 'left'
  c.font = '600 12px system-ui, sans-serif'
  c.fillStyle = p.ink
  c.fillText(timeline.name, 10, top + Math.min(timeline.inner / 2 + 4, 13))
  if (timeline.client || timeline.strip < 8) return
  const left = Math.max(64, c.measureText(timeline.name).width + 14)
  const size = Math.min(10.5, timeline.strip + 1)
  c.font = `${size}px system-ui, sans-serif`
  timeline.groups.forEach((group, k) => {
    const s = run.stateAt(timeline.index, group, time)
    c.fillStyle = s.role === Role.leader ? p.ink : p.muted
    writeState(c, d, group, s, left, top + (k + 0.5) * timeline.strip + size / 3)
  })
}

// writeState draws the state of a replica, from the x coordinate left on. If space is short, it
// abbreviates the role to a letter, and then omits the applied index.
function writeState(c, d, group, { role, term, applied }, left, y) {
  const name = group === DIRECTORY ? 'dir' : `p${group - 1}`
  const letter = role > Role.down ? roleLetters[role] + term : ''
  const index = role > Role.down ? `#${applied ?? '?'}` : ''
  const choices = [[`${name} ${d.run.head.names.roles[role]}`, index && `t${term} ${index}`], [`${name} ${letter}`, index], [name, letter]]
  const right = d.view.left - 8
  const [start, end] = choices.find((texts) => c.measureText(texts.join(' ')).width <= right - left) ?? ['', letter]
  c.textAlign = 'left'
  c.fillText(start, left, y)
  c.textAlign = 'right'
  c.fillText(end, right, y)
}
