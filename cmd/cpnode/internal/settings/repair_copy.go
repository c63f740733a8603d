package settings

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/objectstore/storelocation"
)

// OpenRepairCopy returns the copy from which a node repairs objects, or nil if none is configured. It makes no request, so that a node
// starts while the copy is unavailable. The caller closes the copy.
func OpenRepairCopy(cmd *cobra.Command, c *config.Config) (*objectstore.Lazy, error) {
	if c.RepairCopyURL == "" && c.RepairCopyFile == "" {
		return nil, nil
	}
	key := "repair.copy.url"
	if c.RepairCopyFile != "" {
		key = "repair.copy.config"
	}
	l, err := LoadOtherStore(cmd, c.RepairCopyFile, c.RepairCopyURL)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", key, err)
	}
	// That is the state after a failover to the copy, when nothing should keep a node from starting.
	if location := storelocation.Of(l.ObjectStore); location == storelocation.Of(c.ObjectStore) {
		c.InputWarnings = append(c.InputWarnings,
			fmt.Sprintf("%s: %s is the cluster's own store, so automatic repair is off: specify the target of its mirror", key, location))
		return nil, nil
	}
	copied, err := l.LazyObjectStore()
	if err != nil {
		return nil, cli.Usage(fmt.Errorf("%s: %w", key, err))
	}
	return copied, nil
}
