// layout: the positions of the timelines and their content on the canvas.

const AXIS = 30 // px, for the time axis above the timelines
const RAIL = 9 // px, for one row of faults
const RAILS = 6 // the maximum rows of faults; further faults share the last row
const CALL = 15 // px, for one operation
const CLOSE = 5 // px between two clients, which exchange no messages
const GUTTER = 196 // px, for the names on the left

class Layout {
  // The timelines of clients are above the timelines of nodes. The remaining space goes between the timelines,
  // where the messages are drawn.
  constructor(run, filter, height) {
    this.timelines = []
    this.group = filter.group
    this.byTimeline = new Array(run.head.timelines.length).fill(null)
    for (const l of sortedTimelines(run)) if (!filter.hiddenTimelines.has(l.i)) this.add(run, filter, l)
    this.measure(run, height)
    this.spread(height)
  }

  add(run, filter, { i, client, name }) {
    const groups = client ? [] : groupsOf(run, filter, i)
    const rails = client ? { count: 0, row: new Map() } : railsOf(run, i)
    const timeline = { index: i, client, name, groups, rails, strip: 0, inner: 0, top: 0, height: 0 }
    this.timelines.push(timeline)
    this.byTimeline[i] = timeline
  }

  // measure makes the strips of replicas as high as the space allows. They stay high enough to be
  // readable unless there are very many.
  measure(run, height) {
    const nodes = this.timelines.filter((l) => !l.client)
    const strips = nodes.reduce((sum, l) => sum + Math.max(1, l.groups.length), 0)
    const least = strips > 60 ? 6 : 12
    const fixed = (l) => (l.client ? run.tracks[l.index] * CALL + 11 : l.rails.count * RAIL + 40)
    const taken = this.timelines.reduce((sum, l) => sum + fixed(l), 0)
    const strip = Math.max(least, Math.min(24, Math.floor((height - AXIS - taken) / Math.max(1, strips))))
    for (const l of this.timelines) {
      l.strip = strip
      l.inner = l.client ? run.tracks[l.index] * CALL : Math.max(1, l.groups.length) * strip
      l.height = l.inner + l.rails.count * RAIL + 6
    }
  }

  spread(height) {
    const used = this.timelines.reduce((sum, l) => sum + l.height, 0)
    const tight = this.timelines.filter((l, i) => this.timelines[i + 1]?.client).length
    const wide = Math.max(1, this.timelines.length - 1 - tight)
    const gap = Math.max(18, Math.min(240, (height - AXIS - used - 18 - tight * CLOSE) / wide))
    let y = AXIS + 8
    this.timelines.forEach((l, i) => {
      l.top = y
      y += l.height + (this.timelines[i + 1]?.client ? CLOSE : gap)
    })
    this.height = Math.floor(y - gap + 10) // rounded down, so that an exact fit does not exceed the space
  }

  // stripTop returns the y coordinate at which a timeline's strips or calls begin.
  stripTop(timeline) {
    return timeline.top + 3 + timeline.rails.count * RAIL
  }

  // anchor returns the y coordinate at which a group's message touches a timeline, or null if the group or
  // the timeline is hidden.
  anchor(index, group) {
    const timeline = this.byTimeline[index]
    if (!timeline || (this.group && group && group !== this.group)) return null
    const top = this.stripTop(timeline)
    if (timeline.client) return top + timeline.inner
    const k = timeline.groups.indexOf(group)
    if (k < 0) return top + timeline.inner / 2
    return top + (k + 0.5) * timeline.strip
  }

  timelineAt(y) {
    return this.timelines.find((l) => y >= l.top && y <= l.top + l.height) ?? null
  }
}

// sortedTimelines lists the timelines as {i, client, name}, clients first.
function sortedTimelines(run) {
  const number = (l) => Number(l.name.split(' ')[1])
  return run.head.timelines
    .map((l, i) => ({ i, client: l.client, name: l.name }))
    .sort((a, b) => b.client - a.client || number(a) - number(b))
}

// groupsOf lists the groups that a node ever hosts a replica of.
function groupsOf(run, filter, timeline) {
  const list = []
  for (const r of run.replicas.values()) {
    if (r.timeline === timeline && (!filter.group || r.group === filter.group)) list.push(r.group)
  }
  return list.sort((a, b) => a - b)
}

// railsOf packs the faults of a timeline into as few rows as possible without overlaps.
function railsOf(run, timeline) {
  const ends = []
  const row = new Map()
  const mine = run.head.bands.filter((b) => b.timelines.includes(timeline)).sort((a, b) => a.from - b.from)
  for (const b of mine) {
    let k = ends.findIndex((e) => e <= b.from)
    if (k < 0) k = ends.length
    ends[k] = Math.max(b.to, b.from + run.end / 400)
    row.set(b, k)
  }
  return { count: Math.min(ends.length, RAILS), row }
}

