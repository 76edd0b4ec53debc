package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/internal/plural"
	"github.com/understudy-kv/understudy/sim/plan"
)

// faultTexts describes the strikes of each kind. A kind without an entry is described when its effect shows, such as
// when a node goes down or is paused.
var faultTexts = map[plan.FaultKind]func(plan.Strike) string{
	plan.Crash:       tellCrash,
	plan.Pause:       nil,
	plan.CrashClient: nil,
	plan.Stop:        faultText("%s began a graceful shutdown"),
	plan.Isolate:     tellIsolation,
	plan.CloseClient: func(s plan.Strike) string { return fmt.Sprintf("client %d was closed", s.Target.Client) },
	plan.Split: func(s plan.Strike) string {
		return fmt.Sprintf("the network was partitioned into %v%s", s.Sides, during(s))
	},
	plan.CutLink: func(s plan.Strike) string {
		return fmt.Sprintf("packets from %s to node %d were dropped%s", nodeName(s), s.To, during(s))
	},
	plan.CutPair: func(s plan.Strike) string {
		return fmt.Sprintf("packets between %s and node %d were dropped%s", nodeName(s), s.To, during(s))
	},
	plan.CutClient: func(s plan.Strike) string {
		return fmt.Sprintf("packets between client %d and node %d were dropped%s", s.Struck, s.To, during(s))
	},
	plan.Swizzle: func(s plan.Strike) string {
		return "the nodes were disconnected one by one and reconnected in a different order" + during(s)
	},
	plan.Clog: lastingFaultText("packets from other nodes to %s were delayed"),
	plan.ClogLink: func(s plan.Strike) string {
		return fmt.Sprintf("packets from %s to node %d were delayed%s", nodeName(s), s.To, during(s))
	},
	plan.Stall:           lastingFaultText("%s stalled (paused, then reachable only by clients)"),
	plan.Suspend:         lastingFaultText("%s suspended (paused with its clocks, then reachable only by clients)"),
	plan.SlowNode:        lastingFaultText("%s became slow"),
	plan.SlowDisk:        lastingFaultText("the disk of %s became slow"),
	plan.StickDisk:       lastingFaultText("the disk of %s hung"),
	plan.ExhaustFiles:    lastingFaultText("%s could not open files"),
	plan.FailSync:        faultText("the next disk sync on %s was set to fail"),
	plan.FailAppend:      faultText("the next log append on %s was set to fail"),
	plan.FailFile:        faultText("the next file write on %s was set to fail"),
	plan.FailRead:        faultText("%s was killed, and its first read after the restart was set to fail"),
	plan.CrowdDisk:       lastingFaultText("another process filled the volume of %s"),
	plan.FillDisk:        faultText("the disk of %s was nearly full"),
	plan.Corrupt:         faultText("a synced record on %s was corrupted"),
	plan.Misdirect:       faultText("a synced record on %s was written over another record"),
	plan.LoseLog:         faultText("the newest journal generation on %s was lost"),
	plan.CorruptSnapshot: faultText("a snapshot on %s was corrupted while the node was down"),
	plan.RotSnapshot:     faultText("a snapshot on %s was corrupted"),
	plan.LoseSnapshot:    faultText("a snapshot on %s was lost"),
	plan.Wipe:            faultText("the disk of %s was wiped"),
	plan.StaleDisk:       lastingFaultText("%s was set to run on an older copy of its disk"),
	plan.JumpClock: func(s plan.Strike) string {
		return fmt.Sprintf("the wall clock of %s jumped by %v", nodeName(s), s.By)
	},
	plan.DriftClock: func(s plan.Strike) string {
		return fmt.Sprintf("the clocks of %s were set to drift by %d ppm", nodeName(s), s.Drift)
	},
	plan.Transfer: tellTransfer,
	plan.ChangeMembers: func(s plan.Strike) string {
		return fmt.Sprintf("%s was asked to set voters %v and learners %v for partition %d", nodeName(s), s.Voters, s.Learners, s.Target.LeaderOf)
	},
	plan.Join:         func(plan.Strike) string { return "a new node asked to join" },
	plan.Drain:        faultText("an operator asked to drain %s"),
	plan.Remove:       faultText("an operator asked to remove %s"),
	plan.Lead:         faultText("an operator asked %s to lead"),
	plan.SwitchMaster: faultText("a front end made %s the Sentinel master"),
	plan.Avoid:        faultText("an operator asked to avoid %s as a leader"),
	plan.Keep:         faultText("an operator asked to keep %s"),
	plan.Replace:      faultText("a new node asked to replace %s"),
	plan.LoseNode:     tellLoss,
	plan.LoseVolume:   faultText("%s lost its volume, and a new node was scheduled to join at its address"),
	plan.ChangeFactor: func(s plan.Strike) string {
		return fmt.Sprintf("an operator asked for a replication factor of %d", s.Factor)
	},
	plan.ChangePartitions: tellResize,
	plan.MoveReplica:      faultText("an operator moved a replica off %s"),
	plan.MoveLeader:       faultText("an operator asked %s to lead a partition"),
	plan.PauseBalancing:   func(s plan.Strike) string { return "an operator turned balancing off" + during(s) },
	plan.ChangeDirectory:  func(plan.Strike) string { return "an operator changed the placement of the directory group" },
	plan.ChangeRules:      func(plan.Strike) string { return "an operator added or removed a prefix rule" },
	plan.ChangeUsers:      func(plan.Strike) string { return "an operator asked to add a user" },
	plan.Upgrade:          tellUpgrade,
	plan.Trial:            lastingFaultText("an upgrade ran on trial, with %s holding the feature level"),
	plan.RollBack:         func(s plan.Strike) string { return nodeName(s) + " ran an older release" + during(s) },
}

func tellResize(s plan.Strike) string {
	text := "an operator asked for " + plural.Count(s.Partitions, "partition")
	if s.Reverts {
		text += during(s)
	}
	return text
}

// faultLines returns a story line for each strike of a plan that hit a target.
func faultLines(p plan.Plan) (lines []*line) {
	for _, s := range p.Strikes {
		tell := faultTexts[s.Kind]
		if s.Struck == 0 || tell == nil {
			continue
		}
		w := faultSeen
		if s.Kind == plan.Crash {
			w = detail // the effect gets its own line when it shows
		}
		if text := tell(s); text != "" {
			lines = append(lines, &line{s.At, w, text})
		}
	}
	return lines
}

// faultText returns a function that inserts the name of the strike's node into a text.
func faultText(text string) func(plan.Strike) string {
	return func(s plan.Strike) string { return strings.Replace(text, "%s", nodeName(s), 1) }
}

// lastingFaultText is like faultText, and adds the strike's duration.
func lastingFaultText(text string) func(plan.Strike) string {
	return func(s plan.Strike) string { return faultText(text)(s) + during(s) }
}

// nodeName names the node that a strike has hit, or else its target.
func nodeName(s plan.Strike) string {
	if s.Struck == 0 && s.Target.Dynamic() {
		return roleName(s.Target)
	}
	return fmt.Sprintf("node %d", cmp.Or(s.Struck, s.Target.Node))
}

// roleName names the role by which a target selects its node.
func roleName(t plan.Target) string {
	if t.Master {
		return "the Sentinel master"
	}
	return "the leader of " + groupName(t)
}

// groupName names the group whose leader a target selects.
func groupName(t plan.Target) string { return ring.GroupName(t.Group()) }

func during(s plan.Strike) string { return fmt.Sprintf(" for %v", s.For.Round(time.Millisecond)) }

// Faults describes the strikes of a plan, one per line.
func Faults(p plan.Plan) (lines []string) {
	for _, s := range p.Strikes {
		var text string
		switch s.Kind {
		case plan.Crash:
			text = nodeName(s) + " crashed"
			if s.AfterAppend {
				text += " right after a log write"
			}
			text += " and was down" + during(s)
		case plan.Pause:
			text = nodeName(s) + " was paused" + during(s)
		case plan.CrashClient:
			text = fmt.Sprintf("client %d crashed and was down%s", s.Target.Client, during(s))
		default:
			text = faultTexts[s.Kind](s)
		}
		node := nodeName(s)
		if s.Struck != 0 && s.Target.Dynamic() {
			text = strings.Replace(text, node, fmt.Sprintf("%s, %s,", node, roleName(s.Target)), 1)
		}
		lines = append(lines, fmt.Sprintf("at %.3f s %s", s.At.Seconds(), text))
	}
	return lines
}

// tellCrash describes a planned crash.
func tellCrash(s plan.Strike) string {
	switch {
	case s.AfterAppend:
		return fmt.Sprintf("%s was set to crash %s after its next log append", nodeName(s), plural.Count(s.After, "side effect"))
	case s.After == 0:
		return ""
	}
	return fmt.Sprintf("%s was set to crash after %s", nodeName(s), plural.Count(s.After, "more side effect"))
}

func tellIsolation(s plan.Strike) string {
	if s.Clients {
		return nodeName(s) + " was cut off from all nodes and clients" + during(s)
	}
	return nodeName(s) + " was cut off from the other nodes (but not from clients)" + during(s)
}

func tellTransfer(s plan.Strike) string {
	text := fmt.Sprintf("%s was asked to transfer leadership of %s", nodeName(s), groupName(s.Target))
	if s.To != 0 {
		text += fmt.Sprintf(" to node %d", s.To)
	}
	return text
}

func tellLoss(s plan.Strike) string {
	text := nodeName(s) + " was lost permanently"
	if s.Then != "" {
		text += fmt.Sprintf(", and an operator was scheduled to %s it %v later", s.Then, s.For.Round(time.Millisecond))
	}
	return text
}

func tellUpgrade(s plan.Strike) string {
	text := nodeName(s) + " was upgraded from a static to an elastic cluster"
	if s.Reverts {
		text += during(s)
	}
	return text
}

// A band is a time interval that the page highlights on the timelines of the affected nodes.
type band struct {
	Timelines []int         `json:"timelines"`
	From      time.Duration `json:"from"`
	To        time.Duration `json:"to"`
	Kind      string        `json:"kind"` // such as crash
	Text      string        `json:"text"`
}

// bands records the intervals in which nodes were down or paused.
type bands struct {
	list []band
	down map[int]int // by timeline: the index of the open band, plus one
	held map[int]int
}

func (b *bands) changed(e *sim.Event, timeline int) {
	if b.down == nil {
		b.down, b.held = map[int]int{}, map[int]int{}
	}
	switch e.Kind {
	case sim.Crashed:
		b.close(b.held, timeline, e.At)
		b.open(b.down, timeline, e.At, "crash", "down: the node has lost all state except its disk")
	case sim.Restarted:
		b.close(b.down, timeline, e.At)
	case sim.Paused:
		b.open(b.held, timeline, e.At, "pause", "paused: the process is suspended, but its clock and disk keep running")
	case sim.Resumed:
		b.close(b.held, timeline, e.At)
	}
}

func (b *bands) open(which map[int]int, timeline int, at time.Duration, kind, text string) {
	b.list = append(b.list, band{Timelines: []int{timeline}, From: at, To: -1, Kind: kind, Text: text})
	which[timeline] = len(b.list)
}

func (b *bands) close(which map[int]int, timeline int, at time.Duration) {
	if i := which[timeline]; i > 0 {
		b.list[i-1].To = at
		which[timeline] = 0
	}
}

// allBands returns the recorded bands, and adds bands for the strikes and the absences of a plan. A network fault
// affects every node that it names, and every node that lost a packet to it.
func (r *Recorder) allBands(p plan.Plan) []band {
	list := append([]band{}, r.bands.list...)
	for i := range list {
		if list[i].To < 0 {
			list[i].To = r.end
		}
	}
	for _, s := range p.Strikes {
		if s.Struck == 0 || s.Kind == plan.Crash || s.Kind == plan.Pause || s.Kind == plan.CrashClient {
			continue // the strike had no target, or already has a recorded band
		}
		b := band{From: s.At, To: min(s.At+s.For, p.Duration), Kind: string(s.Kind), Text: string(s.Kind) + ": " + faultTexts[s.Kind](s)}
		struck := []int{s.Struck}
		if s.Kind.OfClient() {
			struck = nil // bands are drawn only on servers
		}
		for _, n := range append(struck, named(s)...) {
			if timeline, ran := r.timelines.byNode[actors.NodeID(n)]; ran && !slices.Contains(b.Timelines, timeline) {
				b.Timelines = append(b.Timelines, timeline)
			}
		}
		r.addVictims(&b)
		list = append(list, b)
	}
	for _, a := range p.Absent {
		if a.From == 0 || a.Kind == plan.Down || a.Kind == plan.Paused {
			continue // the absence was skipped, or already has a recorded band
		}
		list = append(list, band{
			Timelines: []int{r.timelines.of(actors.NodeID(a.Node))}, From: a.From, To: cmp.Or(a.To, r.end),
			Kind: "absent", Text: "stays unavailable: " + a.How(),
		})
	}
	return list
}

// named lists the nodes that a strike cuts off besides its target.
func named(s plan.Strike) []int {
	switch s.Kind {
	case plan.Split:
		return slices.Concat(s.Sides...)
	case plan.Swizzle:
		return s.Sides[0]
	case plan.CutLink, plan.CutPair, plan.CutClient, plan.ClogLink:
		return []int{s.To}
	}
	return nil
}

// addVictims adds the timelines on which a band's fault dropped packets to the band, and adds the affected links to its
// text.
func (r *Recorder) addVictims(b *band) {
	var links []string
	for _, c := range r.flights.copies {
		if c.fate != lost || r.flights.blames.list[c.blame] != b.Kind || c.at < b.From || c.at > b.To {
			continue
		}
		sent := r.rows.list[c.sent]
		from, to := r.timelines.actors[sent.actor].Node, r.timelines.actors[sent.other].Node
		for _, timeline := range []int{r.timelines.of(from), r.timelines.of(to)} {
			if !slices.Contains(b.Timelines, timeline) && !r.timelines.nodes[timeline].IsClient() {
				b.Timelines = append(b.Timelines, timeline)
			}
		}
		if link := from.String() + "→" + to.String(); !slices.Contains(links, link) {
			links = append(links, link)
		}
	}
	if len(links) > 0 {
		slices.Sort(links)
		b.Text += "; lost packets " + strings.Join(links, " ")
	}
}
