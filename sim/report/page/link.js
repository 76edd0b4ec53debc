// link: the URL describes the current view, so that it can be shared.

// formatLink encodes the app's view as a URL fragment. The fragment refers to objects by numbers that
// are valid for only one run, so it starts with the run's hash.
function formatLink({ run, view, filter, selection }) {
  const { violation, band, call, row } = selection
  const parts = ['run=' + run.head.hash, `t=${Math.round(view.from / 1000)}-${Math.round(view.to / 1000)}`] // in µs
  if (filter.group) parts.push('p=' + (filter.group - 1))
  if (filter.hiddenTimelines.size) parts.push('without-lanes=' + [...filter.hiddenTimelines].join('.'))
  if (filter.hiddenWords.size) parts.push('without-kinds=' + [...filter.hiddenWords].join('.'))
  if (violation) parts.push('violation=' + run.head.violations.indexOf(violation))
  else if (band) parts.push('fault=' + run.head.bands.indexOf(band))
  else if (call !== undefined) parts.push('op=' + call)
  else if (row) parts.push('event=' + row)
  if (filter.query) parts.push('find=' + encodeURIComponent(filter.query))
  return '#' + parts.join('&')
}

// parseLink decodes a fragment from formatLink, and returns null if it belongs to another run. It
// ignores the parts that it does not understand.
function parseLink(text, run) {
  const q = new URLSearchParams(text.replace(/^#/, ''))
  if (q.get('run') !== run.head.hash) return null
  const numbers = (name, most) =>
    (q.get(name) || 'none').split('.').map(Number).filter((v) => Number.isInteger(v) && v >= 0 && v < most)
  const out = { selection: selected(numbers, run), query: q.get('find') ?? '' }
  const time = /^(-?\d+)-(-?\d+)$/.exec(q.get('t') ?? '')
  if (time && Number(time[1]) < Number(time[2])) Object.assign(out, { from: time[1] * 1000, to: time[2] * 1000 })
  const [partition = -1] = numbers('p', DIRECTORY).filter((p) => run.groups.includes(p + 1))
  out.filter = {
    group: partition + 1,
    hiddenTimelines: new Set(numbers('without-lanes', run.head.timelines.length)),
    hiddenWords: new Set(numbers('without-kinds', run.words.length)),
  }
  return out
}

// selected decodes the selection in a link.
function selected(numbers, run) {
  const { violations, bands } = run.head
  const [violation] = numbers('violation', violations.length)
  if (violation !== undefined) return { violation: violations[violation] }
  const [band] = numbers('fault', bands.length)
  if (band !== undefined) return { band: bands[band] }
  const [call] = numbers('op', run.calls)
  if (call !== undefined) return { call }
  const [row] = numbers('event', run.rows)
  return row ? { row } : {}
}
