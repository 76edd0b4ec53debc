// layout: the positions of the lanes and their content on the canvas.

const AXIS = 30 // px, for the time axis above the lanes
const RAIL = 9 // px, for one row of faults
const RAILS = 6 // the maximum rows of faults; further faults share the last row
const CALL = 15 // px, for one operation
const CLOSE = 5 // px between two clients, which exchange no messages
const GUTTER = 196 // px, for the names on the left

class Layout {
  // The lanes of clients are above the lanes of nodes. The remaining space goes between the lanes,
  // where the messages are drawn.
  constructor(run, filter, height) {
    this.lanes = []
    this.group = filter.group
    this.byLane = new Array(run.head.lanes.length).fill(null)
    for (const l of sortedLanes(run)) if (!filter.hiddenLanes.has(l.i)) this.add(run, filter, l)
    this.measure(run, height)
    this.spread(height)
  }

  add(run, filter, { i, client, name }) {
    const groups = client ? [] : groupsOf(run, filter, i)
    const rails = client ? { count: 0, row: new Map() } : railsOf(run, i)
    const lane = { index: i, client, name, groups, rails, strip: 0, inner: 0, top: 0, height: 0 }
    this.lanes.push(lane)
    this.byLane[i] = lane
  }

  // measure makes the strips of replicas as high as the space allows. They stay high enough to be
  // readable unless there are very many.
  measure(run, height) {
    const nodes = this.lanes.filter((l) => !l.client)
    const strips = nodes.reduce((sum, l) => sum + Math.max(1, l.groups.length), 0)
    const least = strips > 60 ? 6 : 12
    const fixed = (l) => (l.client ? run.tracks[l.index] * CALL + 11 : l.rails.count * RAIL + 40)
    const taken = this.lanes.reduce((sum, l) => sum + fixed(l), 0)
    const strip = Math.max(least, Math.min(24, Math.floor((height - AXIS - taken) / Math.max(1, strips))))
    for (const l of this.lanes) {
      l.strip = strip
      l.inner = l.client ? run.tracks[l.index] * CALL : Math.max(1, l.groups.length) * strip
      l.height = l.inner + l.rails.count * RAIL + 6
    }
  }

  spread(height) {
    const used = this.lanes.reduce((sum, l) => sum + l.height, 0)
    const tight = this.lanes.filter((l, i) => this.lanes[i + 1]?.client).length
    const wide = Math.max(1, this.lanes.length - 1 - tight)
    const gap = Math.max(18, Math.min(240, (height - AXIS - used - 18 - tight * CLOSE) / wide))
    let y = AXIS + 8
    this.lanes.forEach((l, i) => {
      l.top = y
      y += l.height + (this.lanes[i + 1]?.client ? CLOSE : gap)
    })
    this.height = Math.floor(y - gap + 10) // rounded down, so that an exact fit does not exceed the space
  }

  // stripTop returns the y coordinate at which a lane's strips or calls begin.
  stripTop(lane) {
    return lane.top + 3 + lane.rails.count * RAIL
  }

  // anchor returns the y coordinate at which a group's message touches a lane, or null if the group or
  // the lane is hidden.
  anchor(index, group) {
    const lane = this.byLane[index]
    if (!lane || (this.group && group && group !== this.group)) return null
    const top = this.stripTop(lane)
    if (lane.client) return top + lane.inner
    const k = lane.groups.indexOf(group)
    if (k < 0) return top + lane.inner / 2
    return top + (k + 0.5) * lane.strip
  }

  laneAt(y) {
    return this.lanes.find((l) => y >= l.top && y <= l.top + l.height) ?? null
  }
}

// sortedLanes lists the lanes as {i, client, name}, clients first.
function sortedLanes(run) {
  const number = (l) => Number(l.name.split(' ')[1])
  return run.head.lanes
    .map((l, i) => ({ i, client: l.client, name: l.name }))
    .sort((a, b) => b.client - a.client || number(a) - number(b))
}

// groupsOf lists the groups that a node ever hosts a replica of.
function groupsOf(run, filter, lane) {
  const list = []
  for (const r of run.replicas.values()) {
    if (r.lane === lane && (!filter.group || r.group === filter.group)) list.push(r.group)
  }
  return list.sort((a, b) => a - b)
}

// railsOf packs the faults of a lane into as few rows as possible without overlaps.
function railsOf(run, lane) {
  const ends = []
  const row = new Map()
  const mine = run.head.bands.filter((b) => b.lanes.includes(lane)).sort((a, b) => a.from - b.from)
  for (const b of mine) {
    let k = ends.findIndex((e) => e <= b.from)
    if (k < 0) k = ends.length
    ends[k] = Math.max(b.to, b.from + run.end / 400)
    row.set(b, k)
  }
  return { count: Math.min(ends.length, RAILS), row }
}

