// words: describes rows and other objects in sentences.

function actorName(run, i) {
  const a = run.head.actors[i]
  if (a.timeline < 0) return 'the simulator'
  return run.head.timelines[a.timeline].name + (a.name ? '/' + a.name : '')
}

// rowLine describes a row in one line.
function rowLine(run, row) {
  const who = actorName(run, run.actor[row])
  const other = actorName(run, run.other[row])
  const text = run.text(row)
  const word = run.words[run.word[row]]
  switch (run.kind[row]) {
    case Kind.send: return `${who} sends ${word} to ${other}: ${text}`
    case Kind.receive: return `${who} receives ${word} from ${other}: ${text}`
    case Kind.local: return localLine(run, row, who, text || word)
    case Kind.timer: return `${who}: a timer fires: ${text}`
    case Kind.ask: return `${who} asks its disk to ${word} ${text}`
    case Kind.answer: return `${who} gets a disk reply: ${word} ${text}`
    case Kind.apply: return `${who} applies entry ${text}`
    case Kind.mark: return `${who} reaches the rare branch ${text}`
    case Kind.note: return `the simulator: ${text}`
  }
  return `${who}: ${run.head.names.kinds[run.kind[row]]}: ${text}`
}

function localLine(run, row, who, text) {
  const other = run.head.actors[run.other[row]]
  if (other.timeline < 0) return `${who} gets a request: ${text}`
  return `${who} receives from ${other.name} on the same node: ${text}`
}

// fateLines describes what happened to the copies of the packet that was sent in row.
function fateLines(run, row) {
  const list = []
  for (let i = after(run.copySent, row - 1); i < run.copies && run.copySent[i] === row; i++) list.push(fateLine(run, i))
  return list
}

function fateLine(run, i) {
  const took = timeText(run.copyTo[i] - run.copyFrom[i], 1000)
  const which = run.copyFlags[i] & Flag.another ? 'duplicate ' : ''
  if (run.copyFate[i] === Fate.lost) return `${which}lost: ${run.head.names.blames[run.copyBlame[i]]}`
  if (run.copyFate[i] === Fate.underWay) return `${which}still in flight when the run ended`
  const late = run.copyFlags[i] & Flag.late ? ' (late)' : ''
  const handled = run.copyRow[i] ? '' : '; it was not handled'
  return `${which}arrived after ${took}${late}${handled}`
}

function count(n, noun) {
  return `${n} ${noun}${n === 1 ? '' : 's'}`
}

// LONG matches the IDs and stamps in a text, but not the values of keys and counters. Its group
// captures them for split.
const LONG = /(?<![\d"+-]|ok )(\d{17,})/g

// tailOf returns the digits that are shown of a long number. A stamp counts nanoseconds since 1970, and
// its last 11 digits keep the order of the stamps in 100 seconds.
function tailOf(digits) {
  return digits.slice(/^17\d{17}$/.test(digits) ? -11 : -6)
}

function shorten(text) {
  return text.replace(LONG, (digits) => '…' + tailOf(digits))
}

// firstLine returns the summary line of a violation. The remaining lines describe the cluster's state.
function firstLine(text) {
  return text.split('\n', 1)[0]
}

// bandNames names the node that a fault hit, and the other nodes that it affected.
function bandNames(run, band) {
  const [struck, ...others] = band.timelines.map((l) => run.head.timelines[l].name)
  const felt = others.length ? ` (also ${others.sort().join(', ')})` : ''
  return (struck ?? '') + felt
}

function bandLine(run, band) {
  return `${bandNames(run, band)}: ${band.text}, from ${clockText(band.from, 1e5)} to ${clockText(band.to, 1e5)}`
}


// DIRECTORY is the number of the group that replicates the map. Every other group's number is its
// partition plus one.
const DIRECTORY = 16385

function groupName(group) {
  return group === DIRECTORY ? 'directory' : `partition ${group - 1}`
}
