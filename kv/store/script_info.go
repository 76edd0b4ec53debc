package store

import (
	"bytes"
	"regexp"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
)

// INFO differs between nodes, but all replicas must give a script the same reply. From [FidelityLevel] on, the front end therefore
// writes the sections that the script's text asks for, and that report travels with the script.

var (
	infoCall = regexp.MustCompile(`call\s*\(\s*['"]info['"]\s*(?:,\s*['"](\w+)['"]\s*\))?`)
	// Libraries check the version or the role in scripts that run all the time. A store knows both without a report.
	fixedInfoField = regexp.MustCompile(`redis_version|role:`)
	otherInfoField = regexp.MustCompile(`memory|run_id|connected_|uptime_|redis_mode|cluster_enabled`)
)

// findInfoSections returns the [Script.InfoSections] of a text in lowercase.
func findInfoSections(text []byte) (sections [][]byte) {
	const mostCalls = 16
	calls := infoCall.FindAllSubmatch(text, mostCalls)
	if len(calls) == 0 || (fixedInfoField.Match(text) && !otherInfoField.Match(text)) {
		return nil
	}
	for _, call := range calls {
		section := []byte("default")
		if len(call[1]) > 0 {
			section = bytes.Clone(call[1])
		}
		sections = append(sections, section)
	}
	return sections
}

// InfoSections returns the arguments of the INFO whose reply the script needs, or nil: see [Op.SetInfo].
func (s *Script) InfoSections() [][]byte { return s.infoSections }

// SetInfo gives a script's operation the text of an INFO. It takes the place of [Op.SetCensus], which only an earlier level uses.
func (o *Op) SetInfo(report string) { o.Expected = []byte(report) }

// attachedInfo returns the text of [Op.SetInfo], or nothing.
func (r *scriptRun) attachedInfo() []byte {
	if text := r.op.census(); r.store.level >= FidelityLevel && bytes.HasPrefix(text, []byte("# ")) {
		return text
	}
	return nil
}

// INFO [section [section ...]]
func (r *scriptRun) info(args [][]byte, w *reply.Writer) {
	if report := r.attachedInfo(); report != nil {
		r.charge(len(report)/8 + len(args))
		w.Verbatim(selectSections(string(report), args[1:]))
		return
	}
	text := "# Server\r\nredis_version:7.4.0\r\n"
	if r.store.level >= StandaloneLevel {
		text += "\r\n# Replication\r\nrole:master\r\n"
	}
	w.Verbatim(text)
}

func selectSections(report string, names [][]byte) string {
	isNamed := func(name string) bool {
		return slices.ContainsFunc(names, func(arg []byte) bool { return redis.EqualFold(arg, name) })
	}
	if len(names) == 0 || isNamed("default") || isNamed("all") || isNamed("everything") {
		return report
	}
	var selected []string
	for section := range strings.SplitSeq(strings.TrimSuffix(report, "\r\n"), "\r\n\r\n") {
		if title, _, _ := strings.Cut(strings.TrimPrefix(section, "# "), "\r\n"); isNamed(strings.ToLower(title)) {
			selected = append(selected, section+"\r\n")
		}
	}
	return strings.Join(selected, "\r\n")
}
