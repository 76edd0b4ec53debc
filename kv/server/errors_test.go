package server

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"log/slog"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/server/admin"
)

func TestInvalidConfig(t *testing.T) {
	checkLeaks(t)
	dir, members := t.TempDir(), []Member{{1, "127.0.0.1:1", "127.0.0.1:2"}}
	for want, config := range map[string]any{
		"Config.DataDir is missing":                         Config{Addr: "127.0.0.1:0"},
		"a cluster with server.Init":                        Config{DataDir: dir, Addr: "127.0.0.1:0"},
		"Config.Addr is missing":                            Config{DataDir: dir, Join: []string{"127.0.0.1:1"}},
		`Config.Addr: "db1" has no port`:                    Config{DataDir: dir, Addr: "db1"},
		"Config.Addr 0.0.0.0:0 is a wildcard":               Config{DataDir: dir, Addr: "0.0.0.0:0"},
		"apply only with Config.Members":                    Config{DataDir: dir, Partitions: 4},
		"Config.Replace applies only with Config.Join":      Config{DataDir: dir, Replace: 2},
		"Config.Metrics applies only with Config.HTTPAddr":  Config{DataDir: dir, Metrics: func() admin.Exporter { return nil }},
		"Config.RedisListenAddr cannot have port 0":         Config{DataDir: dir, ListenAddr: ":0"},
		"Config.ID 2 is not listed in Config.Members":       Config{DataDir: dir, Members: members, ID: 2},
		"Config.Members: ID 0":                              Config{DataDir: dir, Members: []Member{{}}},
		"Config.MemoryBudget is 512 bytes":                  Config{DataDir: dir, MemoryBudget: 512},
		"Config.MaxMemory is 512 bytes":                     Config{DataDir: dir, MaxMemory: 512},
		"Config.Tuning.Heartbeat 100ns":                     Config{DataDir: dir, Tuning: Tuning{Heartbeat: 100}},
		"Config.Security.KeyFile is missing":                Config{DataDir: dir, Security: Security{CertFile: "node.crt"}},
		"needs Config.Security.SecretFile":                  Config{DataDir: dir, Security: Security{SecretOptional: true}},
		"InitConfig.DataDir is missing":                     InitConfig{},
		"InitConfig.Join is missing":                        InitConfig{DataDir: dir, Expect: 3},
		"InitConfig.ElectionTimeout 1ns":                    InitConfig{DataDir: dir, ElectionTimeout: 1},
		"InitConfig.Partitions -1":                          InitConfig{DataDir: dir, Partitions: -1},
		"InitConfig.Security apply only":                    InitConfig{DataDir: dir, Security: Security{SecretFile: "secret"}},
		"LocalConfig.Nodes -1":                              LocalConfig{Nodes: -1},
		"LocalConfig.Partitions 100000":                     LocalConfig{Partitions: 100_000},
		"LocalConfig.ReplicationFactor 4":                   LocalConfig{ReplicationFactor: 4},
		"LocalConfig.Tuning.ElectionTimeout 1ms":            LocalConfig{Tuning: Tuning{ElectionTimeout: time.Millisecond}},
		"LocalConfig.Security.PasswordFile: open /none/pwd": LocalConfig{Security: Security{PasswordFile: "/none/pwd"}},
	} {
		var err error
		switch c := config.(type) {
		case Config:
			_, err = Start(soon(t), c)
		case InitConfig:
			err = Init(soon(t), c)
		case LocalConfig:
			_, err = StartLocal(soon(t), c)
		}
		if !errors.Is(err, ErrInvalidConfig) || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "--") {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestEveryFlagHasAField(t *testing.T) {
	types := []reflect.Type{reflect.TypeFor[Config](), reflect.TypeFor[InitConfig](), reflect.TypeFor[LocalConfig]()}
	for flag, path := range commonFields {
		if !slices.ContainsFunc(types, func(at reflect.Type) bool {
			for name := range strings.SplitSeq(path, ".") {
				field, exists := at.FieldByName(name)
				if !exists {
					return false
				}
				at = field.Type
			}
			return true
		}) {
			t.Errorf("%s is translated to %s, which does not exist", flag, path)
		}
	}
	foreign := map[string]bool{" --help": true, " --tls": true} // flags of another subcommand and of redis-cli
	for _, pattern := range []string{"*.go", "setup/*.go", "../node/*.go", "../../actors/disk/*.go"} {
		for _, file := range must(filepath.Glob(pattern)) {
			if strings.HasSuffix(file, "_test.go") {
				continue
			}
			ast.Inspect(must(parser.ParseFile(token.NewFileSet(), file, nil, 0)), func(n ast.Node) bool {
				if text, ok := n.(*ast.BasicLit); ok && text.Kind == token.STRING {
					if left := flagName.FindString(configFields.translate(must(strconv.Unquote(text.Value)))); left != "" && !foreign[left] {
						t.Errorf("%s names %s, which has no field", file, left)
					}
				}
				return true
			})
		}
	}
}

func TestLogNamesFields(t *testing.T) {
	var text strings.Builder
	log := configFields.logger(nil, slog.New(slog.NewTextHandler(&text, nil))).With("node", 1)
	log.Warn("check --advertise", "error", errors.New("a--join needs --join"))
	if want := `msg="check Config.Addr" node=1 error="a--join needs Config.Join"`; !strings.Contains(text.String(), want) {
		t.Errorf("logged %s", &text)
	}
}
