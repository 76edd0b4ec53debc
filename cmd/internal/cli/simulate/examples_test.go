package simulate

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"
	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/clitest"
	"github.com/understudy-kv/understudy/sim/campaign"
)

const examples = "../../../../docs/examples"

func TestExamplesAreTested(t *testing.T) {
	files, err := filepath.Glob(filepath.Join(examples, "*.*")) // make redisshake runs the directory back-to-redis
	if err != nil || len(files) != 3 {
		t.Errorf("%v (%v): each needs a test, here or in sim/report", files, err)
	}
}

func TestExamplePods(t *testing.T) {
	var job struct {
		Spec struct {
			CompletionMode string `yaml:"completionMode"`
			Completions    int
			Template       struct {
				Spec struct {
					Containers []struct{ Command, Args []string }
				}
			}
		}
	}
	readExample(t, "kubernetes-job.yaml", &job)
	containers := job.Spec.Template.Spec.Containers
	if job.Spec.CompletionMode != "Indexed" || len(containers) != 1 {
		t.Fatalf("the job is %+v", job)
	}
	checkShards(t, job.Spec.Completions, func(index int) []string {
		command := append(containers[0].Command, containers[0].Args...)
		line := strings.Join(command, "\n")
		return strings.Split(strings.ReplaceAll(line, "$(JOB_COMPLETION_INDEX)", fmt.Sprint(index)), "\n")
	})
}

// The job must not retry deterministic failures, which would only fail again.
func TestExamplePodRetries(t *testing.T) {
	var job struct {
		Spec struct {
			PodFailurePolicy struct {
				Rules []struct {
					Action      string
					OnExitCodes struct{ Values []int } `yaml:"onExitCodes"`
				}
			} `yaml:"podFailurePolicy"`
		}
	}
	readExample(t, "kubernetes-job.yaml", &job)
	rules := job.Spec.PodFailurePolicy.Rules
	if want := []int{cli.ExitFailure, cli.ExitUsage, cli.ExitVacuous}; len(rules) == 0 || rules[0].Action != "FailIndex" || !slices.Equal(rules[0].OnExitCodes.Values, want) {
		t.Errorf("the rules are %+v; these exit codes are final: %v", rules, want)
	}
}

func TestExampleMachines(t *testing.T) {
	var workflow struct {
		Jobs struct {
			Sim struct {
				Strategy struct {
					Matrix struct{ Shard []int }
				}
				Steps []struct{ Run string }
			}
		}
	}
	readExample(t, "github-actions.yaml", &workflow)
	shards := workflow.Jobs.Sim.Strategy.Matrix.Shard
	var command string
	for _, step := range workflow.Jobs.Sim.Steps {
		if strings.Contains(step.Run, "sim run") {
			command = strings.ReplaceAll(step.Run, "bin/understudy", "understudy")
		}
	}
	checkShards(t, len(shards), func(index int) []string {
		return strings.Fields(expression.ReplaceAllStringFunc(command, func(e string) string {
			switch strings.TrimSpace(e[3 : len(e)-2]) {
			case "github.run_number":
				return "7"
			case "matrix.shard":
				return fmt.Sprint(shards[index])
			case "strategy.job-total":
				return fmt.Sprint(len(shards))
			}
			t.Fatalf("what is %s?", e)
			return ""
		}))
	})
}

var expression = regexp.MustCompile(`\$\{\{[^}]*\}\}`)

func readExample(t *testing.T, name string, to any) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(examples, name))
	if err != nil {
		t.Fatal(err)
	}
	if err := yaml.Unmarshal(text, to); err != nil {
		t.Fatal(err)
	}
}

// checkShards checks that the commands for the indexes 0 to n-1 are valid, and are the n shards of one campaign.
func checkShards(t *testing.T, n int, command func(index int) []string) {
	t.Helper()
	if n < 2 {
		t.Fatalf("%d shards", n)
	}
	for index := range n {
		shard, err := parseShard(command(index))
		if want := (campaign.Shard{Index: index, Of: n}); err != nil || shard != want {
			t.Errorf("%q is shard %v, want %v: %v", command(index), shard, want, err)
		}
	}
}

// parseShard returns the shard that a 'sim run' command line selects, or its usage error.
func parseShard(line []string) (campaign.Shard, error) {
	root := clitest.Root(Commands()...)
	cmd, _, err := root.Find(line[1:])
	if err != nil {
		return campaign.Shard{}, err
	}
	if line[0] != "understudy" || cmd.CommandPath() != "understudy sim run" {
		return campaign.Shard{}, fmt.Errorf("%s is not sim run", cmd.CommandPath())
	}
	var chosen campaign.Runner
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		f := runFlags{workers: 1, shard: cmd.Flag("shard").Value.String()}
		chosen, err = f.runner(args)
		return err
	}
	root.SetArgs(line[1:])
	if err := root.Execute(); err != nil {
		return campaign.Shard{}, err
	}
	return chosen.Work.Shard, nil
}

func TestExampleUnknownFlag(t *testing.T) {
	for _, bad := range []string{"understudy sim run --sharp 1/2", "understudy sim run --shard 2/2", "understudy sim walk", "understudy sim run --for soon"} {
		if _, err := parseShard(strings.Fields(bad)); err == nil {
			t.Errorf("%q is understood", bad)
		}
	}
}
