package systemtest

import (
	"cmp"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/goccy/go-yaml"
	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/clitest"
	"github.com/understudy-kv/understudy/cmd/internal/cli/root"
	"github.com/understudy-kv/understudy/kv/server/setup"
)

// deployDir holds the files that 'understudy gen' prints.
const deployDir = "../../understudy/deploy/"

func deployFile(t *testing.T, name string) string {
	t.Helper()
	return fileText(t, deployDir+name)
}

// mebibytes parses a size as --max-memory does.
func mebibytes(t *testing.T, size string) int {
	t.Helper()
	serve, _, _ := root.New().Find([]string{"serve"})
	value := serve.Flag("max-memory").Value
	if err := value.Set(size); err != nil {
		t.Fatalf("%q: %v", size, err)
	}
	n, _ := strconv.Atoi(value.String()) // a failure returns 0, which the callers reject
	return n
}

// checkCommand fails unless the binary accepts a command line and has a flag for each of its variables. The binary
// itself only warns about unknown variables, so they are tried as flags.
func checkCommand(t *testing.T, line []string, env map[string]string) {
	t.Helper()
	line = slices.Clone(line)
	cmd, _, _ := root.New().Find(line[1:])
	for variable, value := range env {
		if name, ours := strings.CutPrefix(variable, cli.VariablePrefix); ours {
			cmd.Flags().VisitAll(func(f *pflag.Flag) {
				if slices.Contains(cli.VariablesOf(f), variable) {
					name = f.Name
				}
			})
			line = append(line, "--"+strings.ReplaceAll(strings.ToLower(name), "_", "-")+"="+value)
		}
	}
	if path.Base(line[0]) != "understudy" || cmd.HasSubCommands() {
		t.Errorf("%q runs no subcommand", line)
	} else if err := clitest.Parse(root.New(), line); err != nil {
		t.Errorf("%q: %v", line, err)
	}
}

var assignment = regexp.MustCompile(`(?m)^(\w+)=(.*)$`)

// assignments reads a unit or an environment file. It joins the values of a repeated name with spaces.
func assignments(text string) map[string]string {
	values := map[string]string{}
	for _, match := range assignment.FindAllStringSubmatch(text, -1) {
		values[match[1]] = strings.TrimSpace(values[match[1]] + " " + match[2])
	}
	return values
}

func TestNodeUnit(t *testing.T) {
	unit, env := assignments(deployFile(t, "understudy.service")), assignments(deployFile(t, "understudy.env"))
	checkCommand(t, strings.Fields(unit["ExecStart"]), assignments(strings.ReplaceAll(deployFile(t, "understudy.env"), "\n#UNDERSTUDY", "\nUNDERSTUDY")))
	if unit["ExecStart"] != "/usr/bin/understudy serve" || unit["ExecStartPre"]+unit["ExecStartPost"] != "" {
		t.Errorf("the unit does more than serve: %v", unit)
	}
	if dir := env["UNDERSTUDY_DATA_DIR"]; dir != "/var/lib/"+unit["StateDirectory"] {
		t.Errorf("the unit cannot write to %q", dir)
	}
	if len(env) != 2 || !setup.IsLoopback(env["UNDERSTUDY_ADVERTISE"]) {
		t.Errorf("the defaults are more than a data directory and a loopback address: %v", env)
	}
}

func TestBackupAndArchiveUnits(t *testing.T) {
	node, env := assignments(deployFile(t, "understudy.service")), assignments(deployFile(t, "understudy.env"))
	shared := regexp.MustCompile(`^(User|Group|EnvironmentFile|UMask|StateDirectoryMode|Capability|Lock|Memory|NoNew|Private|Protect|Restrict|SystemCall)`)
	for file, commands := range map[string][]string{
		"understudy-backup.service":  {"ExecStartPre", "ExecStart"},
		"understudy-archive.service": {"ExecStart"},
	} {
		unit := assignments(deployFile(t, file))
		for _, command := range commands {
			checkCommand(t, strings.Fields(os.Expand(unit[command], func(name string) string { return env[name] })), nil)
		}
		if !slices.Contains(strings.Fields(unit["ExecStart"]), "/var/lib/"+unit["StateDirectory"]) {
			t.Errorf("%q does not write to the unit's only writable directory", unit["ExecStart"])
		}
		for name, want := range node {
			if got, set := unit[name]; shared.MatchString(name) && (!set || got != want) {
				t.Errorf("%s is %q for the node, but %q in %s", name, want, got, file)
			}
		}
	}
	if unit := assignments(deployFile(t, "understudy-archive.service")); unit["Restart"] != "always" || unit["StartLimitIntervalSec"] != "0" {
		t.Error("systemd may stop restarting the archive service")
	}
}

// A flag would override the operator's variable.
func TestShippedRetentionIsAVariable(t *testing.T) {
	for _, file := range []string{"understudy-backup.service", "understudy-archive.service", "cronjob.yaml", "archive.yaml"} {
		if text := deployFile(t, file); strings.Contains(text, "--keep") || !strings.Contains(text, "_KEEP") {
			t.Errorf("%s does not set its retention with a variable", file)
		}
	}
}

func TestComposeFile(t *testing.T) {
	var file struct {
		Services map[string]struct {
			Command, Ports, Volumes []string
			Environment             map[string]string
			Healthcheck             struct{ Test []string }
			Memory                  string `yaml:"mem_limit"`
		}
		Volumes map[string]any
	}
	if err := yaml.Unmarshal([]byte(deployFile(t, "compose.yaml")), &file); err != nil || len(file.Services) != 3 {
		t.Fatalf("%d services: %v", len(file.Services), err)
	}
	var addresses []string
	for _, name := range slices.Sorted(maps.Keys(file.Services)) {
		addresses = append(addresses, name+":"+setup.PeerPort)
	}
	for name, s := range file.Services {
		env := s.Environment
		checkCommand(t, append([]string{"understudy"}, s.Command...), env)
		checkCommand(t, s.Healthcheck.Test[1:], nil)
		if !slices.Equal(s.Command, []string{"serve"}) || env["UNDERSTUDY_MEMBERS"] != "" {
			t.Errorf("%s could create a second cluster after losing its volume", name)
		}
		if env["UNDERSTUDY_ADVERTISE"] != name+":"+setup.PeerPort || env["UNDERSTUDY_JOIN"] != strings.Join(addresses, ",") {
			t.Errorf("%s has the wrong addresses: %v", name, env)
		}
		if _, declared := file.Volumes[name]; !declared || !slices.Contains(s.Volumes, name+":"+env["UNDERSTUDY_DATA_DIR"]) {
			t.Errorf("the data of %s is not on its own volume: %v", name, s.Volumes)
		}
		if slices.ContainsFunc(s.Ports, func(port string) bool { return !strings.HasPrefix(port, "127.0.0.1:") }) {
			t.Errorf("%s has no password, but publishes %v", name, s.Ports)
		}
		if env["UNDERSTUDY_ALLOW_OPEN_PORTS"] != "true" {
			t.Errorf("%s has no secret, so it would refuse to start", name)
		}
		if data := env["UNDERSTUDY_MAX_MEMORY"]; data != "auto" || mebibytes(t, s.Memory) < 512 {
			t.Errorf("%s: --max-memory is %q of %s", name, data, s.Memory)
		}
	}
}

func TestBackupAndArchivePods(t *testing.T) {
	node, _ := readStatefulSet(t)
	for file, templatePath := range map[string]string{"cronjob.yaml": "$.spec.jobTemplate.spec.template", "archive.yaml": "$.spec.template"} {
		var pod struct {
			Spec struct{ Containers []container }
		}
		documents := strings.Split(deployFile(t, file), "\n---\n")
		template, err := yaml.PathString(templatePath)
		if err := cmp.Or(err, template.Read(strings.NewReader(documents[len(documents)-1]), &pod)); err != nil {
			t.Fatal(err)
		}
		c := pod.Spec.Containers[0]
		checkCommand(t, c.Command, c.variables())
		if got, want := c.variables()["UNDERSTUDY_ADDR"], node.variables()["UNDERSTUDY_JOIN"]; got != want {
			t.Errorf("%s connects to %s, but the nodes are at %s", file, got, want)
		}
		onVolume := func(argument string) bool { return strings.HasPrefix(argument+"/", c.Mounts[0].Path+"/") }
		if !slices.ContainsFunc(c.Command, onVolume) || path.Dir(c.variables()["UNDERSTUDY_SECRET_FILE"]) != c.Mounts[1].Path {
			t.Errorf("%s: the files or the secret are not on the volumes %v", file, c.Mounts)
		}
	}
}

// Building the packages takes too long for a test, so this one reads their description.
func TestPackageContents(t *testing.T) {
	var description struct {
		Contents []struct{ Src, Dst, Type, Packager string }
		Scripts  map[string]string
	}
	text, err := os.ReadFile("../../release/nfpm.yaml")
	if err := cmp.Or(err, yaml.Unmarshal(text, &description)); err != nil {
		t.Fatal(err)
	}
	installed := map[string]string{} // the type of each file that is in both packages
	for _, c := range description.Contents {
		if c.Packager == "" {
			installed[c.Dst] = c.Type
		}
		if strings.HasPrefix(c.Src, "deploy/") {
			if _, err := os.Stat("../../understudy/" + c.Src); err != nil {
				t.Error(err)
			}
		}
		if strings.HasPrefix(c.Dst, "/var/") {
			t.Errorf("removing the package would touch %s", c.Dst)
		}
	}
	unit := assignments(deployFile(t, "understudy.service"))
	for file, want := range map[string]string{
		strings.Fields(unit["ExecStart"])[0]:                 "",
		unit["EnvironmentFile"]:                              "config|noreplace", // an upgrade keeps the operator's settings
		"/usr/lib/systemd/system/understudy.service":         "",
		"/usr/lib/systemd/system/understudy-backup.service":  "",
		"/usr/lib/systemd/system/understudy-backup.timer":    "",
		"/usr/lib/systemd/system/understudy-archive.service": "",
		"/usr/share/bash-completion/completions/understudy":  "",
		"/usr/share/doc/understudy":                          "tree", // the manual and the license
	} {
		if got, found := installed[file]; !found || got != want {
			t.Errorf("the packages lack %s with the type %q", file, want)
		}
	}
	intrusive := regexp.MustCompile(`(?m)^\s*(rm|userdel|understudy|systemctl .*\b(enable|start|restart|preset))\b`)
	for _, name := range description.Scripts {
		if script, err := os.ReadFile("../../release/" + name); err != nil || intrusive.Match(script) {
			t.Errorf("%s must not start a node or delete anything: %q, %v", name, intrusive.Find(script), err)
		}
	}
}

func TestInitAsRootLeavesFilesToOwner(t *testing.T) {
	const owner = 65532
	dir := t.TempDir()
	foreign := filepath.Join(dir, "lost+found")
	if err := cmp.Or(os.Mkdir(foreign, 0o700), os.Chown(dir, owner, owner)); err != nil {
		t.Skip("only root can give a directory to another user:", err)
	}
	if code, out, errs := understudy(t, "init", "--data-dir", dir); code != cli.ExitOK {
		t.Fatal(out, errs)
	}
	err := filepath.Walk(dir, func(file string, info fs.FileInfo, err error) error {
		if err == nil {
			if s := info.Sys().(*syscall.Stat_t); (s.Uid == owner && s.Gid == owner) == (file == foreign) {
				t.Errorf("%s belongs to %d:%d", file, s.Uid, s.Gid)
			}
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}
