// Package admin implements the subcommands that inspect and change a cluster. All of them connect to running nodes,
// except for recover, which works on the data directories of stopped nodes.
package admin

import "github.com/spf13/cobra"

// Commands returns the subcommands of this package.
func Commands() []*cobra.Command {
	return []*cobra.Command{
		newStatus(), newReady(), newNode(), newSettings(), newPartitions(), newRules(), newBalance(), newUpgrade(), newCompare(),
		newRecover(), newResetDefaultUser(),
	}
}
