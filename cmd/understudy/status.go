package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/terminal"
	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

func newStatus() *cobra.Command {
	var f clientFlags
	var asJSON, replicas, check bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the state of the cluster's nodes, partitions and replicas",
		Long: `Query every node and print the state of the cluster. Warnings come first, followed by the
nodes, the partitions, the work across partitions and any replica moves in progress. The
REPLICAS column shows each replica as NODE:ROLE@INDEX, where INDEX is the last log entry
that it has applied.

With --check, the exit code is 1 if there is a warning or a node is not up. To check a
single node, use 'understudy ready'.`,
		Args: exactly(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return f.with(cmd.Context(), cmd.ErrOrStderr(), func(ctx context.Context, c *client.Client) error {
				s := newClusterStatus(observe(ctx, c))
				print := func() error { return s.print(cmd.OutOrStdout(), replicas) }
				if asJSON {
					print = func() error { return json.NewEncoder(cmd.OutOrStdout()).Encode(s) }
				}
				if err := print(); err != nil || !check || s.sound() {
					return err
				}
				return &exitError{code: exitFailure}
			})
		},
	}
	f.add(cmd.Flags())
	cmd.Flags().BoolVar(&asJSON, "json", false, "print the result as JSON")
	cmd.Flags().BoolVar(&replicas, "replicas", false, "also print one line per replica")
	cmd.Flags().BoolVar(&check, "check", false, "exit with code 1 if there is a warning or a node is not up")
	return cmd
}

// A clusterStatus is what all nodes said of themselves.
type clusterStatus struct {
	Cluster    uint64            `json:"cluster"`
	Epoch      uint64            `json:"epoch"`
	Warnings   []string          `json:"warnings"`
	Nodes      []nodeStatus      `json:"nodes"`
	Partitions []partitionStatus `json:"partitions"`
	Directory  *directoryStatus  `json:"directory,omitempty"` // once it has started
	Moves      []moveStatus      `json:"moves"`
	Level      levelStatus       `json:"featureLevel"`
	Rounds     *roundsStatus     `json:"rounds,omitempty"`
}

type directoryStatus struct {
	Leader   uint64          `json:"leader"`
	Term     uint64          `json:"term"`
	Replicas []replicaStatus `json:"replicas"`
}

// groups returns the partitions, and the directory as if it were one more.
func (s clusterStatus) groups() []partitionStatus {
	d := s.Directory
	if d == nil {
		return s.Partitions
	}
	return append(slices.Clip(s.Partitions), partitionStatus{Partition: ring.Directory, Leader: d.Leader, Term: d.Term, Replicas: d.Replicas})
}

// sound reports whether nothing needs attention.
func (s clusterStatus) sound() bool {
	down := func(n nodeStatus) bool { return n.State != "up" }
	return len(s.Warnings) == 0 && !slices.ContainsFunc(s.Nodes, down)
}

type nodeStatus struct {
	ID      uint64 `json:"id"`
	Address string `json:"address"`
	Redis   string `json:"redis"`
	// ReplicaAddress is the address of its replica port, if it has one.
	ReplicaAddress string `json:"replicaAddress,omitempty"`
	State          string `json:"state"` // up, leaving, recovering, waiting, or no answer
	// OpenPorts accept clients without any credentials: peer, redis, or both.
	OpenPorts []string `json:"openPorts,omitempty"`
	// UsersBypassed says that the cluster has Redis users while the node's peer port is open.
	UsersBypassed bool `json:"usersBypassed,omitempty"`
	// UsersUnconfirmed says that the node refuses Redis clients, because its users may be outdated.
	UsersUnconfirmed bool `json:"usersUnconfirmed,omitempty"`
	// Damaged says that the journal had lost something when the node started.
	Damaged bool `json:"damaged,omitempty"`
	// Stuck says that the disk of the node does not answer.
	Stuck bool `json:"stuck,omitempty"`
	// Full says that it has reached --max-memory.
	Full bool `json:"full,omitempty"`
	// Disk describes its volume.
	Disk *diskStatus `json:"disk,omitempty"`
	// Forgetful says that its notes of the disks of the others are damaged, Forgotten
	// whose it has lost.
	Forgetful bool     `json:"forgetful,omitempty"`
	Forgotten []uint64 `json:"forgotten,omitempty"`

	// The other fields are what the map says of the node.

	Zone       string  `json:"zone,omitempty"`
	Membership string  `json:"membership"` // active, joining, draining or removing
	Replaces   uint64  `json:"replaces,omitempty"`
	Down       bool    `json:"down,omitempty"`
	Dead       bool    `json:"dead,omitempty"`
	DeadIn     seconds `json:"deadInSeconds,omitempty"`
}

type partitionStatus struct {
	Partition int             `json:"partition"`
	FirstSlot uint16          `json:"firstSlot"`
	LastSlot  uint16          `json:"lastSlot"`
	Leader    uint64          `json:"leader"` // zero if no replica that answered leads
	Term      uint64          `json:"term"`
	Replicas  []replicaStatus `json:"replicas"`
}

type replicaStatus struct {
	Node    uint64 `json:"node"`
	Role    string `json:"role"`
	Term    uint64 `json:"term"`
	Commit  uint64 `json:"commit"`
	Applied uint64 `json:"applied"`
	Keys    uint64 `json:"keys"`
	Hash    string `json:"hash"`
	// Snapshot is the index of the newest, zero if there is none; LogBytes is what the
	// log weighs that is kept in memory.
	Snapshot uint64 `json:"snapshot"`
	LogBytes int    `json:"logBytes"`
	// Members are those that the replica has, if they are not those of the map.
	Members string `json:"members,omitempty"`
	// Damaged says that it has lost something, and does not vote until the others have
	// repaired it; Stopped, why it takes no part in its group.
	Damaged bool   `json:"damaged,omitempty"`
	Stopped string `json:"stopped,omitempty"`
	// Alone says that the map names no other replica.
	Alone bool `json:"alone,omitempty"`
	// HandingOver is the node that shall lead in place of this leader.
	HandingOver uint64 `json:"handingOver,omitempty"`
	// LockAge is for how long it has held locks.
	LockAge seconds `json:"lockAgeSeconds,omitempty"`
}

func newClusterStatus(v clusterView) clusterStatus {
	s := clusterStatus{Cluster: v.Cluster, Epoch: v.Epoch, Moves: v.moves(), Level: v.levelStatus(), Rounds: v.roundsStatus()}
	replicas := map[int][]replicaStatus{}
	for _, m := range v.Members {
		s.Nodes = append(s.Nodes, v.nodeStatus(m))
		answer := v.answers[m.ID]
		for _, r := range append(slices.Clip(answer.Replicas), answer.Directory) {
			if p := wire.Partition(r.Group); v.HasGroup(p) {
				replicas[p] = append(replicas[p], newReplicaStatus(m.ID, r, v.OwnersOf(p)))
			}
		}
	}
	for p := range v.Partitions() {
		first, last := v.SlotsOf(p)
		s.Partitions = append(s.Partitions, newPartitionStatus(p, first, last, replicas[p]))
	}
	if v.Bootstrapped() {
		d := newPartitionStatus(ring.Directory, 0, 0, replicas[ring.Directory])
		s.Directory = &directoryStatus{d.Leader, d.Term, d.Replicas}
	}
	s.Warnings = append(append(v.warnings(), slices.Concat(v.levelWarnings(), v.lockWarnings())...), s.warnings()...)
	return s
}

// noAnswer is the state of a node that gave none.
const noAnswer = "no answer"

func (v clusterView) nodeStatus(m ring.Member) nodeStatus {
	n := nodeStatus{
		ID: m.ID, Address: m.Address, Redis: m.Redis, ReplicaAddress: m.Replica, State: "up",
		Zone: m.Zone, Membership: m.State.String(), Replaces: m.Replaces, Down: m.Down, Dead: v.Dead(m),
	}
	if n.Down && !n.Dead {
		n.DeadIn = seconds(math.Ceil((v.Settings.Grace - m.Downtime).Seconds()))
	}
	answer, answered := v.answers[m.ID]
	n.OpenPorts, n.UsersBypassed = openPortsOf(answer), answer.Users > 0 && answer.PeerPortOpen
	n.UsersUnconfirmed = answer.UsersUnconfirmed
	switch {
	case !answered:
		n.State = noAnswer
	case answer.Waiting:
		n.State = "waiting"
	case !answer.Recovered:
		n.State = "recovering"
	case answer.Leaving:
		n.State = "leaving"
	}
	n.Damaged, n.Stuck, n.Full, n.Forgetful = answer.Damaged, answer.Stuck, answer.Full, answer.Forgetful
	n.Disk = newDiskStatus(answer.Disk)
	for _, h := range answer.Hearings {
		if h.Forgotten {
			n.Forgotten = append(n.Forgotten, uint64(h.Node))
		}
	}
	return n
}

// describe says how a node is, and what is to become of it.
func (n nodeStatus) describe() string {
	parts := []string{n.State}
	switch {
	case n.Dead:
		parts = append(parts, "dead")
	case n.Down:
		parts = append(parts, fmt.Sprint("dead in ", n.DeadIn))
	}
	if n.Membership != ring.Active.String() {
		parts = append(parts, n.Membership)
	}
	if n.Replaces != 0 {
		parts = append(parts, fmt.Sprint("replaces ", n.Replaces))
	}
	return strings.Join(parts, ", ")
}

func newReplicaStatus(id uint64, s message.Status, owners []ring.NodeID) replicaStatus {
	return replicaStatus{
		Node: id, Role: roleOf(s), Term: uint64(s.Raft.Vote.Term), Commit: uint64(s.Raft.Commit),
		Applied: uint64(s.Raft.Delivered), Keys: s.Summary.Items, Hash: fmt.Sprintf("%016x", s.Summary.Hash),
		Snapshot: uint64(s.Raft.Snapshot), LogBytes: s.Raft.LogBytes, Members: strangers(s.Raft.Configuration, owners),
		Alone: len(owners) == 1, Damaged: s.Raft.Damaged, Stopped: s.Stopped, HandingOver: uint64(s.Raft.TransferTarget),
		LockAge: seconds(s.Locks.Age.Seconds()),
	}
}

// roleOf is the role of a replica that takes part in its group.
func roleOf(s message.Status) string {
	if s.Stopped != "" {
		return "stopped"
	}
	return s.Raft.Role.String()
}

// strangers describes a configuration, unless it is simply that the owners vote.
func strangers(c raft.Configuration, owners []ring.NodeID) string {
	settled := len(c.Outgoing)+len(c.Learners)+len(c.Target) == 0
	same := func(a raft.ID, b ring.NodeID) bool { return uint64(a) == b }
	if len(c.Voters) == 0 || settled && slices.EqualFunc(c.Voters, slices.Sorted(slices.Values(owners)), same) {
		return ""
	}
	return c.String()
}

// newPartitionStatus finds the leader: of those that say so, the one of the newest
// term.
func newPartitionStatus(p int, first, last uint16, replicas []replicaStatus) partitionStatus {
	s := partitionStatus{Partition: p, FirstSlot: first, LastSlot: last, Replicas: replicas}
	for _, r := range replicas {
		if r.Role == raft.Leader.String() && r.Term >= s.Term {
			s.Leader, s.Term = r.Node, r.Term
		}
	}
	return s
}

// A warning is something about replicas of one node that needs attention. It is told
// once for all of them.
type warning struct {
	node uint64
	text string
}

// warnings lists what needs attention in the answers of the nodes.
func (s clusterStatus) warnings() []string {
	list := []string{}
	for _, n := range s.Nodes {
		n.Full = n.Full && s.Level.Level >= kv.TypesLevel // below that, levelWarnings says that it refuses nothing
		list = append(list, n.warnings()...)
	}
	concerns := map[warning][]int{}
	for _, p := range s.groups() {
		if p.Leader == 0 && p.Partition != ring.Directory {
			c := warning{0, "no leader among the reachable replicas"}
			concerns[c] = append(concerns[c], p.Partition)
		}
		for _, r := range p.Replicas {
			if text := r.concern(); text != "" {
				c := warning{r.Node, text}
				concerns[c] = append(concerns[c], p.Partition)
			}
		}
	}
	for c, partitions := range concerns {
		list = append(list, c.describe(partitions))
	}
	slices.Sort(list)
	return list
}

// warnings lists what of a node itself needs attention.
func (n nodeStatus) warnings() (list []string) {
	say := func(format string, args ...any) {
		list = append(list, fmt.Sprintf("node %d"+format, append([]any{n.ID}, args...)...))
	}
	if n.State == "waiting" {
		say(" is waiting for other nodes to confirm that it has not used a different disk before: check that its data directory is correct")
	}
	if n.UsersUnconfirmed {
		say(" refuses Redis clients, because its users may be outdated: start a majority of the directory group")
	}
	if n.Damaged {
		say(" started with a damaged journal: see its log for details, and check the disk")
	}
	if text := n.Disk.warning(); text != "" {
		say(": %s", text)
	}
	if n.Stuck {
		say(": its disk is not responding, so it cannot acknowledge writes: check the disk, or stop the node")
	}
	if n.Full {
		say(" has reached --max-memory, so its partitions reject writes that need more memory: delete keys, add nodes, or raise the limit")
	}
	switch {
	case len(n.Forgotten) > 0:
		say(": its record of other nodes' disks is damaged, so it would not notice if %s restarted with a different disk: check the disk", numbered("node", n.Forgotten))
	case n.Forgetful:
		say(": its record of other nodes' disks is damaged, but nothing essential was lost: check the disk")
	}
	return list
}

func (r replicaStatus) concern() string {
	switch {
	case r.Stopped != "":
		return "replica stopped: " + r.Stopped
	case r.Damaged && r.Alone:
		return "damaged, and there is no other replica to repair it from"
	case r.Damaged:
		return "damaged, and cannot vote until the other replicas have repaired it"
	}
	return ""
}

func (c warning) describe(partitions []int) string {
	where := groupNames(partitions)
	if c.node == 0 {
		return where + ": " + c.text
	}
	return fmt.Sprintf("node %d, %s: %s", c.node, where, c.text)
}

// numbered names things of one kind by their numbers, which grow.
func numbered[N int | uint64](kind string, numbers []N) string {
	if len(numbers) > 1 {
		kind += "s"
	}
	return kind + " " + ranges(numbers)
}

// ranges prints numbers that grow as 0-3,5.
func ranges[N int | uint64](numbers []N) string {
	var parts []string
	for i := 0; i < len(numbers); {
		first := i
		for i++; i < len(numbers) && numbers[i] == numbers[i-1]+1; i++ {
		}
		part := fmt.Sprint(numbers[first])
		if i-first > 1 {
			part += fmt.Sprintf("-%d", numbers[i-1])
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, ",")
}

func (n nodeStatus) hasReplicaPort() bool { return n.ReplicaAddress != "" }

// A replicaColumn says whether a table of nodes has a column for replica ports. It is the last column, so that
// scripts find the others in the same place either way.
type replicaColumn bool

const replicaHeading = "REPLICA-PORT"

func (shown replicaColumn) cell(text string) string {
	if !shown {
		return ""
	}
	return "\t" + textCell(text)
}

// print writes for people; if they ask for it, with a line for each replica.
func (s clusterStatus) print(out io.Writer, replicas bool) error {
	printWarnings(out, s.Warnings)
	if len(s.Level.Older) > 0 && len(s.Level.Silent) == 0 {
		fmt.Fprintf(out, "NOTE  %v\n\n", s.Level)
	}
	printBypassedUsers(out, s.Nodes)
	printOpenPorts(out, s.Nodes)
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	ports := replicaColumn(slices.ContainsFunc(s.Nodes, nodeStatus.hasReplicaPort))
	fmt.Fprintf(w, "NODE\tADDRESS\tREDIS\tSTATE%s\n", ports.cell(replicaHeading))
	for _, n := range s.Nodes {
		fmt.Fprintf(w, "%d\t%s\t%s\t%s%s\n", n.ID, textCell(n.Address), textCell(n.Redis), n.describe(), ports.cell(n.ReplicaAddress))
	}
	fmt.Fprintf(w, "\nPARTITION\tSLOTS\tLEADER\tTERM\tCOMMIT\tKEYS\tREPLICAS\n")
	for _, p := range s.groups() {
		slots := fmt.Sprintf("%d-%d", p.FirstSlot, p.LastSlot)
		if p.Partition == ring.Directory {
			slots = "-"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\n", groupCell(p.Partition), slots, p.columns())
	}
	s.Rounds.print(w)
	printMoves(w, s.Moves)
	if replicas {
		fmt.Fprintf(w, "\nPARTITION\tNODE\tROLE\tTERM\tAPPLIED\tSNAPSHOT\tLOG BYTES\tKEYS\tHASH\tREMARKS\n")
		for _, p := range s.groups() {
			for _, r := range p.Replicas {
				fmt.Fprintf(w, "%s\t%s\n", groupCell(p.Partition), r.columns())
			}
		}
	}
	return w.Flush()
}

func printWarnings(out io.Writer, warnings []string) {
	for _, text := range warnings {
		fmt.Fprintf(out, "WARNING  %s\n", terminal.Printable(text))
	}
	if len(warnings) > 0 {
		fmt.Fprintln(out)
	}
}

func printMoves(w *tabwriter.Writer, moves []moveStatus) {
	if len(moves) > 0 {
		fmt.Fprintf(w, "\nMOVING\tFROM\tTO\tSTATE\n")
	}
	nodes := func(ids []uint64) string { return ranges(slices.Sorted(slices.Values(ids))) }
	for _, m := range moves {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", groupCell(m.Partition), nodes(m.From), nodes(m.To), textCell(m.Waits))
	}
}

func groupCell(p int) string {
	if p == ring.Directory {
		return "directory"
	}
	return fmt.Sprint(p)
}

// textCell returns text for a table in which no cell is empty.
func textCell(text string) string { return cmp.Or(terminal.Printable(text), "-") }

// columns is the part of a row that depends on the leader.
func (p partitionStatus) columns() string {
	var replicas []string
	leader := replicaStatus{}
	for _, r := range p.Replicas {
		replicas = append(replicas, r.brief())
		if r.Node == p.Leader {
			leader = r
		}
	}
	name := "none"
	if p.Leader != 0 {
		name = fmt.Sprint(p.Leader)
	}
	return fmt.Sprintf("%s\t%d\t%d\t%d\t%s", name, leader.Term, leader.Commit, leader.Keys, strings.Join(replicas, " "))
}

func (r replicaStatus) brief() string {
	text := fmt.Sprintf("%d:%s@%d", r.Node, r.Role, r.Applied)
	if r.Damaged {
		text += "(damaged)"
	}
	return text
}

// columns is all there is to say of a replica.
func (r replicaStatus) columns() string {
	return fmt.Sprintf("%d\t%s\t%d\t%d\t%d\t%d\t%d\t%s\t%s",
		r.Node, r.Role, r.Term, r.Applied, r.Snapshot, r.LogBytes, r.Keys, r.Hash, textCell(r.remarks()))
}

func (r replicaStatus) remarks() string {
	var list []string
	if r.Damaged {
		list = append(list, "damaged")
	}
	if r.HandingOver != 0 {
		list = append(list, fmt.Sprintf("transferring leadership to node %d", r.HandingOver))
	}
	if r.LockAge > 0 {
		list = append(list, fmt.Sprint("keys locked for ", r.LockAge))
	}
	if r.Members != "" {
		list = append(list, "members "+r.Members)
	}
	if r.Stopped != "" {
		list = append(list, r.Stopped)
	}
	return strings.Join(list, "; ")
}
