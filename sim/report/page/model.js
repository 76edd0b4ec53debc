// model: the run, and the queries that the rest of the page makes on it.

// The kinds of rows, the fates of copies and the roles of replicas, as in Go.
const Kind = {
  send: 0, receive: 1, local: 2, timer: 3, ask: 4, answer: 5, apply: 6, crash: 7, restart: 8, pause: 9,
  resume: 10, halt: 11, panic: 12, clock: 13, note: 14, mark: 15,
}
const Fate = { arrived: 0, lost: 1, underWay: 2 }
const Flag = { another: 1, late: 2 }
const Role = { absent: 0, down: 1, follower: 2, preCandidate: 3, candidate: 4, leader: 5, nonvoter: 6, damaged: 7 }
const NONE = 0

// The families of messages, which have a colour and a filter each.
const families = ['election', 'replication', 'heartbeat', 'snapshot', 'client', 'other']
const familyOfWord = {
  RequestPreVote: 0, GrantPreVote: 0, RefusePreVote: 0, RequestVote: 0, GrantVote: 0, RefuseVote: 0, TimeoutNow: 0,
  Outdated: 0, AskTerm: 0, TellTerm: 0, TellDamage: 0,
  AppendEntries: 1, AcceptEntries: 1, RejectEntries: 1,
  Heartbeat: 2, AcceptHeartbeat: 2, Quiesce: 2, AcceptQuiesce: 2, Beat: 2,
  OfferSnapshot: 3, AskPiece: 3, Piece: 3,
  Request: 4, Response: 4, command: 4, reply: 4, ending: 4,
}

class Run {
  constructor(head, t) {
    this.head = head
    this.end = Math.max(head.end, 1)
    this.rowTexts = new Texts(head.names.forms, t['text form'], t['text numbers'])
    this.callTexts = new Texts(head.names.callForms, t['call text form'], t['call text numbers'])
    this.readRows(t)
    this.readCopies(t)
    this.readStates(t)
    this.findElections()
    this.readCalls(t)
    this.words = head.names.words
    this.family = Uint8Array.from(this.words, (w) => familyOfWord[w] ?? 5)
  }

  readRows(t) {
    const timelineOf = Int16Array.from(this.head.actors, (a) => a.timeline)
    this.rows = t['row at'].length
    this.at = t['row at']
    this.kind = Uint8Array.from(t['row kind'])
    this.actor = Uint32Array.from(t['row actor'])
    this.other = Uint32Array.from(t['row other'])
    this.group = Uint16Array.from(t['row group'])
    this.word = Uint16Array.from(t['row word'])
    this.timeline = Int16Array.from(this.actor, (a) => timelineOf[a])
    this.otherTimeline = Int16Array.from(this.other, (a) => timelineOf[a])
    this.cause = Uint32Array.from(t['row cause'], (back, i) => (back ? i - back : NONE))
    this.applied = t['row applied']
    this.groups = [...new Set(this.group)].filter((g) => g).sort((a, b) => a - b)
    this.linkRows()
  }

  // linkRows links each row to the previous row of the same actor since its node started, and indexes
  // the applied entries. A crash is linked to its node's last row. A restart is linked to the crash,
  // because the disk carries state across it.
  linkRows() {
    this.before = new Uint32Array(this.rows)
    this.applies = new Map() // "timeline group" to {at, index}
    const last = new Uint32Array(this.head.actors.length)
    const born = new Uint32Array(this.head.timelines.length)
    const latest = new Uint32Array(this.head.timelines.length)
    let n = 0
    for (let i = 1; i < this.rows; i++) {
      const a = this.actor[i]
      const timeline = this.timeline[i]
      this.before[i] = timeline < 0 ? NONE : this.kind[i] === Kind.crash ? latest[timeline] : Math.max(last[a], born[timeline])
      last[a] = latest[timeline] = i
      if (this.kind[i] === Kind.restart) {
        born[timeline] = i
        this.forgetApplied(i)
      }
      if (this.kind[i] === Kind.apply) this.addApplied(i, this.applied[n++])
    }
  }

  addApplied(row, index) {
    const key = this.timeline[row] + ' ' + this.group[row]
    let list = this.applies.get(key)
    if (!list) this.applies.set(key, (list = { at: [], index: [] }))
    list.at.push(this.at[row])
    list.index.push(index)
  }

  // forgetApplied marks the applied indexes of a node's replicas as unknown when the node starts. The
  // next entry that each replica applies reveals its index.
  forgetApplied(row) {
    for (const [key, list] of this.applies) {
      if (!key.startsWith(this.timeline[row] + ' ')) continue
      list.at.push(this.at[row])
      list.index.push(null)
    }
  }

  readCopies(t) {
    this.copies = t['copy sent'].length
    this.copySent = Uint32Array.from(t['copy sent'])
    this.copyFate = Uint8Array.from(t['copy fate'])
    this.copyFlags = Uint8Array.from(t['copy flags'])
    this.copyFrom = Float64Array.from(this.copySent, (row) => this.at[row])
    this.copyTo = Float64Array.from(t['copy took'], (d, i) => this.copyFrom[i] + d)
    this.copyRow = Uint32Array.from(t['copy handled'], (ahead, i) => (ahead ? this.copySent[i] + ahead : NONE))
    this.copyBlame = Uint16Array.from(t['copy blame'])
    this.copyOf = new Map() // the copy that each row received
    this.longest = this.head.late
    this.slow = [] // copies that took longer than this.longest
    for (let i = 0; i < this.copies; i++) {
      if (this.copyRow[i]) this.copyOf.set(this.copyRow[i], i)
      if (this.copyTo[i] - this.copyFrom[i] > this.longest) this.slow.push(i)
    }
  }

  readStates(t) {
    this.replicas = new Map() // "timeline group" to {timeline, group, at, role, term}
    for (let i = 0; i < t['state at'].length; i++) {
      const timeline = t['state timeline'][i]
      const group = t['state group'][i]
      const key = timeline + ' ' + group
      let r = this.replicas.get(key)
      if (!r) this.replicas.set(key, (r = { timeline, group, at: [], role: [], term: [] }))
      r.at.push(t['state at'][i])
      r.role.push(t['state role'][i])
      r.term.push(t['state term'][i])
    }
    this.highest = Object.fromEntries(this.groups.map((g) => [g, 1]))
    for (const [key, list] of this.applies) {
      const group = Number(key.split(' ')[1])
      this.highest[group] = list.index.reduce((a, b) => Math.max(a, b), this.highest[group])
    }
  }

  // findElections lists the moments at which a replica became the leader, in their order. An election
  // is a failover if a fault affects the previous leader of its group.
  findElections() {
    this.elections = []
    for (const { timeline, group, at, role, term } of this.replicas.values()) {
      role.forEach((r, i) => {
        const isNew = role[i - 1] !== Role.leader || term[i - 1] !== term[i]
        if (r === Role.leader && isNew) this.elections.push({ timeline, group, at: at[i], term: term[i] })
      })
    }
    this.elections.sort((a, b) => a.at - b.at)
    const leaders = new Map()
    for (const e of this.elections) {
      const former = leaders.get(e.group)
      e.failover = former !== e.timeline && this.head.bands.some((b) => b.from <= e.at && e.at <= b.to && b.timelines.includes(former))
      leaders.set(e.group, e.timeline)
    }
  }

  readCalls(t) {
    this.calls = t['call begun'].length
    this.callFrom = t['call begun']
    this.callTo = Float64Array.from(t['call took'], (d, i) => this.callFrom[i] + d)
    this.callTimeline = Uint16Array.from(t['call timeline'])
    this.callTrack = Uint16Array.from(t['call track'])
    this.callGroup = Uint16Array.from(t['call group'])
    this.callOutcome = Uint8Array.from(t['call outcome'])
    this.callAsked = Uint32Array.from(t['call asked'])
    this.callTold = Uint32Array.from(t['call told'])
    this.callText = t['call text']
    this.callAnswer = t['call answer']
    this.tracks = new Array(this.head.timelines.length).fill(1)
    this.longestCall = 0
    for (let i = 0; i < this.calls; i++) {
      const timeline = this.callTimeline[i]
      this.tracks[timeline] = Math.max(this.tracks[timeline], this.callTrack[i] + 1)
      this.longestCall = Math.max(this.longestCall, this.callTo[i] - this.callFrom[i])
    }
  }

  // ways groups similar violations, each group under its first violation: [{violation, like}].
  ways() {
    const ways = new Map()
    for (const v of this.head.violations) {
      const way = v.check + firstLine(v.text).replace(/[0-9][0-9a-zµ.]*/g, '#')
      ways.has(way) ? ways.get(way).like++ : ways.set(way, { violation: v, like: 0 })
    }
    return [...ways.values()]
  }

  // text returns the text of a row. A received packet has the text of the row that sent it.
  text(row) {
    const sent = this.kind[row] === Kind.receive && this.cause[row]
    return this.rowTexts.get(sent || row)
  }

  callLine(i) {
    const answer = this.callTexts.get(this.callAnswer[i])
    const outcome = this.head.names.outcomes[this.callOutcome[i]]
    return this.callTexts.get(this.callText[i]) + ' → ' + (this.callOutcome[i] === 1 ? answer : outcome)
  }

  // stateAt returns the state of a replica at a time.
  stateAt(timeline, group, time) {
    const r = this.replicas.get(timeline + ' ' + group)
    const i = r ? after(r.at, time) - 1 : -1
    if (i < 0) return { role: Role.absent, term: 0, applied: 0 }
    return { role: r.role[i], term: r.term[i], applied: this.appliedAt(timeline, group, time) }
  }

  // appliedAt returns how far a replica had applied its log, or null if that is not known.
  appliedAt(timeline, group, time) {
    const list = this.applies.get(timeline + ' ' + group)
    const i = list ? after(list.at, time) - 1 : -1
    return i < 0 ? 0 : list.index[i]
  }
}

// after returns the first position in a sorted list whose value is above x.
function after(list, x) {
  let low = 0
  let high = list.length
  while (low < high) {
    const mid = (low + high) >> 1
    if (list[mid] <= x) low = mid + 1
    else high = mid
  }
  return low
}

