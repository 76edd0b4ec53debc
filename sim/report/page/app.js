// app: connects the parts of the page.

class App {
  constructor(run) {
    this.run = run
    this.view = new View(run.end)
    this.filter = new Filter(run)
    this.drawing = new Drawing(byId('canvas'), run, this.filter, this.view)
    this.glass = new Glass(byId('glass'), this.drawing)
    this.pointer = null // the pointer's position {x, y} on the canvas, or null
    this.overview = new Overview(byId('overview'), run, this.view, () => this.changed())
    this.panel = new Panel(byId('panel'), run, (what) => this.select(what, true), (text) => this.find(text))
    this.selection = {}
    this.waiting = false
    new Pointer(this)
    fillHeader(run)
    fillControls(this)
    fillTabs(this)
    fillHelp(byId('keys'))
    listenToKeys(this)
    this.listen()
    this.resize()
    this.follow(location.hash)
  }

  listen() {
    new ResizeObserver(() => this.resize()).observe(byId('stage'))
    matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => this.recolour())
    window.addEventListener('hashchange', () => location.hash !== this.link && this.follow(location.hash))
  }

  // follow shows the view that a link describes. For an empty link, or a link to another run, it shows
  // the first violation, or else the first failover.
  follow(hash) {
    const l = parseLink(hash, this.run)
    if (!l) return this.run.head.violations.length ? this.jumpToViolation() : this.openAtFailover()
    if (l.from !== undefined) this.view.set(l.from, l.to)
    this.refilter(() => Object.assign(this.filter, l.filter))
    this.find(l.query)
    this.select(l.selection, l.from === undefined)
    this.showTimeline()
  }

  openAtFailover() {
    const { elections } = this.run
    this.select({ election: elections.find((e) => e.failover) ?? elections[0] }, true)
  }

  // move changes the view and draws it.
  move(change) {
    change()
    this.changed()
  }

  // changed schedules a frame. All changes until then share that frame.
  changed() {
    if (this.waiting) return
    this.waiting = true
    requestAnimationFrame(() => {
      this.waiting = false
      this.draw()
    })
  }

  draw() {
    this.drawing.frame()
    this.point()
    this.overview.draw(this.drawing.p)
    this.status()
    clearTimeout(this.linking)
    this.linking = setTimeout(() => this.writeLink(), 250)
  }

  writeLink() {
    this.link = formatLink(this)
    history.replaceState(null, '', this.link)
  }

  resize() {
    if (byId('diagram').hidden) return
    this.drawing.resize()
    this.showTimeline()
    this.draw()
  }

  status() {
    const { drawn } = this.drawing
    const hidden = drawn.hidden ? ` and ${drawn.hidden} hidden` : ''
    const advice = drawn.hidden || !drawn.each ? '; zoom in to see more' : ''
    byId('status').textContent = `${timeText(this.view.span, this.view.span / 1000)} in view${advice}\n` +
      `${count(drawn.lines, 'message')}${hidden} · ${count(drawn.events, 'event')}`
  }

  // select sets the selection to {row}, {call, row}, {copy, row}, {band}, {violation}, {election}, or nothing.
  // If go is set, it also brings the selection into view.
  select(what, go = false) {
    const { drawing, run } = this
    const rowOf = ({ row, call }) => row || run.callTold[call] || run.callAsked[call]
    const calledOut = calloutsOf(run, what.violation).map(rowOf).filter((row) => row)
    what.row = rowOf(what) || what.violation?.row || calledOut.at(-1)
    this.selection = drawing.selection = what
    const past = what.row ? causalPast(run, what.row) : { rows: [], more: false }
    const chain = what.row ? triggers(run, what.row) : []
    drawing.trigger = new Set([...chain, ...calledOut.flatMap((row) => triggers(run, row))])
    const lit = new Set([...past.rows, ...drawing.trigger])
    drawing.past = { rows: [...lit], set: lit }
    if (go) this.reveal(what)
    const some = what.row || what.call !== undefined || what.band || what.violation
    some ? this.panel.event(what, past, chain) : this.panel.overview(what.election)
    byId('run').hidden = !some
    byId('say').textContent = some ? this.panel.title(what) + (what.row ? ': ' + rowLine(run, what.row) : '') : ''
    this.changed()
  }

  reveal({ row, band, violation, call, election }) {
    if (violation) this.revealViolation(violation, row)
    else if (election) this.revealElection(election)
    else if (band) this.view.show((band.from + band.to) / 2, Math.max(band.to - band.from, this.run.end / 100) * 3)
    else if (call !== undefined) this.view.show(this.run.callFrom[call])
    else if (row) this.view.show(this.run.at[row])
    this.showTimeline()
  }

  // showTimeline scrolls to the selection's timeline, if it has one. The callouts of a violation take precedence.
  showTimeline() {
    const { row, call, band, election, violation } = this.selection
    const { run, drawing } = this
    const timeline = band ? band.timelines[0] : row ? run.timeline[row] : run.callTimeline[call]
    const y = election ? drawing.layout.anchor(election.timeline, election.group) : drawing.layout.anchor(timeline, band ? 0 : run.group[row])
    for (const one of [y, ...calloutsOf(run, violation).map((one) => calloutY(drawing, one))]) {
      if (one !== null) drawing.show(one)
    }
  }

  // revealViolation shows the subject of a violation: its callouts, the moment at which it was detected,
  // or else the time since healing. If the violation concerns a hidden partition, all partitions are shown.
  revealViolation(violation, row) {
    const { view, run, filter } = this
    if (filter.group && run.group[row] && run.group[row] !== filter.group) this.setGroup(0)
    const healed = run.head.healed
    if (violation.callouts) return this.revealCallouts(calloutsOf(run, violation))
    if (row) return view.show(violation.at, Math.min(view.span, this.around() * 4))
    const from = healed && healed < violation.at ? healed : violation.at - run.end / 10
    const margin = (violation.at - from) * 0.1
    view.set(from - margin, violation.at + margin)
  }

  // revealCallouts shows all callouts at once, with space for their labels. While the timelines do not fit
  // into the window, it hides more of what the callouts do not concern.
  revealCallouts(list) {
    const { view, run, filter, drawing } = this
    const from = Math.min(...list.map((one) => one.from))
    const to = Math.max(...list.map((one) => one.from), list.at(-1).to, from + this.around())
    const share = Math.min(CALLOUT / view.width, 0.4)
    const margin = ((to - from) * share) / (1 - 2 * share)
    view.set(from - margin, to + margin)
    const others = sortedTimelines(run).filter((l) => list.every((one) => one.timeline !== l.i))
    const hide = (client) => others.forEach((l) => l.client === client && filter.hiddenTimelines.add(l.i))
    const steps = [() => hide(true)]
    if (list.every((one) => one.group === list[0].group)) steps.push(() => (filter.group = list[0].group))
    if (list.some((one) => one.row)) steps.push(() => hide(false))
    this.refilter(() => {
      filter.group = 0
      filter.hiddenTimelines.clear()
    })
    for (const step of steps) if (drawing.layout.height > drawing.height) this.refilter(step)
  }

  // revealElection shows the votes that have elected a leader, and its first entries.
  revealElection({ at, group }) {
    if (this.filter.group && this.filter.group !== group) this.setGroup(0)
    this.view.set(at - 2 * this.around(), at + 2 * this.around())
  }

  // step selects the next or previous event of the selected actor, or else among the events in view.
  step(by) {
    const { run, selection, view } = this
    let row = selection.row
    if (row) row = by > 0 ? nextOfActor(run, row) : run.before[row]
    else {
      row = after(run.at, view.from)
      while (row < run.rows && !this.filter.row(row)) row++
    }
    if (row && row < run.rows) this.select({ row }, true)
  }

  zoomToSelection() {
    const { row, band } = this.selection
    if (band) return this.reveal(this.selection), this.changed()
    if (!row) return
    const at = this.run.at[row]
    this.showTimeline()
    this.move(() => this.view.set(at - this.around(), at + this.around()))
  }

  // around returns a time span that shows an event in context. It is longer than a packet's travel
  // time.
  around() {
    return Math.max(this.run.longest, 50000)
  }

  jumpToViolation() {
    const list = this.run.head.violations
    if (!list.length) return
    if (byId('diagram').hidden) byId('tab-diagram').click()
    const i = list.indexOf(this.selection.violation)
    this.select({ violation: list[(i + 1) % list.length] }, true)
  }

  // find searches for a text as if it had been typed.
  find(text) {
    byId('search').value = text
    this.search(text)
  }

  setGroup(group) {
    this.refilter(() => (this.filter.group = group))
  }

  stepGroup(by) {
    const choices = [0, ...this.run.groups]
    this.setGroup(choices.at((choices.indexOf(this.filter.group) + by) % choices.length))
  }

  // refilter changes the filter, and with it the search results.
  refilter(change) {
    change()
    byId('group').value = this.filter.group
    fillKinds(this)
    fillNodes(this)
    this.drawing.relayout()
    this.search(this.filter.query)
  }

  search(query) {
    const { filter, drawing } = this
    filter.search(query)
    drawing.matchedRows = filter.matches.filter((m) => m.row).map((m) => m.row)
    drawing.matchedCalls = new Set(filter.matches.filter((m) => m.call !== undefined).map((m) => m.call))
    const n = filter.matches.length
    byId('found').textContent = filter.query ? (n ? `${n} found` : 'nothing found') : ''
    this.changed()
  }

  nextMatch(back) {
    const { selection, run, view } = this
    const from = selection.call !== undefined ? run.callFrom[selection.call] : selection.row ? run.at[selection.row] : view.from
    const m = this.filter.nextMatch(from, back)
    if (m) this.select(m.call === undefined ? { row: m.row } : { call: m.call }, true)
  }

  // hover records the pointer's position, or that the pointer has left the canvas.
  hover(e) {
    this.pointer = e && { x: e.offsetX, y: e.offsetY }
    this.point()
  }

  // point shows the time and the object under the pointer. Both also change when the view moves.
  point() {
    const { drawing, view, pointer } = this
    const what = pointer && hit(drawing, pointer.x, pointer.y)
    drawing.canvas.style.cursor = what ? 'pointer' : 'grab'
    this.glass.draw(pointer && pointer.x > view.left ? Math.max(0, Math.min(view.time(pointer.x), this.run.end)) : null)
    this.tip(pointer, what)
  }

  // tip shows a tooltip for the object under the pointer.
  tip(pointer, what) {
    const tip = byId('tip')
    tip.hidden = !what
    if (!what) return
    const { run } = this
    tip.textContent = shorten(what.band ? bandLine(run, what.band)
      : what.violation ? firstLine(what.violation.text)
        : what.call !== undefined ? run.callLine(what.call) : rowLine(run, what.row))
    if (what.copy !== undefined) tip.textContent += ' (' + fateLine(run, what.copy) + ')'
    const stage = byId('stage').getBoundingClientRect()
    const right = pointer.x > stage.width / 2
    tip.style.left = right ? 'auto' : pointer.x + 14 + 'px'
    tip.style.right = right ? stage.width - pointer.x + 14 + 'px' : 'auto'
    tip.style.top = Math.max(0, Math.min(pointer.y + 14, stage.height - tip.offsetHeight - 4)) + 'px'
  }

  // focusX returns the point around which the keyboard zooms: the selection, if it is in view.
  focusX() {
    const { row } = this.selection
    const x = row ? this.view.x(this.run.at[row]) : NaN
    return x >= this.view.left && x <= this.drawing.width ? x : undefined
  }

  toggleScheme() {
    const root = document.documentElement
    root.dataset.scheme = this.dark() ? 'light' : 'dark'
    this.recolour()
  }

  dark() {
    const chosen = document.documentElement.dataset.scheme
    return chosen ? chosen === 'dark' : matchMedia('(prefers-color-scheme: dark)').matches
  }

  recolour() {
    this.drawing.recolour()
    this.changed()
  }
}

// doors exposes some internals to tests and to the browser's console.
function doors(app) {
  return {
    app,
    run: app.run,
    drawn: () => (app.draw(), app.drawing.drawn),
    pointOf: (row) => place(app.drawing, row),
    rowsOf: (kind, word) => {
      const { run } = app
      const list = []
      for (let i = 1; i < run.rows; i++) {
        if (run.kind[i] === Kind[kind] && (!word || run.words[run.word[i]] === word)) list.push(i)
      }
      return list
    },
    textOf: (row) => rowLine(app.run, row),
  }
}

load().then(
  (run) => {
    window.picture = doors(new App(run))
    document.documentElement.dataset.ready = 'yes'
  },
  (err) => {
    byId('status').textContent = 'This browser cannot draw the page: ' + err
    throw err
  },
)
