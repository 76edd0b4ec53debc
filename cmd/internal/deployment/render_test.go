package deployment

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"
	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/root"
)

const (
	chartDir = "../../understudy/deploy"
	// allParts is a values file that turns on all optional objects.
	allParts = "backup: {enabled: true}\narchive: {enabled: true}\nmonitoring: {enabled: true}\n"
)

// template runs "helm template" for the release db. The values are YAML, because --set gives them other types.
func template(t *testing.T, chart, values string, flags ...string) (string, error) {
	t.Helper()
	if _, err := exec.LookPath("helm"); err != nil {
		t.Skip("helm is not installed")
	}
	cmd := exec.Command("helm", append([]string{"template", "db", chart, "--kube-version=1.34.0", "--values=-"}, flags...)...)
	cmd.Stdin = strings.NewReader(values)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// A rendering holds objects by KIND/NAME.
type rendering map[string]any

func render(t *testing.T, chart, values string, flags ...string) rendering {
	t.Helper()
	out, err := template(t, chart, values, flags...)
	if err != nil {
		t.Fatalf("%s: %s", values, out)
	}
	r := rendering{}
	for document := range strings.SplitSeq(out, "\n---\n") {
		var object any
		if err := yaml.Unmarshal([]byte(document), &object); err != nil {
			t.Fatal(err)
		}
		name := text(object, "kind") + "/" + text(object, "metadata", "name")
		if r[name] != nil {
			t.Fatalf("%s is rendered twice", name)
		}
		if object != nil {
			r[name] = object
		}
	}
	return r
}

// at follows a path of keys and list indexes. It returns nil for a missing key.
func at(value any, path ...string) any {
	for _, step := range path {
		if list, ok := value.([]any); ok {
			i, _ := strconv.Atoi(step)
			value = list[i]
		} else {
			object, _ := value.(map[string]any)
			value = object[step]
		}
	}
	return value
}

func text(value any, path ...string) string { return fmt.Sprint(at(value, path...)) }

// variables returns the environment of a container.
func variables(t *testing.T, container any) map[string]string {
	t.Helper()
	env := map[string]string{}
	for _, v := range at(container, "env").([]any) {
		name := text(v, "name")
		if _, isRepeated := env[name]; isRepeated {
			t.Errorf("%s is set twice", name)
		}
		env[name], _ = at(v, "value").(string)
	}
	return env
}

func (r rendering) nodePod() any { return at(r["StatefulSet/db"], "spec", "template", "spec") }

func TestVariablesOfNodes(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ values, want string }{
		{"", "TLS_CERT=off PASSWORD_FILE=off ADVERTISE_REPLICA=off MAX_MEMORY=auto"},
		{"env: {UNDERSTUDY_MAX_MEMORY: 0, UNDERSTUDY_LEASES: no, UNDERSTUDY_TLS_CERT: off}", "MAX_MEMORY=0 LEASES=false TLS_CERT=off"},
		{"env: {UNDERSTUDY_MAX_MEMORY: 2147483648, UNDERSTUDY_CLOCK_DRIFT: 0.1}", "MAX_MEMORY=2147483648 CLOCK_DRIFT=0.1"},
		{"{tlsSecret: tls, env: {UNDERSTUDY_TLS_AUTH_CLIENTS: no}}", "TLS_AUTH_CLIENTS=no TLS_CERT=/etc/understudy-tls/tls.crt"},
		{"env: {UNDERSTUDY_SENTINEL_LOGIN: optional, UNDERSTUDY_HTTP: '[::]:7200'}", "SENTINEL_LOGIN=optional HTTP=[::]:7200"},
		{"env: {UNDERSTUDY_MAX_MEMORY: '', UNDERSTUDY_PASSWORD_FILE: null}", "MAX_MEMORY=auto PASSWORD_FILE=off"},
		{"env: {UNDERSTUDY_LISTEN_REPLICA: ':7300'}", "ADVERTISE_REPLICA="},
		{"passwordSecret: redis", "PASSWORD_FILE=/etc/understudy-password/password"},
	} {
		env := variables(t, at(render(t, chartDir, test.values).nodePod(), "containers", "0"))
		for assignment := range strings.FieldsSeq(test.want) {
			name, want, _ := strings.Cut(assignment, "=")
			if got := env[cli.VariablePrefix+name]; got != want {
				t.Errorf("%s: %s is %q, want %q", test.values, name, got, want)
			}
		}
	}
}

// The chart lists the settings that can be turned off, and this test finds a flag that is missing there.
func TestUnquotedOffReachesEveryFlag(t *testing.T) {
	t.Parallel()
	serve, _, _ := root.New().Find([]string{"serve"})
	values, want := "automation: {enabled: false}\nenv:\n", map[string]string{}
	serve.Flags().VisitAll(func(f *pflag.Flag) {
		variable := cli.VariablesOf(f)[0]
		isText := f.Value.Type() == "string" || f.Value.Type() == "strings"
		switch {
		case f.Name == "http" || f.Name == "zone-file": // the probes need the port, and any word is a file name
			return
		case f.Value.Type() == "bool":
			want[variable] = "false"
		case strings.Contains(f.Usage, `"off"`) || (!isText && f.Value.Set("off") == nil):
			want[variable] = "off"
		default:
			return
		}
		values += "  " + variable + ": off\n"
	})
	env := variables(t, at(render(t, chartDir, values).nodePod(), "containers", "0"))
	for variable, word := range want {
		if env[variable] != word {
			t.Errorf("%s is %q, want %q", variable, env[variable], word)
		}
	}
	if len(want) < 10 {
		t.Errorf("only these flags were tried: %v", want)
	}
}

func TestBadValuesAreExplained(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ values, want string }{
		{"env: {UNDERSTUDY_ZONE: no}", "env.UNDERSTUDY_ZONE was read as the Boolean false"},
		{"env: {UNDERSTUDY_HTTP: off}", "the probes need port 7200"},
		{"env: {POD: a}", "env.POD and env.NAMESPACE cannot be set"},
		{"env: {UNDERSTUDY_DATA_DIR: /data}", "the chart needs /var/lib/understudy"},
		{"{tlsSecret: tls, env: {UNDERSTUDY_TLS_CERT: off}}", "use the value tlsSecret"},
		{"env: {UNDERSTUDY_TLS_AUTH_CLIENTS: no}", "needs TLS"},
		{"{passwordSecret: redis, env: {UNDERSTUDY_PASSWORD_FILE: /a}}", "are both set"},
		{"enabled: false", "with the condition understudy.enabled"},
		{"fullnameOverride: My.Cluster", "the name My.Cluster must"},
		{"podLabels: {app.kubernetes.io/name: a}", "the selectors use that label"},
		{"extraVolumes: [{name: data, emptyDir: {}}]", "Choose another name"},
		{"memory: 0.4Gi", "at least 512Mi"},
		{"storage: 0.0Gi", "storage"},
		{"helpers: {requests: {cpu: 1}}", "requests"},
		{"cpuLimit: 2Gi", "cpuLimit"},
	} {
		if out, err := template(t, chartDir, test.values); err == nil || !strings.Contains(out, test.want) {
			t.Errorf("%s: want %q, got %.300s", test.values, test.want, out)
		}
	}
}

func TestSmallVolumesGetAWarning(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ values, want string }{
		{"{memory: 0.5Gi, storage: 0.01T}", ""},
		{"{memory: 64Gi, env: {UNDERSTUDY_MAX_MEMORY: 3000}}", ""},
		{"{memory: 64Gi, env: {UNDERSTUDY_MAX_MEMORY: 2147483648}}", ""},
		{"memory: 16Gi", "memory=16Gi allows 8192Mi of data, so the disks can fill first. Raise storage to 25Gi"},
		{"storage: 2Gi", "storage is 2Gi"},
		{"{memory: 64Gi, env: {UNDERSTUDY_MAX_MEMORY: 6gb}}", "allows 6144Mi"},
		{"{memory: 64Gi, env: {UNDERSTUDY_MAX_MEMORY: 0}}", "allows 32768Mi"},
	} {
		out, err := template(t, chartDir, test.values)
		_, warning, warns := strings.Cut(out, "\n# Warning: ")
		if err != nil || warns != (test.want != "") || !strings.Contains(warning, test.want) {
			t.Errorf("%s: want %q, got %v and %.300s", test.values, test.want, err, cmp.Or(warning, out))
		}
	}
}

func TestValuesReachTheResourcesOfEveryContainer(t *testing.T) {
	t.Parallel()
	large := map[string]string{"understudy": "1 4Gi 2 4Gi", "backup": "500m 1Gi 2 1Gi", "archive": "250m 384Mi 2 384Mi"}
	count := 0
	for name, object := range render(t, chartDir, allParts+"cpuLimit: 2\nhelpers: {cpu: 0.2, cpuLimit: 300m, memory: 256Mi}") {
		for _, kind := range []string{"initContainers", "containers"} {
			containers, _ := at(podTemplate(object), "spec", kind).([]any)
			for _, c := range containers {
				count++
				requests, limits := at(c, "resources", "requests"), at(c, "resources", "limits")
				got := strings.Join([]string{text(requests, "cpu"), text(requests, "memory"), text(limits, "cpu"), text(limits, "memory")}, " ")
				if want := cmp.Or(large[text(c, "name")], "0.2 256Mi 300m 256Mi"); got != want {
					t.Errorf("%s in %s: got %s, want %s", text(c, "name"), name, got, want)
				}
			}
		}
	}
	if count != 8 {
		t.Errorf("the chart has %d containers", count)
	}
}

func copyChart(t *testing.T, dir string) {
	t.Helper()
	if err := os.CopyFS(dir, os.DirFS(chartDir)); err != nil {
		t.Fatal(err)
	}
}

// With --reuse-values, Helm replaces the chart's defaults with the values of the installed release.
func TestChartNeedsNoNewValues(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	copyChart(t, dir)
	released, err := os.ReadFile("testdata/values-33dee11.yaml")
	if err == nil {
		err = os.WriteFile(dir+"/values.yaml", released, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	got := render(t, dir, allParts)
	for name, want := range render(t, chartDir, allParts) {
		if !reflect.DeepEqual(got[name], want) {
			t.Errorf("%s with the released values:\n%v\nwith the current values:\n%v", name, got[name], want)
		}
	}
	expectImmutableFields(t, got)
}

// expectImmutableFields checks the fields that must stay as they were released.
func expectImmutableFields(t *testing.T, r rendering) {
	t.Helper()
	const format = "%s map[matchLabels:map[app.kubernetes.io/name:%s]] " +
		"[map[metadata:map[name:data] spec:map[accessModes:[ReadWriteOnce] resources:map[requests:map[storage:%s]]]]]"
	for name, want := range map[string]string{
		"db":         fmt.Sprintf(format, "db-nodes", "db", "10Gi"),
		"db-archive": fmt.Sprintf(format, "db-archive", "db-archive", "50Gi"),
	} {
		spec := at(r["StatefulSet/"+name], "spec")
		if got := text(spec, "serviceName") + " " + text(spec, "selector") + " " + text(spec, "volumeClaimTemplates"); got != want {
			t.Errorf("%s:\ngot  %s\nwant %s", name, got, want)
		}
	}
}

func TestDependenciesHaveTheirOwnNames(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	copyChart(t, dir+"/charts/understudy")
	const parent = `{apiVersion: v2, name: shop, version: 1.0.0, dependencies: [
  {name: understudy, version: "*", condition: understudy.enabled}, {name: understudy, version: "*", alias: queue}]}`
	if err := os.WriteFile(dir+"/Chart.yaml", []byte(parent), 0o644); err != nil {
		t.Fatal(err)
	}
	both := render(t, dir, "understudy:\n  enabled: true\n  "+strings.ReplaceAll(allParts, "\n", "\n  "))
	// Only the check may know the name of the release.
	others := strings.NewReplacer("db-understudy", "", "db-queue", "", "db-created", "", "UNDERSTUDY_FORMER_NAME value:db", "")
	for name, object := range both {
		if found := releaseName.FindString(others.Replace(text(object))); found != "" {
			t.Errorf("%s uses the name of the release: %s", name, found)
		}
	}
	if both["StatefulSet/db-understudy"] == nil || both["StatefulSet/db-queue"] == nil {
		t.Error("a StatefulSet is missing")
	}
	one := render(t, dir, "{understudy: {enabled: false}, queue: {fullnameOverride: db}}")
	if one["StatefulSet/db-understudy"] != nil || one["StatefulSet/db"] == nil {
		t.Error("the condition or fullnameOverride is ignored")
	}
}

var releaseName = regexp.MustCompile(`\S*\bdb\b\S*`)

// podTemplate returns nil for an object that creates no pods.
func podTemplate(object any) any {
	if job := at(object, "spec", "jobTemplate"); job != nil {
		object = job
	}
	return at(object, "spec", "template")
}

func TestUsualValuesReachEveryObject(t *testing.T) {
	t.Parallel()
	r := render(t, chartDir, allParts+`
commonLabels: {team: shop}
podLabels: {tier: data}
podAnnotations: {role: node}
jobAnnotations: {role: helper}
priorityClassName: high
openshift: true
podSecurityContext: {supplementalGroups: [7], runAsNonRoot: false}
affinity:
  nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 9}]}
  podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: rack}]}
extraVolumes: [{name: spare, emptyDir: {}}]
extraVolumeMounts: [{name: spare, mountPath: /spare}]
`, "--namespace=store")
	expect := func(what string, value any, want string) {
		t.Helper()
		if !strings.Contains(text(value), want) {
			t.Errorf("%s lacks %s: %v", what, want, value)
		}
	}
	for name, object := range r {
		expect(name, at(object, "metadata", "labels"), "team:shop")
		if !strings.HasPrefix(name, "ClusterRole") {
			expect(name, at(object, "metadata"), "namespace:store")
		}
		if strings.HasPrefix(name, "Job/") {
			expect(name, at(object, "metadata", "annotations"), "role:helper")
		}
		pod := podTemplate(object)
		if pod == nil {
			continue
		}
		role := "role:helper"
		if name == "StatefulSet/db" {
			role = "role:node"
		}
		expect(name, at(pod, "metadata", "annotations"), role)
		expect(name, at(pod, "metadata", "labels"), "team:shop tier:data")
		expect(name, at(pod, "spec", "priorityClassName"), "high")
		expect(name, at(pod, "spec", "affinity", "nodeAffinity"), "weight:9")
		expect(name, at(pod, "spec", "securityContext"),
			"map[fsGroupChangePolicy:OnRootMismatch runAsNonRoot:false seccompProfile:map[type:RuntimeDefault] supplementalGroups:[7]]")
	}
	nodes := r.nodePod()
	expect("the nodes", at(nodes, "affinity", "podAntiAffinity"), "topologyKey:rack")
	expect("the nodes", at(nodes, "affinity", "podAntiAffinity"), "topologyKey:kubernetes.io/hostname")
	expect("the nodes", at(nodes, "volumes"), "name:spare")
	expect("the nodes", at(nodes, "containers", "0", "volumeMounts"), "mountPath:/spare")
	expectImmutableFields(t, r)
}

func TestRenderingsCanBeAppliedInTurn(t *testing.T) {
	t.Parallel()
	first := render(t, chartDir, allParts)
	if !reflect.DeepEqual(first, render(t, chartDir, allParts)) {
		t.Error("the same values give another rendering")
	}
	for _, change := range []string{"image=other:2", "podLabels.a=b", "memory=2Gi", "replicas=4", "archive.keep=1d"} {
		next := render(t, chartDir, allParts, "--set="+change)
		for name, object := range next {
			isOldJob := strings.HasPrefix(name, "Job/") && first[name] != nil
			if isOldJob && !reflect.DeepEqual(podTemplate(object), podTemplate(first[name])) {
				t.Errorf("%s changes the immutable pod of %s", change, name)
			}
			if strings.Contains(text(object, "metadata", "annotations", "helm.sh/hook"), "post-") {
				t.Errorf("%s runs only after all objects are healthy", name)
			}
		}
		rollout := variables(t, at(podTemplate(next["Deployment/db-roller"]), "spec", "initContainers", "0"))["UNDERSTUDY_ROLLOUT"]
		for _, set := range []string{"StatefulSet/db", "StatefulSet/db-archive"} {
			path := []string{"metadata", "annotations", "understudy/rollout"}
			if before, after := text(first[set], path...), text(next[set], path...); after != rollout || before == after {
				t.Errorf("%s: %s goes from %s to %s, and the roller waits for %s", change, set, before, after, rollout)
			}
		}
	}
}
