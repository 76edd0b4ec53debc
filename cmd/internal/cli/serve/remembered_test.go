package serve

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/cmd/internal/cli/clitest"
)

// recallAndRecord loads and stores the remembered settings as serve does. It returns the resulting settings, or the
// error, as text.
func recallAndRecord(dir, args string, beforeRecord func()) string {
	var f serveFlags
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.add(flags)
	if err := flags.Parse(append(strings.Fields(args), "--data-dir", dir)); err != nil {
		return err.Error()
	}
	record, err := f.recall(slog.New(slog.DiscardHandler))
	if err != nil {
		return err.Error()
	}
	if beforeRecord != nil {
		beforeRecord()
	}
	store, err := disk.Open(dir, disk.Identity{Cluster: 1, Node: 1})
	if err != nil {
		return err.Error()
	}
	c, err := f.config()
	if err := errors.Join(err, record(store), store.Close()); err != nil {
		return err.Error()
	}
	return fmt.Sprintf("%+v MaxMemory:%d. ClusterMode:%s", c.Security, c.MaxMemory, c.ClusterMode)
}

func TestRememberedSettings(t *testing.T) {
	files, elsewhere := t.TempDir(), t.TempDir()
	for _, name := range []string{"s", "p", "c", "k", "a", "off"} {
		clitest.WriteLines(t, filepath.Join(files, name), "text")
	}
	err := cmp.Or(syscall.Mkfifo(files+"/pipe", 0o600), os.Mkdir(files+"/below", 0o700), os.Symlink(files+"/below", elsewhere+"/link"))
	if err != nil {
		t.Fatal(err)
	}
	const certificates = "--tls-cert c --tls-key k --tls-ca a"
	// The first start runs in the directory of the files, for which @ stands. The later starts run elsewhere.
	for _, c := range []struct {
		starts []string
		want   string
	}{
		{[]string{"--secret-file s --secret-strict --password-file p", ""}, "SecretFile:@/s SecretOptional:false SecretStrict:true PasswordFile:@/p "},
		{[]string{"--secret-file s --secret-optional", ""}, "SecretFile:@/s SecretOptional:false"},
		{[]string{"--secret-file s --secret-strict", "--secret-file @/p", ""}, "SecretFile:@/p SecretOptional:false SecretStrict:true"},
		{[]string{"--secret-file s --secret-strict", "--secret-strict=false", ""}, "SecretFile:@/s SecretOptional:false SecretStrict:false"},
		{[]string{"--secret-file s --secret-strict", "--secret-optional"}, "SecretFile:@/s SecretOptional:true SecretStrict:false"},
		{[]string{"--secret-file s --secret-strict", "--secret-file off", ""}, "SecretFile: SecretOptional:false SecretStrict:false"},
		{[]string{"--secret-file off"}, "write ./off"},
		{[]string{"--secret-file ./off", ""}, "SecretFile:@/off "},
		{[]string{"", "--secret-file link/../s", ""}, "/link/../s SecretOptional"},
		{[]string{"--secret-file /dev/stdin", ""}, "was a pipe or a file descriptor"},
		{[]string{"--password-file pipe", ""}, "was a pipe or a file descriptor"},
		{[]string{"--secret-file /dev/fd/63", "--secret-file /dev/fd/62"}, "SecretFile:/dev/fd/62 "},
		{[]string{"--tls-cert c --tls-key gone --tls-ca a", ""}, `--tls-key "@/gone", which cannot be opened`},
		{[]string{certificates + " --tls-auth-clients no", ""}, "CertFile:@/c KeyFile:@/k CAFile:@/a RedisClientCerts:no"},
		{[]string{certificates + " --tls-auth-clients no", "--tls-ca @/s"}, "CertFile:@/c KeyFile:@/k CAFile:@/s RedisClientCerts:no"},
		{[]string{certificates + " --tls-auth-clients no", certificates}, "RedisClientCerts:yes"},
		{[]string{certificates + " --tls-auth-clients no", "--tls-cert off", ""}, "CertFile: KeyFile: CAFile: RedisClientCerts:yes"},
		{[]string{"--advertise-sentinel a:26379 --sentinel-login optional", "", ""}, "SentinelLogin:optional"},
		{[]string{"--advertise-sentinel a:26379 --sentinel-login optional", "--sentinel-login required", ""}, "SentinelLogin:required"},
		{[]string{"--advertise-sentinel a:26379 --sentinel-login optional", "--advertise-sentinel a:26379", ""}, "SentinelLogin:required"},
		{[]string{"--advertise-sentinel a:26379 --sentinel-login optional", "--listen-sentinel :26379"}, "SentinelLogin:required"},
		{[]string{"--allow-open-ports", "", ""}, "AllowOpenPorts:true"},
		{[]string{"--allow-open-ports", "--password-file @/p", ""}, "AllowOpenPorts:true"},
		{[]string{"--allow-open-ports", "--allow-open-ports=false", ""}, "AllowOpenPorts:false"},
		{[]string{"--allow-open-ports", "--secret-file @/s", "--secret-file off"}, "AllowOpenPorts:false"},
		{[]string{"--allow-open-ports " + certificates, "--tls-cert off"}, "AllowOpenPorts:false"},
		{[]string{"--allow-open-ports --tls-auth-clients no " + certificates, ""}, "AllowOpenPorts:true"},
		{[]string{"--secret-file s --secret-optional", "--secret-file off"}, "AllowOpenPorts:true"},
		{[]string{"--secret-file s --secret-optional", "", "--secret-file off"}, "AllowOpenPorts:false"},
		{[]string{"--cluster-mode strict", "", ""}, "ClusterMode:strict"},
		{[]string{"--cluster-mode strict", "--cluster-mode mixed", ""}, "ClusterMode:mixed"},
		{[]string{"--max-memory 1537KiB", "", ""}, "MaxMemory:1573888."},
		{[]string{"--max-memory 1GiB", "--max-memory 0", ""}, "MaxMemory:0."},
		{[]string{"--max-memory 1GiB", "--max-memory auto", ""}, "MaxMemory:0."},
		{[]string{"--max-memory 1GiB", "--max-memory off", ""}, "MaxMemory:0."},
	} {
		dir, got := t.TempDir(), ""
		t.Chdir(files)
		for _, args := range c.starts {
			got = recallAndRecord(dir, strings.ReplaceAll(args, "@", files), nil)
			t.Chdir(elsewhere)
		}
		if want := strings.ReplaceAll(c.want, "@", files); !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", c.starts, got, want)
		}
	}
}

func TestUnknownSettingsStopTheStart(t *testing.T) {
	dir := t.TempDir()
	appears := func() { recallAndRecord(dir, "--secret-file "+clitest.SecretFile(t, "a secret of some length"), nil) }
	if got := recallAndRecord(dir, "", appears); !strings.Contains(got, "changed while the node was starting") {
		t.Errorf("a directory that appears during the start: %s", got)
	}
	if err := os.Truncate(filepath.Join(dir, settingsNote), 0); err != nil {
		t.Fatal(err)
	}
	if got := recallAndRecord(dir, "", nil); !strings.Contains(got, "is damaged") {
		t.Errorf("damaged settings: %s", got)
	}
}
