package redis_test

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/access/acl"
	"github.com/understudy-kv/understudy/kv/internal/level"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/store"
)

// releasedLists has the checksum of the list of each released level that has one. No flag rewrites the lists, because
// they describe binaries that are already in use. A release adds checksums, and never changes one.
var releasedLists = map[uint64]uint32{
	1: 0x6360fdd5, 3: 0xe30a4522, 6: 0xabd6ed6d, 8: 0x526c3262, 11: 0xc28338e9,
}

const seeRecipe = "\nSee 'Adding a Redis command' in CONTRIBUTING.md."

// A form is a command as one feature level defines it. It is a line in that level's list.
type form struct {
	level uint64
	name  string
	arity int
	// The permissions for the first key and the other keys, and the categories. Replicas check them for scripts.
	permissions, categories string
	usage                   string
}

func (f form) String() string {
	return strings.TrimSpace(fmt.Sprintf("%s %d %s %s %s", f.name, f.arity, f.permissions, f.categories, f.usage))
}

// keywords returns the uppercase words of the usage, each once.
func (f form) keywords() []string {
	words := slices.DeleteFunc(usageToken.FindAllString(f.usage, -1), func(word string) bool { return word == strings.ToLower(word) })
	return slices.Compact(slices.Sorted(slices.Values(words)))
}

func formOf(row *redis.Command) form {
	permissions := "none"
	if row.Access != 0 {
		names := [...]string{0: "any", acl.Read: "R", acl.Write: "W", acl.ReadWrite: "RW"}
		permissions = names[acl.Needed(row.Access)]
		if row.OtherAccess != 0 {
			permissions += "," + names[acl.Needed(row.OtherAccess)]
		}
	}
	return form{row.Level, row.Name, row.Arity, permissions, strings.Join(acl.CategoriesOf(row).Names(), ","), row.Usage}
}

func listPath(l uint64) string { return fmt.Sprintf("testdata/levels/%02d.txt", l) }

// readList returns the commands that a level adds or changes. Many levels have no list.
func readList(t *testing.T, l uint64) []byte {
	text, err := os.ReadFile(listPath(l))
	if err != nil && !os.IsNotExist(err) {
		t.Fatal(err)
	}
	return text
}

// listedForms returns the forms of each listed command, oldest first.
func listedForms(t *testing.T) map[string][]form {
	forms := map[string][]form{}
	for l := uint64(level.First); l <= level.Highest; l++ {
		for line := range strings.Lines(string(readList(t, l))) {
			words := strings.Fields(line)
			if len(words) == 0 || words[0] == "#" {
				continue
			}
			if len(words) < 4 {
				t.Fatalf("%s: the line %q is too short", listPath(l), line)
			}
			arity, err := strconv.Atoi(words[1])
			if err != nil {
				t.Fatalf("%s: %v", listPath(l), err)
			}
			forms[words[0]] = append(forms[words[0]], form{l, words[0], arity, words[2], words[3], strings.Join(words[4:], " ")})
		}
	}
	return forms
}

func TestReleasedListsNeverChange(t *testing.T) {
	for l := uint64(level.First); l <= level.LastReleased; l++ {
		if sum := crc32.ChecksumIEEE(readList(t, l)); sum != releasedLists[l] {
			t.Errorf("%s has changed, but level %d is released. Undo that, and use level %d instead. Only the commit that "+
				"releases a level adds its checksum (%#x) to releasedLists.%s", listPath(l), l, unreleasedLevel(), sum, seeRecipe)
		}
	}
}

// unreleasedLevel returns the level for new commands and options. Right after a release, it has yet to be defined.
func unreleasedLevel() uint64 { return max(level.Highest, level.LastReleased+1) }

// A replica of an earlier release rejects a command or option that it does not know. If a later release ran it at the same
// level, the replicas would diverge.
func TestRowsAgreeWithReleasedLevels(t *testing.T) {
	listed := listedForms(t)
	for _, row := range redis.Table() {
		now, forms := formOf(row), listed[row.Name]
		delete(listed, row.Name)
		switch {
		case len(forms) == 0 && row.Level > level.LastReleased:
		case len(forms) == 0:
			t.Errorf("%s has level %d, which was released without it, so replicas of different releases would diverge. "+
				"Give its row level %d from kv/internal/level.%s\nIf your change is the release of level %d itself, add this line to %s instead:\n%v",
				row.Name, row.Level, unreleasedLevel(), seeRecipe, row.Level, listPath(row.Level), now)
		case forms[0].level != row.Level:
			t.Errorf("%s exists from level %d on, but its row has level %d. A row keeps its level, also when it gets a new option.%s",
				row.Name, forms[0].level, row.Level, seeRecipe)
		case forms[len(forms)-1].String() != now.String():
			last := forms[len(forms)-1]
			t.Errorf("the row of %s differs from its line in %s:\n%v\nMake the change take effect only from level %d on, and put "+
				"this line into kv/redis/%s:\n%v%s", row.Name, listPath(last.level), last, unreleasedLevel(), listPath(unreleasedLevel()), now, seeRecipe)
		}
	}
	for name, forms := range listed {
		t.Errorf("%s has no row, but logs of level %d may contain it", name, forms[0].level)
	}
}

// Wherever the lists show that a level has changed a command, a store must refuse the new form below that level.
func TestChangedCommandsWaitForTheirLevel(t *testing.T) {
	listed := listedForms(t)
	for _, row := range redis.Table() {
		forms := listed[row.Name]
		for i := 1; i < len(forms); i++ {
			old, next := forms[i-1], forms[i]
			if old.permissions != next.permissions || old.categories != next.categories {
				t.Errorf("level %d changes the permissions or categories of %s, but replicas apply them at every level", next.level, row.Name)
			}
			checkArity(t, row, old, next)
			for _, keyword := range next.keywords() {
				if !slices.Contains(old.keywords(), keyword) {
					checkOption(t, row, next, keyword)
				}
			}
		}
	}
}

// checkArity requires that a store admits new numbers of arguments to its log only from the level that allows them.
func checkArity(t *testing.T, row *redis.Command, old, next form) {
	before, after := redis.Command{Arity: old.arity}, redis.Command{Arity: next.arity}
	for n := range 16 {
		if before.Accepts(n) && !after.Accepts(n) {
			t.Errorf("%s must still accept %d arguments, because logs of level %d may contain them", row.Name, n, old.level)
		}
		if after.Accepts(n) && !before.Accepts(n) && row.DoLevelFor(n) != next.level {
			t.Errorf("%s accepts %d arguments below level %d. Set the optionLevel of its row.%s", row.Name, n, next.level, seeRecipe)
			return
		}
	}
}

// checkOption requires that commands with a keyword can succeed at the level that adds it. Below that level, the keyword
// must fare no better than an unknown word.
func checkOption(t *testing.T, row *redis.Command, f form, keyword string) {
	g, before, after, works := newGenerator(1, ""), newReplicaAt(t, f.level-1), newReplicaAt(t, f.level), false
	for _, args := range g.refill() {
		succeeds(before, args)
		succeeds(after, args)
	}
	for range 200 {
		tokens, args := usageToken.FindAllString(f.usage, -1), bytes.Split([]byte(row.Name), []byte("|"))
		parts := g.expand(&tokens)
		for _, part := range parts {
			args = append(args, []byte(g.value(row, part, parts)))
		}
		if !slices.Contains(parts, keyword) || !row.Accepts(len(args)) {
			continue
		}
		misspelled := slices.Clone(args)
		misspelled[len(args)-len(parts)+slices.Index(parts, keyword)] = []byte("UNKNOWN")
		if !succeeds(before, misspelled) && succeeds(before, args) {
			t.Errorf("%q succeeds at level %d, but %s needs level %d. Accept it only if c.env.Level has reached that level.%s",
				args, f.level-1, keyword, f.level, seeRecipe)
			return
		}
		works = succeeds(after, args) || works
	}
	if !works {
		t.Errorf("%s never succeeds with %s at level %d", row.Name, keyword, f.level)
	}
}

var caller = store.NewScript([]byte("redis.call(unpack(ARGV)) return 1"))

// succeeds runs a command, and reports whether it was admitted and returned no error. It uses a script if the level has
// scripts, because only then do replicas parse the options of typed commands.
func succeeds(r *replica, args [][]byte) bool {
	ops := []store.Op{caller.Op(args, 0, false)}
	if r.store.Level() < level.Application {
		var translation store.Translation
		if translation.Translate(redis.Find(args), args, false) != "" {
			return false
		}
		ops = translation.Ops
	}
	if (store.Command{Ops: ops}).Level() > r.store.Level() {
		return false
	}
	result := r.apply(ops...)[0]
	return result.Code == store.OK && !bytes.HasPrefix(result.Value, []byte("-"))
}
