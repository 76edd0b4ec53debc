// Understudy is a distributed key-value store that is tested in simulation.
//
// The subcommands are in cmd/internal/cli. Only gen is here, because it embeds the files in the folder deploy.
package main

import (
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/root"
)

// These variables are set through the linker by "make release".
var releaseVersion, releaseCommit string

func main() {
	cli.ReleaseVersion, cli.ReleaseCommit = releaseVersion, releaseCommit
	root.Main(newGen())
}
