package slots

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/kv/reply"
)

// ShardsAddUp requires that in strict cluster mode, the counts of all nodes add up to the true number of keys and subscribers.
const ShardsAddUp = "shards-add-up"

const countedChannel = "slots:counted"

// checkSums compares the sums over all masters of a healed cluster with the standalone port, to which c connects.
func checkSums(c *driver.Client) {
	const keys = 40
	for i := range keys {
		c.Insist(driver.Write("SET", fmt.Sprint("slots:counted:", i), 1))
	}
	var problem string
	addsUp := c.Eventually(func() bool {
		c.Sleep(inspectionPause)
		s := sumInspection{Client: c}
		defer s.disconnect()
		problem = cmp.Or(s.problemOfKeys(), s.problemOfSubscribers())
		return problem == ""
	})
	if !addsUp {
		c.Failf(ShardsAddUp, "in the healed cluster, %s", problem)
	}
}

// A sumInspection uses new connections that never show that they belong to a cluster client.
type sumInspection struct {
	*driver.Client
	opened []*driver.Client
}

func (s *sumInspection) open(address string) *driver.Client {
	c := s.NewClient(driver.Options{Steady: true, Address: func() string { return address }})
	s.opened = append(s.opened, c)
	return c
}

func (s *sumInspection) disconnect() {
	for _, c := range s.opened {
		c.Disconnect()
	}
}

func (s *sumInspection) problemOfKeys() string {
	masters := readSlotMap(s.open(driver.Pick(s.Rand, s.Nodes()).Address), "SLOTS")
	whole := s.Do(driver.Read("KEYS", "*"))
	if masters == nil || !whole.OK() {
		return "the slots or the keys cannot be read"
	}
	size := 0
	for _, node := range s.Nodes() {
		c := s.open(node.Address)
		want := slices.DeleteFunc(driver.Texts(whole.Value), func(key string) bool { return masters.masterOf(key) != node.Address })
		results := c.Pipeline(driver.Read("KEYS", "*"), driver.Read("DBSIZE"), driver.Read("INFO", "keyspace"))
		slices.Sort(want)
		for _, listed := range [][]string{driver.Texts(results[0].Value), scanAll(c)} {
			slices.Sort(listed)
			if !slices.Equal(listed, want) {
				return fmt.Sprintf("%s lists the keys %q, but its slots have %q", node.Address, listed, want)
			}
		}
		own := lastNumber(results[1])
		if own > 0 && !strings.Contains(string(results[2].Text), fmt.Sprintf("db0:keys=%d,", own)) {
			return fmt.Sprintf("%s has %d keys, but INFO reports %q", node.Address, own, results[2].Text)
		}
		size += own
	}
	if size != len(whole.Items) {
		return fmt.Sprintf("DBSIZE adds up to %d, but there are %d keys", size, len(whole.Items))
	}
	return ""
}

// scanAll returns the keys of a scan, up to its first error.
func scanAll(c *driver.Client) (keys []string) {
	for cursor := ""; cursor != "0"; {
		page := c.Do(driver.Read("SCAN", cmp.Or(cursor, "0"), "COUNT", 1+c.Rand.IntN(20)))
		if len(page.Items) != 2 {
			break
		}
		cursor, keys = string(page.Items[0].Text), append(keys, driver.Texts(page.Items[1])...)
	}
	return keys
}

// problemOfSubscribers subscribes at two random ports, and requires that each port counts only its own subscribers.
func (s *sumInspection) problemOfSubscribers() string {
	var addresses []string
	for _, node := range s.Nodes() {
		addresses = append(addresses, node.Address, node.ReplicaAddress)
	}
	subscribers := map[string]int{}
	for range 2 {
		c := s.open(driver.Pick(s.Rand, addresses))
		if !c.Connect() || !c.Converse(func(reply.Value) bool { return true }, driver.Read("SUBSCRIBE", countedChannel)) {
			return "a client cannot subscribe"
		}
		subscribers[c.ConnectedTo]++
	}
	for _, address := range addresses {
		commands := []driver.Command{driver.Read("PUBSUB", "NUMSUB", countedChannel), driver.Write("PUBLISH", countedChannel, "m")}
		for i, r := range s.open(address).Pipeline(commands...) {
			if lastNumber(r) != subscribers[address] {
				return fmt.Sprintf("%s returned %s at %s, which has %d subscribers", commands[i], driver.Show(r.Value), address, subscribers[address])
			}
		}
	}
	return ""
}

// lastNumber returns the number with which a reply ends, or zero if the command has failed.
func lastNumber(r driver.Result) int {
	words := driver.LeafTexts(r.Value)
	if !r.OK() || len(words) == 0 {
		return 0
	}
	return driver.NumbersIn(words[len(words)-1:])[0]
}
