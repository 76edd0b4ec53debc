package systemtest

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/goccy/go-yaml"

	"github.com/understudy-kv/understudy/actors/tcp/tcptest"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/clitest"
	"github.com/understudy-kv/understudy/cmd/internal/processes"
)

const (
	alertsFile    = deployDir + "alerts.yml"
	dashboardFile = deployDir + "dashboard.json"
)

var alertTestFiles = []string{"testdata/alerts_test.yml", "testdata/alerts_daily_test.yml"}

func fileText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

type alertRule struct {
	Alert, Expr         string
	Labels, Annotations map[string]string
}

func alertRules(t *testing.T) []alertRule {
	t.Helper()
	var file struct{ Groups []struct{ Rules []alertRule } }
	if err := yaml.Unmarshal([]byte(fileText(t, alertsFile)), &file); err != nil || len(file.Groups) != 1 {
		t.Fatalf("%s has %d groups: %v", alertsFile, len(file.Groups), err)
	}
	return file.Groups[0].Rules
}

// A promQuery is a PromQL expression, with the text in which its labels are used.
type promQuery struct{ owner, expr, template string }

// dashboardQueries returns the queries of all panels and variables, with values in place of Grafana's variables.
func dashboardQueries(t *testing.T) (queries []promQuery) {
	t.Helper()
	type source struct{ UID string }
	var dashboard struct {
		Templating struct {
			List []struct {
				Type, Name, Query string
				Datasource        source
			}
		}
		Panels []struct {
			Type, Title string
			Datasource  source
			Targets     []struct{ Expr, LegendFormat string }
		}
	}
	if err := json.Unmarshal([]byte(fileText(t, dashboardFile)), &dashboard); err != nil {
		t.Fatal(err)
	}
	values := strings.NewReplacer("$job", "understudy", "$instance", ".*", "$__rate_interval", "10s")
	chosen := source{"${" + dashboard.Templating.List[0].Name + "}"}
	for _, v := range dashboard.Templating.List[1:] {
		m := regexp.MustCompile(`^label_values\((.*), (\w+)\)$`).FindStringSubmatch(v.Query)
		if m == nil || v.Datasource != chosen {
			t.Fatalf("variable %+v does not list label values of the chosen data source", v)
		}
		queries = append(queries, promQuery{"variable " + v.Name, values.Replace("count by (" + m[2] + ") (" + m[1] + ")"), ""})
	}
	for _, p := range dashboard.Panels {
		if p.Type != "row" && (p.Datasource != chosen || len(p.Targets) == 0) {
			t.Errorf("panel %q does not query the chosen data source", p.Title)
		}
		for _, target := range p.Targets {
			queries = append(queries, promQuery{"panel " + p.Title, values.Replace(target.Expr), target.LegendFormat})
		}
	}
	return queries
}

func TestEachAlertIsExplainedAndTested(t *testing.T) {
	type testFile struct {
		Tests []struct {
			Cases []struct {
				Name   string `yaml:"alertname"`
				Alerts []any  `yaml:"exp_alerts"`
			} `yaml:"alert_rule_test"`
		}
	}
	var all testFile
	for _, name := range alertTestFiles {
		var file testFile
		if err := yaml.Unmarshal([]byte(fileText(t, name)), &file); err != nil {
			t.Fatal(err)
		}
		all.Tests = append(all.Tests, file.Tests...)
	}
	fires, silent := map[string]bool{}, map[string]bool{}
	for _, test := range all.Tests {
		for _, c := range test.Cases {
			fires[c.Name], silent[c.Name] = fires[c.Name] || len(c.Alerts) > 0, silent[c.Name] || len(c.Alerts) == 0
		}
	}
	manual, rules := fileText(t, "../../../docs/operate/alerts.md"), alertRules(t)
	for _, r := range rules {
		heading, known := map[string]string{"critical": "\n## Critical\n", "warning": "\n## Warning\n"}[r.Labels["severity"]]
		if !known || r.Annotations["summary"] == "" || r.Annotations["description"] == "" || r.Annotations["remedy"] == "" {
			t.Errorf("%s lacks a severity, a summary, a description or a remedy", r.Alert)
		}
		_, part, _ := strings.Cut(manual, heading)
		if part, _, _ = strings.Cut(part, "\n## "); !strings.Contains(part, "`"+r.Alert+"`") {
			t.Errorf("docs/operate/alerts.md does not list %s under its severity", r.Alert)
		}
		if !fires[r.Alert] || !silent[r.Alert] {
			t.Errorf("the rule tests must show %s both firing and not firing", r.Alert)
		}
	}
	if listed := strings.Count(manual, "`Understudy"); listed != len(rules) {
		t.Errorf("docs/operate/alerts.md lists %d alerts, but there are %d", listed, len(rules))
	}
}

func TestAlertRulesPassPromtool(t *testing.T) {
	promtool := installedProgram(t, "promtool")
	t.Parallel()
	for _, name := range append([]string{alertsFile}, alertTestFiles...) {
		fileText(t, name) // so that go test does not reuse a cached result after a change
	}
	for _, args := range [][]string{{"check", "rules", alertsFile}, append([]string{"test", "rules"}, alertTestFiles...)} {
		if out, err := exec.CommandContext(t.Context(), promtool, args...).CombinedOutput(); err != nil {
			t.Errorf("promtool %v: %v\n%s", args, err, out)
		}
	}
}

// startWatchedCluster starts three processes that serve HTTP, and puts a light load on node 1.
func startWatchedCluster(t *testing.T, certificate cli.TLSFlags) *localCluster {
	t.Helper()
	skipIfShort(t)
	p := &localCluster{Data: t.TempDir(), Errors: os.Stderr, HTTPPorts: true, Flags: []string{"--partitions", "4", "--max-memory", "64MiB"}}
	if certificate != (cli.TLSFlags{}) {
		var err error
		if p.TLS, err = certificate.Load("", nil); err != nil {
			t.Fatal(err)
		}
		p.Flags = append(p.Flags, certificate.Arguments()...)
	}
	if err := p.Begin(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Stop)
	conn, err := processes.Dial(t.Context(), p.Redis[0], p.TLS)
	if err != nil {
		t.Fatal(err)
	}
	var load sync.WaitGroup
	t.Cleanup(func() { conn.Close(); load.Wait() })
	load.Go(func() {
		for i := 0; t.Context().Err() == nil; i++ {
			_, _ = conn.Ask([]string{"SET a 1", "GET a", "MSET a 1 b 1 c 1 d 1"}[i%3]) // the tests check that commands are counted
			cli.Sleep(t.Context(), 30*time.Millisecond)
		}
	})
	return p
}

func httpGet(ctx context.Context, address string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return "", err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", response.Status, body)
	}
	return string(body), err
}

// The cluster uses TLS, because only then do its nodes export every metric.
func TestAlertsAndDashboardOnRealCluster(t *testing.T) {
	p := startWatchedCluster(t, certified(t, tcptest.NewAuthority(t)))
	t.Run("names", func(t *testing.T) { checkNames(t, p) })
	t.Run("Prometheus", func(t *testing.T) { checkInPrometheus(t, p) })
}

// exportedLabels holds the values of each label of each metric.
type exportedLabels map[string]map[string][]string

var (
	seriesPattern   = regexp.MustCompile(`(?m)^(\w+)(?:\{(.*)\})? `)
	selectorPattern = regexp.MustCompile(`\b(up\b|(?:understudy|process|go)_\w+)(?:\{([^}]*)\})?`)
	matcherPattern  = regexp.MustCompile(`(\w+)(?:=|=~|!=|!~)"([^"]*)"`)
	groupingPattern = regexp.MustCompile(`\b(?:by|on|without|ignoring) \(([^)]*)\)`)
	templatePattern = regexp.MustCompile(`\{\{ ?(?:\$labels\.)?(\w+)`)
)

func parseExported(text string) exportedLabels {
	exported := exportedLabels{"up": {"job": nil, "instance": nil}} // Prometheus adds this metric and these labels
	for _, series := range seriesPattern.FindAllStringSubmatch(text, -1) {
		if exported[series[1]] == nil {
			exported[series[1]] = maps.Clone(exported["up"])
		}
		for _, m := range matcherPattern.FindAllStringSubmatch(series[2], -1) {
			exported[series[1]][m[1]] = append(exported[series[1]][m[1]], m[2])
		}
	}
	return exported
}

// missing lists the metrics, labels and label values that a query names and no node exports.
func (e exportedLabels) missing(q promQuery) (list []string) {
	available := map[string][]string{}
	for _, selector := range selectorPattern.FindAllStringSubmatch(q.expr, -1) {
		labels, exported := e[selector[1]]
		if !exported {
			list = append(list, selector[1])
		}
		maps.Copy(available, labels)
		for _, m := range matcherPattern.FindAllStringSubmatch(selector[2], -1) {
			values, has := labels[m[1]]
			for value := range strings.SplitSeq(m[2], "|") {
				if !has || (values != nil && !slices.Contains(values, value)) {
					list = append(list, m[1]+"="+value)
				}
			}
		}
	}
	for _, m := range slices.Concat(groupingPattern.FindAllStringSubmatch(q.expr, -1), templatePattern.FindAllStringSubmatch(q.template, -1)) {
		for label := range strings.SplitSeq(m[1], ", ") {
			if _, has := available[label]; !has {
				list = append(list, label)
			}
		}
	}
	return list
}

func TestMissingNamesAreFound(t *testing.T) {
	got := parseExported("understudy_a{code=\"x\"} 1\n").missing(promQuery{
		expr:     `sum by (job, kind) (understudy_a{code=~"x|y", node="1", job="any"}) / understudy_b`,
		template: "{{code}} {{ $labels.file }} {{ $value }}",
	})
	if want := []string{"code=y", "node=1", "understudy_b", "kind", "file"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func checkNames(t *testing.T, p *localCluster) {
	queries := dashboardQueries(t)
	for _, r := range alertRules(t) {
		queries = append(queries, promQuery{r.Alert, r.Expr, r.Annotations["description"]})
	}
	eventuallyNil(t, func() error {
		var all strings.Builder
		for _, address := range p.HTTP {
			text, err := httpGet(t.Context(), "http://"+address+"/metrics")
			if err != nil {
				return err
			}
			all.WriteString(text)
		}
		exported := parseExported(all.String())
		for _, q := range queries {
			if missing := exported.missing(q); len(missing) > 0 {
				return fmt.Errorf("%s names %q, which no node exports", q.owner, missing)
			}
		}
		return nil
	})
}

// startPrometheus scrapes a cluster and evaluates the alert rules. The function that it returns runs a query, and
// returns the values of the result.
func startPrometheus(t *testing.T, p *localCluster) func(expr string) ([]string, error) {
	program, dir, address := installedProgram(t, "prometheus"), t.TempDir(), unusedAddress(t)
	rules, err := filepath.Abs(alertsFile)
	if err != nil {
		t.Fatal(err)
	}
	config := filepath.Join(dir, "prometheus.yml")
	clitest.WriteLines(t, config, "global: {scrape_interval: 1s, evaluation_interval: 1s}", fmt.Sprintf("rule_files: [%q]", rules),
		"scrape_configs: [{job_name: understudy, static_configs: [{targets: ['"+strings.Join(p.HTTP, "', '")+"']}]}]")
	cmd := exec.CommandContext(t.Context(), program, "--config.file", config, "--storage.tsdb.path", filepath.Join(dir, "data"),
		"--web.listen-address", address, "--log.level", "error")
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the context has killed it
	return func(expr string) (values []string, _ error) {
		text, err := httpGet(t.Context(), "http://"+address+"/api/v1/query?query="+url.QueryEscape(expr))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", expr, err)
		}
		var answer struct {
			Data struct{ Result []struct{ Value [2]any } }
		}
		err = json.Unmarshal([]byte(text), &answer)
		for _, series := range answer.Data.Result {
			values = append(values, fmt.Sprint(series.Value[1]))
		}
		return values, err
	}
}

// startGoLoad writes through a Go client until the test ends.
func startGoLoad(t *testing.T, p *localCluster) {
	c, err := p.Dial(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var load sync.WaitGroup
	t.Cleanup(load.Wait)
	load.Go(func() {
		defer c.Close()
		for ; t.Context().Err() == nil; cli.Sleep(t.Context(), 100*time.Millisecond) {
			_ = c.Put(t.Context(), "go", nil) // the test checks that commands are timed
		}
	})
}

func checkInPrometheus(t *testing.T, p *localCluster) {
	query := startPrometheus(t, p)
	startGoLoad(t, p)
	hasData := func(q promQuery) {
		t.Helper()
		eventuallyNil(t, func() error {
			values, err := query(q.expr)
			if err == nil && !slices.ContainsFunc(values, func(v string) bool { return v != "NaN" }) {
				err = fmt.Errorf("%s has no data: %s returns %q", q.owner, q.expr, values)
			}
			return err
		})
	}
	hasData(promQuery{owner: "the healthy cluster", expr: "count(understudy_status_warnings == 0 and understudy_partitions_unavailable == 0) == 3"})
	var onlyWhileWaiting []promQuery
	for _, q := range dashboardQueries(t) {
		if strings.Contains(q.expr, "by (layer, reason)") {
			onlyWhileWaiting = append(onlyWhileWaiting, q)
		} else {
			hasData(q)
		}
	}

	// The alerts become pending. The rule tests cover how long they wait.
	p.End(1, syscall.SIGKILL)
	p.End(2, syscall.SIGKILL)
	for _, name := range []string{"NodeDown", "NodeUnreachable", "StatusWarning", "PartitionUnavailable"} {
		hasData(promQuery{owner: "the cluster without a majority", expr: `ALERTS{alertname="Understudy` + name + `"}`})
	}
	hasData(promQuery{owner: "the cluster without a majority", expr: "understudy_partitions_unavailable == 4"})
	hasData(promQuery{owner: "the cluster without a majority", expr: `understudy_wait_seconds_total{layer="router", reason="leader"} > 0.5`})
	for _, q := range onlyWhileWaiting {
		hasData(q)
	}
}
