// glass: what follows the pointer, on a layer of its own above the diagram, which need not
// be drawn again for it.

class Glass {
  constructor(canvas, drawing) {
    Object.assign(this, { canvas, drawing })
    this.c = canvas.getContext('2d')
  }

  // draw shows the time under the pointer, or none if that is null, and in the names what
  // replicas were then.
  draw(cursor) {
    const { c, drawing: d } = this
    fit(this.canvas, c, d.width, d.height)
    if (cursor !== null) vertical(c, d, cursor, d.p.muted, [2, 3], 1)
    c.beginPath()
    c.rect(0, AXIS, d.width, d.height - AXIS)
    c.clip()
    c.translate(0, -d.view.scroll)
    const time = cursor ?? timeToTell(d)
    for (const lane of d.layout.lanes) drawName(c, d, lane, time)
  }
}

// timeToTell is of when the names tell if nothing is pointed at: of the selected event, if
// it is in view, or else of the end of the view.
function timeToTell({ run, view, selection }) {
  const at = selection.row ? run.at[selection.row] : selection.violation?.at
  return at >= view.from && at <= view.to ? at : Math.min(view.to, run.end)
}

// drawName writes to the left of a lane what it is, and what its replicas were at a time.
function drawName(c, d, lane, time) {
  const { p, run } = d
  const top = d.layout.stripTop(lane)
  c.textAlign = 'left'
  c.font = '600 12px system-ui, sans-serif'
  c.fillStyle = p.ink
  c.fillText(lane.name, 10, top + Math.min(lane.inner / 2 + 4, 13))
  if (lane.client || lane.strip < 8) return
  const size = Math.min(10.5, lane.strip + 1)
  c.font = `${size}px system-ui, sans-serif`
  lane.groups.forEach((group, k) => {
    const s = run.stateAt(lane.index, group, time)
    c.fillStyle = s.role === Role.leader ? p.ink : p.muted
    writeState(c, d, group, s, top + (k + 0.5) * lane.strip + size / 3)
  })
}

// writeState writes what a replica was. Where there is little room, a letter stands for the
// role, and how far it had applied its log is left out.
function writeState(c, d, group, { role, term, applied }, y) {
  const { view, run } = d
  const wide = view.left === GUTTER
  c.textAlign = 'left'
  c.fillText(group === DIRECTORY ? 'dir' : `p${group - 1}`, 64, y)
  if (wide) c.fillText(run.head.names.roles[role].slice(0, 9), 82, y)
  c.textAlign = 'right'
  if (role > Role.down) c.fillText(wide ? `t${term} #${applied ?? '?'}` : roleLetters[role] + term, view.left - 8, y)
}

