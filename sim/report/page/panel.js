// panel: describes the selection in words, beside the diagram.

// el makes an element; children are elements or texts. It shortens the long numbers in texts.
function el(tag, attributes = {}, ...children) {
  const e = document.createElement(tag)
  for (const [k, v] of Object.entries(attributes)) {
    if (k.startsWith('on')) e.addEventListener(k.slice(2), v)
    else if (v !== null && v !== undefined && v !== false) e.setAttribute(k, v === true ? '' : v)
  }
  e.append(...children.flatMap((child) => (typeof child === 'string' ? child.split(LONG).map((part, i) => (i % 2 ? long(part) : part)) : child)))
  return e
}

// long shows the end of a long number. Its tooltip has all digits, and so does a copy of the text.
function long(digits) {
  const tail = tailOf(digits)
  const start = el('span')
  start.textContent = digits.slice(0, -tail.length)
  return el('abbr', { title: digits }, start, tail)
}

const PAST_SHOWN = 120
const ELECTIONS_SHOWN = 200

class Panel {
  // choose is called with the clicked object: {row}, {call}, {band} or {violation}. find is called
  // with a text to search for.
  constructor(box, run, choose, find) {
    Object.assign(this, { box, run, choose, find })
  }

  // overview shows the run as a whole, and names the election that is in view, if there is one.
  overview(election) {
    const h = this.run.head
    const violations = this.run.ways().map(({ violation: v, like }) =>
      el('li', {}, el('button', { class: 'item bad', onclick: () => this.choose({ violation: v }) },
        el('b', {}, v.check), ` at ${clockText(v.at, 1e5)}: ${firstLine(v.text)}`,
        el('i', {}, like ? `, and ${like} more like it` : ''))))
    const faults = [...h.bands].sort((a, b) => a.from - b.from).map((b) =>
      el('li', {}, el('button', { class: 'item', onclick: () => this.choose({ band: b }) },
        el('time', {}, clockText(b.from, 1e6)), ` ${b.kind} `, el('i', {}, bandNames(this.run, b)))))
    const elections = this.run.elections.slice(0, ELECTIONS_SHOWN).map((e) =>
      el('li', {}, el('button', { class: 'item', onclick: () => this.choose({ election: e }) },
        el('time', {}, clockText(e.at, 1e6)), ' ', this.electionLine(e))))
    this.box.replaceChildren(
      el('h2', {}, 'The run'),
      ...(election ? [el('p', { id: 'election' }, `At ${clockText(election.at, 1e6)}, ${this.electionLine(election)}. ` +
        'Click an event to see what caused it, or press 0 for the whole run.')] : []),
      ...(violations.length ? [el('h3', {}, 'Violations'), el('ol', { class: 'list' }, ...violations)] : []),
      el('h3', {}, 'What happened'),
      el('ul', { class: 'facts' }, ...h.facts.map((f) => el('li', {}, f))),
      el('h3', {}, `Faults (${faults.length})`),
      faults.length ? el('ol', { class: 'list' }, ...faults) : el('p', { class: 'quiet' }, 'No faults were injected.'),
      el('h3', {}, `Elections (${this.run.elections.length})`),
      el('ol', { class: 'list', id: 'elections' }, ...elections),
    )
  }

  electionLine({ timeline, group, term, failover }) {
    return `${this.run.head.timelines[timeline].name} ${failover ? 'takes over' : 'is elected in'} ${groupName(group)} (term ${term})`
  }

  // event shows one row, or the operation, message or fault that it stands for, with its causal past.
  event(selection, past, chain) {
    const { run } = this
    const title = this.title(selection)
    const facts = this.facts(selection)
    this.box.replaceChildren(
      el('h2', { id: 'selected' }, title),
      ...calloutsOf(run, selection.violation).map((one) => this.callout(one)),
      el('dl', {}, ...facts.flatMap(([k, v]) => [el('dt', {}, k), el('dd', {}, v)])),
      ...this.keyOf(selection),
      ...this.steps(selection),
      ...(selection.row ? this.led(chain) : []),
      ...(selection.row ? this.before(past) : []),
    )
    this.box.scrollTop = 0
  }

  callout({ label, call, row, timeline, from, to }) {
    const { run } = this
    const when = clockText(from, 1e6) + (row ? '' : ` to ${clockText(to, 1e6)}`)
    return el('button', { class: 'item bad callout', onclick: () => this.choose({ call, row }) },
      el('b', {}, label), el('i', {}, ` · ${run.head.timelines[timeline].name} · ${when}`), el('br'), row ? rowLine(run, row) : run.callLine(call))
  }

  title({ row, call, band, violation }) {
    const { run } = this
    if (violation) return 'Violation: ' + violation.check
    if (band) return 'Fault: ' + band.kind
    if (call !== undefined) return 'Operation of ' + run.head.timelines[run.callTimeline[call]].name
    const word = run.words[run.word[row]]
    return `${run.head.names.kinds[run.kind[row]]} · ${word}`
  }

  facts({ row, call, copy, band, violation }) {
    const { run } = this
    const list = []
    if (violation) list.push(['found at', clockText(violation.at, 1)], ['message', el('div', {}, ...violation.text.split('\n').map((line) => el('p', {}, line)))])
    if (band) return [['what', bandLine(run, band)], ['for', timeText(band.to - band.from)]]
    if (call !== undefined) list.push(...this.callFacts(call))
    if (!row) return list
    if (call === undefined && !violation) list.push(['when', clockText(run.at[row], 1)])
    if (call === undefined) list.push([violation ? 'event' : 'what', rowLine(run, row)])
    if (run.group[row]) list.push(['group', groupName(run.group[row])])
    if (call === undefined) list.push(...this.journey(row, copy))
    return list
  }

  callFacts(i) {
    const { run } = this
    const answer = run.callTexts.get(run.callAnswer[i])
    return [
      ['request', run.callTexts.get(run.callText[i])],
      ['outcome', run.head.names.outcomes[run.callOutcome[i]]],
      ...(answer ? [['reply', answer]] : []),
      ['from', clockText(run.callFrom[i], 1)],
      run.callOutcome[i] !== 0 ? ['took', timeText(run.callTo[i] - run.callFrom[i])]
        : ['until', run.callTo[i] < run.end ? 'its client crashed; it may take effect at any later time' : 'the end of the run'],
    ]
  }

  // journey describes the packet that a row sends or receives.
  journey(row, copy) {
    const { run } = this
    const sent = run.kind[row] === Kind.receive ? run.cause[row] : run.kind[row] === Kind.send ? row : NONE
    if (!sent) return []
    const own = copy ?? run.copyOf.get(row)
    const fates = own === undefined ? fateLines(run, sent) : [fateLine(run, own)]
    return [['sent', clockText(run.at[sent], 1)], ...fates.map((f) => ['delivery', f])]
  }

  // keyOf returns a button that searches for the operations on a violation's key.
  keyOf({ violation }) {
    const key = violation && /"([^"]+)"/.exec(violation.text)?.[0]
    if (!key) return []
    const query = key.startsWith('"{') ? key.slice(1, -1) : key // a hash tag, which several keys contain
    return [el('div', { class: 'steps' },
      el('button', { onclick: () => this.find(query) }, `find the operations on ${key}`),
      ...(this.run.head.test ? [] : [el('button', { onclick: () => byId('tab-linearization').click() }, 'see the linearization')]))]
  }

  // steps returns the buttons that move from a row to its neighbours.
  steps({ row }) {
    if (!row) return []
    const { run } = this
    const go = (text, to, key) =>
      el('button', { disabled: !to, title: `key ${key}`, onclick: () => this.choose({ row: to }) }, text)
    return [el('div', { class: 'steps' },
      go('◂ cause', run.cause[row], 'c'),
      go('◂ actor’s previous', run.before[row], 'p'),
      go('actor’s next ▸', nextOfActor(run, row), 'n'))]
  }

  led(chain) {
    return [
      el('h3', {}, `Chain of causes (${chain.length - 1})`),
      chain.length > 1
        ? el('ol', { class: 'list chain', id: 'chain' }, ...chain.slice(1).map((r) => this.item(r)))
        : el('p', { class: 'quiet' }, 'No recorded event caused this event.'),
    ]
  }

  before(past) {
    const shown = past.rows.slice(1, PAST_SHOWN + 1)
    const n = past.rows.length - 1
    const note = `The diagram highlights ${past.more ? 'the latest ' : ''}${count(n, 'event')}.`
    return [
      el('h3', {}, 'Causal history'),
      el('p', { class: 'quiet' }, n > PAST_SHOWN ? `${note} This list has the latest ${PAST_SHOWN}.` : note),
      el('ol', { class: 'list', id: 'past' }, ...shown.map((r) => this.item(r))),
    ]
  }

  item(row) {
    const { run } = this
    const family = families[run.family[run.word[row]]]
    return el('li', {}, el('button', { class: 'item', 'data-row': row, onclick: () => this.choose({ row }) },
      el('time', {}, clockText(run.at[row], 1000)), el('span', { class: 'swatch ' + family }), ' ', rowLine(run, row)))
  }
}

// nextOfActor returns the row after row of the same actor, or NONE.
function nextOfActor(run, row) {
  for (let i = row + 1; i < run.rows; i++) {
    if (run.actor[i] === run.actor[row]) return i
    if (run.kind[i] === Kind.crash && run.timeline[i] === run.timeline[row]) return i
  }
  return NONE
}

