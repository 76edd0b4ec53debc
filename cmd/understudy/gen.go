package main

import (
	"embed"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
)

// deployFiles is also the Helm chart, whose templates read the alert rules and the dashboard.
//
//go:embed all:deploy
var deployFiles embed.FS

// generated lists the subcommands of gen, and the file in deploy that each prints.
var generated = []struct{ name, file, what string }{
	{"unit", "understudy.service", "the systemd unit of a node"},
	{"env", "understudy.env", "the environment file of the systemd units"},
	{"backup-unit", "understudy-backup.service", "the systemd unit that takes a backup"},
	{"backup-timer", "understudy-backup.timer", "the systemd timer for daily backups"},
	{"archive-unit", "understudy-archive.service", "the systemd unit that keeps a continuous archive"},
	{"compose", "compose.yaml", "a Docker Compose file for three nodes"},
	{"kubernetes", "kubernetes.yaml", "Kubernetes manifests for three nodes"},
	{"cronjob", "cronjob.yaml", "a Kubernetes CronJob for daily backups"},
	{"archive-kubernetes", "archive.yaml", "a Kubernetes manifest that keeps a continuous archive"},
	{"haproxy", "haproxy.cfg", "an HAProxy configuration for the standalone ports of three nodes"},
	{"alerts", "alerts.yml", "Prometheus alert rules"},
	{"dashboard", "dashboard.json", "a Grafana dashboard"},
}

func newGen() *cobra.Command {
	files := []*cobra.Command{newGenChart()}
	for _, g := range generated {
		files = append(files, &cobra.Command{
			Use:   g.name,
			Short: "Print " + g.what,
			Args:  cli.Exactly(0),
			RunE: func(cmd *cobra.Command, _ []string) error {
				text, err := deployFiles.ReadFile("deploy/" + g.file)
				if err == nil {
					_, err = cmd.OutOrStdout().Write(text)
				}
				return err
			},
		})
	}
	return cli.Group(&cobra.Command{
		Use:   "gen",
		Short: "Print a file for deploying or monitoring a cluster",
		Long: `Print a file for deploying or monitoring a cluster. The files are built into this binary,
so they match its flags and metrics. Save one, and adapt it as its comments describe.`,
		Example: `  understudy gen compose       # save as compose.yaml
  understudy gen kubernetes    # set the image, then use kubectl apply
  understudy gen unit          # save as /etc/systemd/system/understudy.service`,
	}, files...)
}

func newGenChart() *cobra.Command {
	return &cobra.Command{
		Use:   "chart DIR",
		Short: "Write the Helm chart to a new directory",
		Args:  cli.Exactly(1),
		RunE: func(_ *cobra.Command, args []string) error {
			chart, err := fs.Sub(deployFiles, "deploy")
			if err != nil {
				return err
			}
			return os.CopyFS(args[0], chart)
		},
	}
}
