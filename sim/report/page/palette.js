// palette: the colours of the canvas, which come from the style sheet.

const colourNames = [
  'ink', 'muted', 'faint', 'paper', 'timeline', 'timeline-alt', 'grid', 'accent', 'bad', 'good', 'late', 'again',
  'election', 'replication', 'heartbeat', 'snapshot', 'client', 'other',
  'follower', 'pre-candidate', 'candidate', 'leader', 'nonvoter', 'damaged', 'on-leader', 'on-role', 'on-alarm',
  'answered', 'failed', 'unknown', 'pending', 'on-call',
  'fault-net', 'fault-disk', 'fault-process', 'fault-clock', 'fault-members', 'hatch',
]

// readPalette reads the colours from the style sheet. They depend on the light or dark scheme.
function readPalette() {
  const style = getComputedStyle(document.documentElement)
  const p = {}
  for (const name of colourNames) p[name] = style.getPropertyValue('--' + name).trim()
  p.families = families.map((f) => p[f])
  p.roles = [null, null, p.follower, p['pre-candidate'], p.candidate, p.leader, p.nonvoter, p.damaged]
  p.onRoles = [null, null, p['on-role'], p['on-role'], p['on-alarm'], p['on-leader'], p['on-role'], p['on-alarm']]
  p.outcomes = [p.pending, p.answered, p.failed, p.unknown]
  return p
}

// The groups of faults, which share a colour.
const faultGroups = {
  process: ['crash', 'stop', 'pause', 'slow-node', 'crash-client', 'close-client', 'absent'],
  net: ['isolate', 'split', 'cut-link', 'cut-pair', 'cut-client', 'swizzle', 'clog', 'clog-link', 'stall', 'suspend'],
  disk: [
    'slow-disk', 'stick-disk', 'exhaust-files', 'fail-sync', 'fail-append', 'fail-file', 'fail-read', 'fill-disk', 'crowd-disk', 'corrupt',
    'corrupt-snapshot', 'rot-snapshot', 'misdirect', 'lose-log', 'lose-snapshot', 'wipe', 'stale-disk',
  ],
  clock: ['jump-clock', 'drift-clock'],
  members: [
    'transfer', 'change-members', 'join', 'drain', 'remove', 'keep', 'replace', 'lose-node', 'lose-volume', 'change-factor',
    'change-rules', 'change-partitions', 'upgrade', 'roll-back', 'trial', 'change-users', 'lead', 'switch-master', 'avoid', 'change-directory',
    'move-replica', 'move-leader', 'pause-balancing',
  ],
}

function faultColour(palette, kind) {
  const group = Object.keys(faultGroups).find((g) => faultGroups[g].includes(kind))
  return palette['fault-' + group]
}

// hatching returns a pattern of slanted lines.
function hatching(context, colour, gap = 7) {
  const tile = document.createElement('canvas')
  tile.width = tile.height = gap
  const c = tile.getContext('2d')
  c.strokeStyle = colour
  c.lineWidth = 1.2
  c.beginPath()
  for (const d of [-gap, 0, gap]) {
    c.moveTo(d, gap)
    c.lineTo(d + gap, 0)
  }
  c.stroke()
  return context.createPattern(tile, 'repeat')
}

// dotting returns a pattern of dots.
function dotting(context, colour, gap = 6) {
  const tile = document.createElement('canvas')
  tile.width = tile.height = gap
  const c = tile.getContext('2d')
  c.fillStyle = colour
  c.beginPath()
  c.arc(gap / 2, gap / 2, 1.2, 0, 7)
  c.fill()
  return context.createPattern(tile, 'repeat')
}

