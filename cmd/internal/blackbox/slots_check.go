package blackbox

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/check"
)

// The checks of cluster connections. The rules are in the section "Cluster connections" of docs/redis.md.
const (
	// RedirectsCorrect requires that MOVED and CROSSSLOT follow the rules of Redis Cluster.
	RedirectsCorrect = "redirects-correct"
	// SlotsCovered requires that every map gives each slot one master.
	SlotsCovered = "slots-covered"
	// SlotsConverge requires that the nodes of a healed cluster agree on the masters, and redirect clients to them.
	SlotsConverge = "slots-converge"
)

// surveyPause is the least time between two surveys. A node forwards commands for a second after a leader change.
const surveyPause = 500 * time.Millisecond

// A slotMap has the ranges of slots in ascending order. Adjacent ranges have different masters.
type slotMap []slotRange

type slotRange struct {
	first, last int
	master      string
}

// parseSlotMap decodes the reply of CLUSTER SLOTS, SHARDS or NODES. It leaves out what it cannot read.
func parseSlotMap(subcommand string, v reply.Value) (m slotMap) {
	var ranges []slotRange
	switch subcommand {
	case "SLOTS":
		for _, item := range v.Items {
			if words := leafTexts(item); len(words) > 3 {
				bounds := numbersIn(words[:2])
				ranges = append(ranges, slotRange{bounds[0], bounds[1], words[2] + ":" + words[3]})
			}
		}
	case "SHARDS":
		for _, shard := range v.Items {
			ranges = append(ranges, rangesOfShard(shard)...)
		}
	case "NODES":
		for line := range strings.Lines(string(v.Text)) {
			ranges = append(ranges, rangesOfNode(strings.Fields(line))...)
		}
	}
	slices.SortStableFunc(ranges, func(a, b slotRange) int { return cmp.Compare(a.first, b.first) })
	for _, r := range ranges {
		if n := len(m); n > 0 && m[n-1].master == r.master && m[n-1].last+1 == r.first {
			m[n-1].last = r.last
		} else {
			m = append(m, r)
		}
	}
	return m
}

// valueNamed returns a value of a map, which RESP2 writes as an array.
func valueNamed(v reply.Value, name string) reply.Value {
	for i := 0; i+1 < len(v.Items); i += 2 {
		if string(v.Items[i].Text) == name {
			return v.Items[i+1]
		}
	}
	return reply.Value{}
}

func rangesOfShard(shard reply.Value) (ranges []slotRange) {
	bounds := numbersIn(texts(valueNamed(shard, "slots")))
	for _, node := range valueNamed(shard, "nodes").Items {
		address := fmt.Sprintf("%s:%s", valueNamed(node, "endpoint").Text, valueNamed(node, "port").Text)
		for i := 0; i+1 < len(bounds) && string(valueNamed(node, "role").Text) == "master"; i += 2 {
			ranges = append(ranges, slotRange{bounds[i], bounds[i+1], address})
		}
	}
	return ranges
}

func rangesOfNode(words []string) (ranges []slotRange) {
	const firstRange = 8
	if len(words) < firstRange || !strings.Contains(words[2], "master") || strings.Contains(words[2], "fail") {
		return nil
	}
	address, _, _ := strings.Cut(words[1], "@")
	for _, word := range words[firstRange:] {
		bounds := numbersIn(strings.Split(word, "-"))
		ranges = append(ranges, slotRange{bounds[0], bounds[len(bounds)-1], address})
	}
	return ranges
}

// problem completes a sentence about the map, or returns the empty string.
func (m slotMap) problem() string {
	next := 0
	for _, r := range m {
		if r.first != next {
			return fmt.Sprintf("does not give slot %d exactly one master", min(next, r.first))
		}
		if !isAddress(r.master) {
			return fmt.Sprintf("has the master %q", r.master)
		}
		next = r.last + 1
	}
	if next != ring.Slots {
		return fmt.Sprintf("ends before slot %d", next)
	}
	return ""
}

func isAddress(text string) bool {
	host, port, err := net.SplitHostPort(text)
	return err == nil && host != "" && port != "0"
}

// masterOf returns the address of the master of a key, or the empty string.
func (m slotMap) masterOf(key string) string {
	slot := int(ring.Slot([]byte(key)))
	for _, r := range m {
		if r.first <= slot && slot <= r.last {
			return r.master
		}
	}
	return ""
}

// parseRedirect returns the address in an error that a node has returned for a slot. A transaction quotes the error.
func parseRedirect(text string, slot int, node string) (address, problem string) {
	_, rest, _ := strings.Cut(text, "MOVED ")
	digits, address, _ := strings.Cut(rest, " ")
	switch {
	case !isAddress(address):
		return "", "which is not a redirect"
	case digits != strconv.Itoa(slot):
		return "", fmt.Sprintf("but its slot is %d", slot)
	case address == node:
		return "", "which names the node itself"
	}
	return address, ""
}

// A slotView is what one node says about the slots.
type slotView struct {
	address string
	maps    []slotMap
	// redirects has for each key the nodes to which some commands were sent. That is the node itself if it has run them.
	redirects map[string][]string
	isHealthy bool // by CLUSTER INFO
}

func checkSlotViews(views []slotView, keys []string, at time.Duration) []check.Violation {
	if problem := slotDisagreement(views, keys); problem != "" {
		return []check.Violation{violation(SlotsConverge, at, "in the healed cluster, %s", problem)}
	}
	return nil
}

// slotDisagreement returns how the views of all running nodes differ from a settled cluster, or the empty string.
func slotDisagreement(views []slotView, keys []string) string {
	if len(views) == 0 {
		return "no node has a map"
	}
	agreed := views[0].maps[0]
	for _, r := range agreed {
		if !slices.ContainsFunc(views, func(v slotView) bool { return v.address == r.master }) {
			return fmt.Sprintf("the master %s does not answer", r.master)
		}
	}
	for _, view := range views {
		for _, m := range view.maps {
			if !slices.Equal(m, agreed) {
				return fmt.Sprintf("%s has the map %v, but %s has %v", view.address, m, views[0].address, agreed)
			}
		}
		for _, key := range keys {
			if master := agreed.masterOf(key); slices.ContainsFunc(view.redirects[key], func(to string) bool { return to != master }) {
				return fmt.Sprintf("%s sends commands on %s to %q, but the master is %s", view.address, key, view.redirects[key], master)
			}
		}
		if !view.isHealthy {
			return fmt.Sprintf("CLUSTER INFO at %s reports failing slots", view.address)
		}
	}
	return ""
}
