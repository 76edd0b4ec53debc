// Package migrate implements the subcommands that move data into and out of a cluster: import, backup and archive.
package migrate

import "github.com/spf13/cobra"

// Commands returns the subcommands of this package.
func Commands() []*cobra.Command {
	return []*cobra.Command{newImport(), newBackup(), newArchive()}
}
