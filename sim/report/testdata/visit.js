// This script uses a page as a person would, and records the problems that it finds. The test appends
// it to the page. All calls of console.error are collected from the start.

const wrong = window.complaints

function must(holds, ...what) {
  if (!holds) wrong.push(what.join(' '))
}

function pointer(kind, x, y, id = 1) {
  const canvas = document.getElementById('canvas')
  const box = canvas.getBoundingClientRect()
  canvas.dispatchEvent(new PointerEvent(kind, {
    clientX: box.left + x, clientY: box.top + y, pointerId: id, buttons: kind === 'pointerup' ? 0 : 1, bubbles: true,
  }))
}

// A synthetic click has no real pointer to capture.
Element.prototype.setPointerCapture = () => {}

function click(x, y) {
  pointer('pointerdown', x, y)
  pointer('pointerup', x, y)
}

function press(key) {
  document.getElementById('canvas').dispatchEvent(new KeyboardEvent('keydown', { key, bubbles: true }))
}

// shot returns an image of one layer of the diagram.
const shot = (id = 'glass') => document.getElementById(id).toDataURL()

// The page opens at the first violation, with its whole description in view.
function beginning(p) {
  const { app, run } = p
  const [first] = run.head.violations
  must(app.selection.violation === first, 'the page does not begin with the broken promise')
  must(app.view.from < first.at && first.at < app.view.to && app.view.span < run.end / 4, 'it is not in view')
  must(p.textOf(app.selection.row).includes(' sends GrantVote '), 'a vote is seen in', p.textOf(app.selection.row))
  const panel = document.getElementById('panel')
  must(panel.scrollWidth <= panel.clientWidth, 'the panel is too narrow for its words')
  press('Escape')
  must(run.ways().length === 2 && run.ways()[0].like === 1, 'the ways to break promises:', JSON.stringify(run.ways()))
  must(panel.textContent.includes('1 more like it'), 'the like of a violation is not counted')
  must(panel.scrollWidth <= panel.clientWidth, 'the panel is too narrow for the run')
  document.querySelector('#elections button').click()
  must(app.view.from < run.elections[0].at && run.elections[0].at < app.view.to, 'the first election is not in view')
  app.openAtFailover()
  must(app.selection.election.failover && p.drawn().each, 'the first failover does not show its events')
  press('Escape')
  press('0')
}

function wholeRun(p) {
  const d = p.drawn()
  must(d.timelines === p.run.head.timelines.length, 'timelines drawn:', d.timelines)
  must(d.lines > 100, 'lines drawn:', d.lines)
  must(d.lost > 0, 'lost messages drawn:', d.lost)
  must(d.strips > 0, 'strips of replicas drawn:', d.strips)
  must(d.calls > 0, 'operations drawn:', d.calls)
  must(d.bands > 0, 'faults drawn:', d.bands)
  must(d.violations === p.run.head.violations.length, 'violations drawn:', d.violations)
  must(d.healed === 1, 'healing drawn:', d.healed)
  const { bands, timelines } = p.run.head
  const own = { timelines: [timelines.findIndex((l) => l.client)], from: 0, to: p.run.end, kind: 'crash', text: 'down' }
  bands.push(own)
  must(p.drawn().bands === d.bands + 1, 'the crash of a client is not drawn')
  bands.splice(bands.indexOf(own), 1)
  must(painted() > 20, 'colours on the canvas:', painted())
  const all = `${p.run.rows - 1} events`
  must(document.getElementById('status').textContent.includes(all), 'not', all, 'but', document.getElementById('status').textContent)
}

// In a narrow window, everything is reachable, and the flag of a violation starts in view.
function narrow(p) {
  const { app } = p
  document.body.style.width = '390px'
  app.resize()
  press('v')
  p.drawn()
  for (const e of document.querySelectorAll('.bar > *')) {
    must(e.getBoundingClientRect().right <= 390, e.id || e.className, 'is outside of a narrow window')
  }
  must(app.drawing.flag.x0 >= app.view.left, 'the flag of a violation is cut')
  document.body.style.width = ''
  app.resize()
  press('Escape')
  press('0')
}

// luminance returns the WCAG relative luminance of a colour such as #1b2430.
function luminance(colour) {
  const [r, g, b] = [1, 3, 5].map((i) => parseInt(colour.slice(i, i + 2), 16) / 255)
    .map((v) => (v <= 0.04045 ? v / 12.92 : ((v + 0.055) / 1.055) ** 2.4))
  return 0.2126 * r + 0.7152 * g + 0.0722 * b
}

// The text on the strips of replicas has enough contrast.
function readable({ app, run }) {
  const { p } = app.drawing
  p.roles.forEach((ground, role) => {
    if (!ground) return
    const [dark, light] = [ground, p.onRoles[role]].map(luminance).sort((a, b) => a - b)
    const contrast = (light + 0.05) / (dark + 0.05)
    must(contrast >= 4.5, 'the contrast on the strip of a', run.head.names.roles[role], 'is', contrast)
  })
}

// painted returns the number of distinct colours on the canvas.
function painted() {
  const canvas = document.getElementById('canvas')
  const { data } = canvas.getContext('2d').getImageData(0, 0, canvas.width, canvas.height)
  const colours = new Set()
  for (let i = 0; i < data.length; i += 4 * 37) colours.add((data[i] << 16) | (data[i + 1] << 8) | data[i + 2])
  return colours.size
}

function clicks(p) {
  const { app, run } = p
  const row = p.rowsOf('receive', 'AcceptEntries').at(-5)
  app.select({ row }, true)
  app.zoomToSelection()
  app.select({})
  p.drawn()
  const [x, y] = p.pointOf(row)
  click(x, y - app.view.scroll)
  const got = app.selection.row
  must(got && Math.abs(run.at[got] - run.at[row]) < app.view.span / 20, 'a click selected', got, 'instead of', row)
  app.select({ row })
  must(document.querySelectorAll('#past li').length > 3, 'the past in words is short')
  must(document.querySelectorAll('#chain li').length > 1, 'the chain in words is short')
  must(p.drawn().past > 0, 'no line of the past is drawn')
  const past = app.drawing.past
  must(past.rows[0] === row && past.rows.every((r) => run.at[r] <= run.at[row]), 'the past holds what came later')
  must(past.set.has(run.cause[row]), 'the past lacks the sending')
  const sent = run.cause[row]
  must(p.textOf(sent).includes(' sends AcceptEntries '), 'a sending reads', p.textOf(sent))
  document.querySelector('#chain button').click()
  must(app.selection.row === sent, 'the first of the chain is', app.selection.row, 'not the sending', sent)
  const restart = p.rowsOf('restart').at(-1)
  const crash = run.before[restart]
  must(run.head.names.kinds[run.kind[crash]] === 'crash', 'a restart follows', p.textOf(crash))
  must(run.timeline[run.before[crash]] === run.timeline[crash], 'a crash does not follow what its node did')
  const [timeline, group] = [run.timeline[restart], [...run.replicas.values()].find((r) => r.timeline === run.timeline[restart]).group]
  must(run.appliedAt(timeline, group, run.at[crash]) > 0, 'a node crashed that had applied nothing')
  must(run.appliedAt(timeline, group, run.at[restart]) === null, 'a node that begins to run is said to have applied', run.appliedAt(timeline, group, run.at[restart]))
  must(run.appliedAt(timeline, group, run.end) > 0, 'how far the node has applied is not known any more')
  app.select({ row: sent })
  press('n')
  must(app.selection.row > sent, 'n did not go on')
  press('Escape')
  must(!app.selection.row, 'Escape left a selection')
}

// The pointer's overlay also follows the view, and does not redraw the diagram. Without a pointer, the
// timelines' names show the states at the selected event.
function points(p) {
  const { app, run } = p
  const row = p.rowsOf('receive', 'AcceptEntries').at(-5)
  const tip = document.getElementById('tip')
  app.select({ row }, true)
  app.zoomToSelection()
  const drawn = p.drawn()
  const [x, y] = p.pointOf(row)
  pointer('pointermove', x, y - app.view.scroll)
  must(!tip.hidden, 'nothing tells what is under the pointer')
  must(app.drawing.drawn === drawn, 'the pointer makes the page draw the run again')
  press('0')
  const text = tip.textContent
  p.drawn()
  must(tip.hidden || tip.textContent !== text, 'after a key the pointer is told of what was there before')
  document.getElementById('canvas').dispatchEvent(new PointerEvent('pointerleave'))
  const [early, late] = [10, run.rows - 10].map((row) => (app.select({ row }), p.drawn(), shot()))
  must(early !== late, 'the names do not tell of the selected event')
  press('Escape')
}

// If the timelines do not fit, the view scrolls to the selection's timeline, and keeps it in view when the
// space shrinks.
function scrolls(p) {
  const { app, run } = p
  const stage = document.getElementById('stage')
  const inSight = (y) => y > app.view.scroll + 30 && y < app.view.scroll + stage.clientHeight
  const last = run.head.timelines.findIndex((l) => l.name === 'node 3')
  stage.style.maxHeight = '220px'
  app.resize()
  app.select({ row: run.timeline.findLastIndex((l) => l === last) }, true)
  must(inSight(p.pointOf(app.selection.row)[1]), 'what is selected is on a timeline out of sight')
  app.drawing.scrollBy(-1e4)
  press('z')
  must(inSight(p.pointOf(app.selection.row)[1]), 'z leads to a timeline out of sight')
  stage.style.maxHeight = '150px'
  app.resize()
  must(inSight(p.pointOf(app.selection.row)[1]), 'with less space the selection is out of sight')
  app.drawing.scrollBy(-1e4)
  const [band] = run.head.bands
  app.select({ band }, true)
  must(inSight(app.drawing.layout.anchor(band.timelines[0], 0)), 'the timeline of a fault is out of sight')
  stage.style.maxHeight = ''
  app.resize()
  press('Escape')
  press('0')
}

function moves(p) {
  const { view } = p.app
  press('0')
  const whole = view.span
  press('+')
  must(view.span < whole, 'plus does not zoom in')
  const from = view.from
  press('ArrowRight')
  must(view.from > from, 'the arrow does not move')
  document.getElementById('canvas').dispatchEvent(new WheelEvent('wheel', { deltaY: -300, bubbles: true, cancelable: true }))
  must(view.span < whole * 0.5, 'the wheel does not zoom')
  const before = view.from
  pointer('pointerdown', 700, 300)
  pointer('pointermove', 600, 300)
  pointer('pointerup', 600, 300)
  must(view.from > before, 'dragging does not move')
  const wide = view.span
  pointer('pointerdown', 500, 300, 1)
  pointer('pointerdown', 600, 300, 2)
  pointer('pointermove', 700, 300, 2)
  must(view.span < wide, 'pinching does not zoom')
  pointer('pointerup', 700, 300, 2)
  pointer('pointerup', 500, 300, 1)
  press('0')
}

function filters(p) {
  const { app } = p
  const count = () => p.drawn().lines + p.drawn().hidden
  const all = count()
  app.refilter(() => app.filter.setFamily(4, false))
  must(count() < all, 'hiding a family of messages hides nothing')
  app.refilter(() => app.filter.setFamily(4, true))
  app.refilter(() => app.filter.hiddenTimelines.add(0))
  must(p.drawn().timelines === p.run.head.timelines.length - 1, 'hiding a timeline hides nothing')
  app.refilter(() => app.filter.hiddenTimelines.clear())
  const strips = p.drawn().strips
  press(']')
  must(p.drawn().strips < strips, 'one partition has as many strips as all')
  onePartition(p)
  hiddenKinds(p)
  press('[')
  const list = document.getElementById('group')
  list.focus()
  list.dispatchEvent(new Event('change'))
  must(document.activeElement.id === 'canvas', 'after a partition is chosen, keys go to its list')
  app.search('term=1')
  const found = app.filter.matches.length
  must(found > 0, 'a search finds nothing')
  app.nextMatch(false)
  must(app.selection.row > 0, 'the next match is not selected')
  app.refilter(() => app.filter.setFamily(1, false))
  must(app.filter.matches.length < found, 'what was found is still what was shown before')
  app.refilter(() => app.filter.setFamily(1, true))
  must(app.filter.matches.length === found, 'what is shown again is not found again')
  app.search('e')
  must(app.drawing.matchedRows.length > 20000, 'a search finds no more events than', app.drawing.matchedRows.length)
  app.search('')
}

// The causal past of an event highlights nothing that is hidden.
function hiddenKinds({ app, drawn, rowsOf }) {
  const { filter, drawing } = app
  app.select({ row: rowsOf('receive', 'AcceptEntries').at(-5) })
  app.refilter(() => filter.setFamily(1, false))
  drawn()
  must(drawing.dots.length > 0 && drawing.dots.every(([row]) => filter.row(row)), 'a hidden event is lit')
  must(drawing.lines.every(([i]) => filter.copy(i)), 'a hidden message is lit')
  app.refilter(() => filter.setFamily(1, true))
  press('Escape')
}

// If only one partition is shown, nothing of another partition is drawn.
function onePartition({ app, run, drawn, pointOf }) {
  const { group } = app.filter
  const other = run.group.findLastIndex((g) => g && g !== group)
  app.select({ row: other })
  drawn()
  must(pointOf(other) === null, 'an event of another partition has a place')
  must(app.drawing.dots.every(([row]) => !run.group[row] || run.group[row] === group), 'another partition has dots')
  must(app.drawing.lines.every(([i]) => run.group[run.copySent[i]] === group), 'another partition has lines')
  press('Escape')
}

function violation(p) {
  const { app } = p
  app.setGroup(3 - p.run.group[p.run.head.violations[0].row]) // the other of the two partitions
  press('v')
  must(p.pointOf(app.selection.row), 'the partition of a broken promise stays hidden')
  must(app.selection.violation === p.run.head.violations[0], 'v does not select the violation')
  const d = p.drawn()
  must(d.violations === 2, 'the violations are not in view')
  must(app.selection.row > 0 && d.past > 0, 'the violation has no past')
  click(app.drawing.flag.x1 - 4, 24)
  must(app.selection.violation === p.run.head.violations[0], 'a click at the end of its flag does not select a violation')
  press('v')
  press('v')
  const [{ call }] = app.selection.violation.callouts
  must(p.run.callLine(call).startsWith('SET "probe-0"'), 'no order is about', p.run.callLine(call))
  must(p.run.callFrom[call] > app.view.from && p.run.callTo[call] < app.view.to, 'what has no place is not in view')
  must(document.getElementById('panel').textContent.includes('it cannot include'), 'nothing tells what has no place')
  press('Escape')
}

function links(p) {
  const { app, run } = p
  app.select({ call: 5 }, true)
  app.view.set(1e9, 2e9)
  app.draw()
  app.writeLink()
  const link = location.hash
  must(link === `#run=${run.head.hash}&t=1000000-2000000&op=5`, 'the link is', link)
  app.select({})
  app.view.fit()
  app.follow(link)
  must(app.selection.call === 5 && Math.round(app.view.from) === 1e9, 'the link does not lead back')
  linksHoldEverything(app, run)
  app.follow(link.replace('run=', 'run=1'))
  must(app.selection.violation === run.head.violations[0], 'the link of another run is followed')
  press('Escape')
}

// A link restores the selection and the filter.
function linksHoldEverything(app, run) {
  const states = [{ violation: run.head.violations[1] }, { band: run.head.bands[1] }, { row: 77 }]
  for (const selection of states) {
    app.select(selection)
    app.refilter(() => (app.filter.group = 1, app.filter.hiddenTimelines.add(1), app.filter.setFamily(2, false)))
    app.writeLink()
    const link = location.hash
    app.select({})
    app.refilter(() => (app.filter.group = 0, app.filter.hiddenTimelines.clear(), app.filter.hiddenWords.clear()))
    app.follow(link)
    const [[what, value]] = Object.entries(selection)
    must(app.selection[what] === value, 'a link loses the selected', what, link)
    must(app.filter.group === 1 && app.filter.hiddenTimelines.has(1) && app.filter.family(2) === 'none', 'a link loses what is hidden', link)
  }
  app.refilter(() => (app.filter.group = 0, app.filter.hiddenTimelines.clear(), app.filter.hiddenWords.clear()))
}

async function tabs(p) {
  document.getElementById('tab-linearization').click()
  for (let i = 0; i < 100 && !document.getElementById('porcupine-frame').srcdoc; i++) await new Promise((r) => setTimeout(r, 20))
  const { srcdoc } = document.getElementById('porcupine-frame')
  must(srcdoc.includes('Porcupine'), 'the linearization is empty')
  must(/#jump-link'\).dispatchEvent.*<\/script>$/.test(srcdoc), 'the linearization does not begin with what has no place')
  document.getElementById('tab-both').click()
  const heights = ['stage', 'porcupine-frame'].map((id) => document.getElementById(id).getBoundingClientRect().height)
  must(Math.min(...heights) > 150, 'the diagram and the linearization side by side have', heights.join(' and '), 'px')
  document.getElementById('tab-plan').click()
  must(document.getElementById('plan-text').textContent.includes('nodes'), 'the plan is empty')
  document.getElementById('violation').click()
  must(!document.getElementById('diagram').hidden, 'the way to the broken promise does not lead to the diagram')
  press('Escape')
  press('0')
  const colour = () => getComputedStyle(document.body).backgroundColor
  const before = colour()
  readable(p)
  press('t')
  must(colour() !== before, 't does not change the scheme')
  readable(p)
  press('?')
  must(document.getElementById('help').open, '? shows no help')
  must(p.drawn().lines > 100, 'after all nothing is drawn')
}

// Both violations that are about the stale read of the tutorial open on the read and the write.
function staleRead({ app, drawn }) {
  for (const check of ['leases-are-disjoint', 'linearizability']) {
    for (let i = 0; i < 3 && app.selection.violation.check !== check; i++) press('v')
    const { callouts } = drawn()
    must(callouts.map((one) => one.label).join() === 'missed write,stale read', check, 'has the labels', JSON.stringify(callouts))
    for (const { label, x0, x1, y } of callouts) {
      must(x0 > app.view.left && x1 < app.drawing.width && y < app.drawing.height, check, 'does not show the', label)
    }
    const [write, read] = [...document.querySelectorAll('.callout')].map((e) => e.textContent)
    must(write.includes('SET "key-0" "c1.1:7"') && read.includes('GET "key-0" → ok "c3.0:3"'), check, 'is about', write, 'and', read)
  }
}

function longNumbers() {
  const panel = document.getElementById('panel').cloneNode(true)
  const shortened = [...panel.querySelectorAll('abbr')]
  must(shortened.length > 0 && shortened.every((e) => e.title.length > 16 && e.title === e.textContent), 'the full numbers are lost')
  shortened.forEach((e) => e.firstChild.remove())
  must(!/\d{17}/.test(panel.textContent), 'the panel shows', /.{20}\d{17,}/.exec(panel.textContent))
}

async function visit() {
  for (let i = 0; i < 400 && !window.picture; i++) await new Promise((r) => setTimeout(r, 25))
  const p = window.picture
  must(p, 'the page is never ready:', document.getElementById('status').textContent)
  if (!p) return
  const steps = p.run.head.scenario === 'stale-read' ? [staleRead, longNumbers]
    : [beginning, wholeRun, narrow, clicks, points, scrolls, moves, filters, violation, links, tabs]
  for (const step of steps) {
    try {
      await step(p)
    } catch (err) {
      wrong.push(`${step.name}: ${err.stack}`)
    }
  }
}

visit().then(() => {
  const end = document.createElement('pre')
  end.id = 'outcome'
  end.textContent = JSON.stringify(wrong)
  document.body.append(end)
})
