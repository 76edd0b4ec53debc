// callouts: the labels on what a violation is about, such as a stale read and the write that it missed.

// CALLOUT is the space, in px, that a label needs beside its subject.
const CALLOUT = 120

// calloutsOf returns the callouts of a violation, with their times, timelines and groups.
function calloutsOf(run, violation) {
  return (violation?.callouts ?? []).map(({ label, call, row }) => call === undefined
    ? { label, row, from: run.at[row], to: run.at[row], timeline: run.timeline[row], group: run.group[row] }
    : { label, call, from: run.callFrom[call], to: run.callTo[call], timeline: run.callTimeline[call], group: run.callGroup[call] })
}

// calloutY returns the y coordinate of the middle of a callout's subject, or null if it is hidden.
function calloutY({ run, layout, filter }, { call, timeline, group }) {
  if (call === undefined) return layout.anchor(timeline, group)
  return filter.call(call) ? layout.stripTop(layout.byTimeline[timeline]) + (run.callTrack[call] + 0.5) * CALL : null
}

// drawCallouts frames the subjects of the selected violation. The earliest has its label on the left
// and any other on the right, so that the labels cover neither each other nor the time between them.
function drawCallouts(d) {
  const { c, p, view } = d
  const list = calloutsOf(d.run, d.selection.violation).sort((a, b) => a.from - b.from)
  list.forEach((one, i) => {
    const y = (calloutY(d, one) ?? 0) - view.scroll
    if (y < AXIS + CALL / 2 || one.to < view.from || one.from > view.to) return
    const margin = one.row ? RING : 2
    const [x0, x1] = [view.x(one.from) - margin, view.x(one.to) + margin]
    c.strokeStyle = p.bad
    c.lineWidth = 2
    c.strokeRect(x0, y - CALL / 2, x1 - x0, CALL)
    const [left, right] = flag(d, i ? x1 : x0, one.label, p.bad, i === 0, y - CALL / 2)
    d.drawn.callouts.push({ label: one.label, x0: Math.min(left, x0), x1: Math.max(right, x0), y })
  })
}
