// keys: keyboard shortcuts for everything that the mouse can do.

const help = [
  ['← →  or  a d', 'move in time'],
  ['↑ ↓', 'scroll through the timelines'],
  ['+ −  or  w s', 'zoom'],
  ['0', 'show the whole run'],
  ['n  p', 'next and previous event of the selected actor, or of the run'],
  ['c', 'go to the cause of the selected event'],
  ['z', 'zoom to the selected event'],
  ['v', 'go to the next violation'],
  ['[  ]', 'previous and next partition'],
  ['/', 'search; Enter and Shift+Enter step through the matches'],
  ['t', 'toggle dark mode'],
  ['?', 'this help'],
  ['Esc', 'close, or clear the selection'],
]

// keyActions returns what each key does to the app.
function keyActions(app) {
  const pan = (share) => () => app.move(() => app.view.pan(share * app.view.width))
  const zoom = (f) => () => app.move(() => app.view.zoom(f, app.focusX()))
  return {
    ArrowLeft: pan(-0.15), a: pan(-0.15), ArrowRight: pan(0.15), d: pan(0.15),
    ArrowUp: () => app.move(() => app.drawing.scrollBy(-40)),
    ArrowDown: () => app.move(() => app.drawing.scrollBy(40)),
    '+': zoom(0.6), '=': zoom(0.6), w: zoom(0.6), '-': zoom(1 / 0.6), s: zoom(1 / 0.6),
    0: () => app.move(() => app.view.fit()),
    n: () => app.step(1), p: () => app.step(-1),
    c: () => app.selection.row && app.run.cause[app.selection.row] && app.select({ row: app.run.cause[app.selection.row] }),
    z: () => app.zoomToSelection(),
    v: () => app.jumpToViolation(),
    '[': () => app.stepGroup(-1), ']': () => app.stepGroup(1),
    '/': () => document.getElementById('search').focus(),
    t: () => app.toggleScheme(),
    '?': () => document.getElementById('help').showModal(),
    Escape: () => app.select({}),
  }
}

// listenToKeys runs the actions, unless the user is typing or reading something else.
function listenToKeys(app) {
  const actions = keyActions(app)
  document.addEventListener('keydown', (e) => {
    const typing = /INPUT|SELECT|TEXTAREA/.test(e.target.tagName) || document.getElementById('help').open
    if (typing || e.ctrlKey || e.metaKey || e.altKey || document.getElementById('diagram').hidden) return
    if (/^Arrow(Up|Down)$/.test(e.key) && e.target.closest?.('#panel')) return
    const action = actions[e.key.length === 1 ? e.key.toLowerCase() : e.key]
    if (!action) return
    e.preventDefault()
    action()
  })
}

function fillHelp(list) {
  list.replaceChildren(...help.flatMap(([key, what]) => [el('dt', {}, el('kbd', {}, key)), el('dd', {}, what)]))
}

