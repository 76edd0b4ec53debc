// controls: the bar above the diagram and the legend below it.

const byId = (id) => document.getElementById(id)

// fillHeader fills in the header that identifies the run.
function fillHeader(run) {
  const h = run.head
  byId('scenario').textContent = h.test || h.scenario
  byId('seed').textContent = (h.test ? h.scenario + ', ' : '') + 'seed ' + h.seed
  for (const view of h.test ? ['linearization', 'both'] : []) byId('tab-' + view).remove() // a Go test's run has no linearization
  byId('verdict').textContent = h.verdict
  byId('verdict').className = 'verdict ' + h.verdict
  byId('command').textContent = h.command
  byId('copy').addEventListener('click', () => copyText(h.command))
  byId('plan-text').textContent = h.plan
}

// copyText copies a text to the clipboard. A page that was opened from a file may not be allowed to,
// in which case the text is selected instead.
async function copyText(text) {
  try {
    await navigator.clipboard.writeText(text)
    byId('copy').textContent = 'copied'
    setTimeout(() => (byId('copy').textContent = 'copy'), 1200)
  } catch {
    getSelection().selectAllChildren(byId('command'))
  }
}

// fillControls builds the controls that depend on the run.
function fillControls(app) {
  const { run } = app
  const groups = [el('option', { value: 0 }, 'all partitions')]
  for (const g of run.groups) groups.push(el('option', { value: g }, groupName(g)))
  byId('group').replaceChildren(...groups)
  byId('group').addEventListener('change', (e) => {
    app.setGroup(Number(e.target.value))
    byId('canvas').focus() // so that the keyboard shortcuts work
  })
  byId('violation').hidden = !run.head.violations.length
  byId('violation').addEventListener('click', () => app.jumpToViolation())
  byId('fit').addEventListener('click', () => app.move(() => app.view.fit()))
  byId('in').addEventListener('click', () => app.move(() => app.view.zoom(0.5)))
  byId('out').addEventListener('click', () => app.move(() => app.view.zoom(2)))
  byId('scheme').addEventListener('click', () => app.toggleScheme())
  byId('ask').addEventListener('click', () => byId('help').showModal())
  byId('close').addEventListener('click', () => byId('help').close())
  byId('run').addEventListener('click', () => app.select({}))
  listenToSearch(app)
  closeMenus()
  fillKinds(app)
  fillNodes(app)
}

// closeMenus closes a menu when something else is clicked, or with Escape.
function closeMenus() {
  const close = (but) => document.querySelectorAll('.menu[open]').forEach((m) => m !== but && (m.open = false))
  document.addEventListener('pointerdown', (e) => close(e.target.closest?.('.menu')))
  document.addEventListener('keydown', (e) => e.key === 'Escape' && close(null))
}

function listenToSearch(app) {
  let wait = 0
  byId('search').addEventListener('input', (e) => {
    clearTimeout(wait)
    wait = setTimeout(() => app.search(e.target.value), 200)
  })
  byId('search').addEventListener('keydown', (e) => {
    if (e.key === 'Enter') {
      if (byId('search').value.trim().toLowerCase() !== app.filter.query) app.search(byId('search').value)
      app.nextMatch(e.shiftKey)
    }
    if (e.key === 'Escape') {
      byId('search').value = ''
      app.search('')
      byId('canvas').focus()
    }
  })
}

// check returns a labeled checkbox.
function check(text, on, change, extra = '') {
  const box = el('input', { type: 'checkbox', onchange: (e) => change(e.target.checked) })
  box.checked = on
  return el('label', { class: 'check ' + extra }, box, text)
}

// fillKinds lists the kinds of messages by family.
function fillKinds(app) {
  const { filter, run } = app
  const parts = []
  families.forEach((name, f) => {
    const words = filter.wordsOf(f)
    if (!words.length) return
    const whole = check(name, filter.family(f) === 'all', (on) => app.refilter(() => filter.setFamily(f, on)), 'family')
    whole.querySelector('input').indeterminate = filter.family(f) === 'some'
    whole.insertBefore(el('span', { class: 'swatch ' + name }), whole.lastChild)
    parts.push(whole)
    for (const w of words) {
      parts.push(check(run.words[w], !filter.hiddenWords.has(w), (on) =>
        app.refilter(() => (on ? filter.hiddenWords.delete(w) : filter.hiddenWords.add(w)))))
    }
  })
  byId('kinds').replaceChildren(...parts)
  byId('kinds-name').textContent = filter.hiddenWords.size ? 'messages (some)' : 'messages'
}

function fillNodes(app) {
  const { filter, run } = app
  const timelines = sortedTimelines(run)
  byId('nodes').replaceChildren(...timelines.map((l) =>
    check(l.name, !filter.hiddenTimelines.has(l.i), (on) =>
      app.refilter(() => (on ? filter.hiddenTimelines.delete(l.i) : filter.hiddenTimelines.add(l.i))))))
  byId('nodes-name').textContent = filter.hiddenTimelines.size ? 'timelines (some)' : 'timelines'
}

// fillTabs builds the tabs that show the diagram, the linearization, both, or the plan.
function fillTabs(app) {
  const tabs = [...document.querySelectorAll('[role=tab]')]
  const open = (tab) => {
    for (const t of tabs) {
      t.setAttribute('aria-selected', t === tab)
      t.tabIndex = t === tab ? 0 : -1
    }
    const open = tab.getAttribute('aria-controls').split(' ')
    for (const panel of document.querySelectorAll('[role=tabpanel]')) panel.hidden = !open.includes(panel.id)
    if (open.includes('linearization')) showLinearization()
    if (open.includes('diagram')) app.resize()
  }
  for (const t of tabs) {
    t.addEventListener('click', () => open(t))
    t.addEventListener('keydown', (e) => {
      const d = { ArrowRight: 1, ArrowLeft: -1 }[e.key]
      if (!d) return
      const next = tabs[(tabs.indexOf(t) + d + tabs.length) % tabs.length]
      next.focus()
      open(next)
    })
  }
}

// jump scrolls Porcupine's page to the point where the linearization fails, if there is one.
const jump = `<script>document.querySelector('#jump-link').dispatchEvent(new Event('click'))<\/script>`

// showLinearization loads Porcupine's page into its frame on first use.
async function showLinearization() {
  const frame = byId('porcupine-frame')
  if (frame.srcdoc) return
  const bytes = await unpack(byId('porcupine').textContent.trim())
  frame.srcdoc = new TextDecoder().decode(bytes).replace(/ v\d+/g, shorten) + jump
}

