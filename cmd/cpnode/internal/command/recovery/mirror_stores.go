package recovery

import (
	"cmp"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/settings"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/objectstore/storelocation"
)

// mirrorStores are the configurations of a mirror's two sides.
type mirrorStores struct{ source, target *config.Loaded }

func loadMirrorStores(cmd *cobra.Command, targetFile, targetURL string) (s mirrorStores, err error) {
	if s.source, err = settings.LoadStore(cmd); err != nil {
		return s, err
	}
	s.source.WatchAccessKey(cmd.Flags(), os.Environ())
	if s.target, err = settings.LoadOtherStore(cmd, targetFile, targetURL); err != nil {
		return s, fmt.Errorf("the target: %w", err)
	}
	if s.target.Tables.StoreURL != "" {
		return s, cli.Usagef("%s: table.store.url: the copy stores its tables under its own prefix: check that "+
			"this is not the source's file, and remove the key", targetFile)
	}
	source := storelocation.URL(s.source.ObjectStore)
	target := storelocation.URL(s.target.ObjectStore)
	isSameService := s.source.ObjectStore.S3.Endpoint == s.target.ObjectStore.S3.Endpoint &&
		(s.source.ObjectStore.Type != objectstore.TypeAzure || s.source.ObjectStore.S3.AccessKey == s.target.ObjectStore.S3.AccessKey)
	if isSameService && (strings.HasPrefix(source, target) || strings.HasPrefix(target, source)) {
		return s, cli.Usagef("--target: %s overlaps the source, %s: use another bucket, or a "+
			"prefix outside the source's prefix", target, source)
	}
	return s, nil
}

// open makes no request, so that a mirror can start while a store is unavailable.
func (s mirrorStores) open(c *archive.MirrorConfig) (closeAll func(), _ error) {
	source, sourceErr := s.source.LazyObjectStore()
	target, targetErr := s.target.LazyObjectStore()
	tables, tablesErr := s.source.LazyTableStore()
	if err := cmp.Or(sourceErr, targetErr, tablesErr); err != nil {
		return nil, err
	}
	c.Source = source
	c.Target = target
	c.SourceLocation = storelocation.Of(s.source.ObjectStore)
	c.TargetLocation = storelocation.Of(s.target.ObjectStore)
	opened := []*objectstore.Lazy{source, target}
	if tables != nil {
		c.SourceTables = tables
		opened = append(opened, tables)
	}
	return func() {
		for _, objects := range opened {
			_ = objects.Close() // every put was confirmed
		}
	}, nil
}
