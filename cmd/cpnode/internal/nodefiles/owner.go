package nodefiles

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/internal/base/owner"
	"github.com/cpnode/cpnode/raftnode/datadir"
)

// HandOver gives the files that root has written in a data directory to the directory's owner, who runs the node. It follows
// a failed command too, which may have replaced some.
func HandOver(dir string) error {
	if _, err := datadir.Read(dir); err != nil { // a wrong path must not change anything
		return nil
	}
	if err := owner.HandOver(dir); err != nil {
		return fmt.Errorf("the owner of %s may be unable to open its files: %w; run chown -R --reference=%s %[3]s",
			dir, err, cli.ShellWord(dir))
	}
	return nil
}

// MakeForParentsOwner creates a missing data directory for the user who owns its parent, if this process is root. The
// command that fills the directory reports what is wrong with the path.
func MakeForParentsOwner(dir string) {
	dir = filepath.Clean(dir)
	parent, err := os.OpenRoot(filepath.Dir(dir))
	if err != nil {
		return
	}
	defer parent.Close() //nolint:errcheck // a directory
	if to, other := owner.Other(parent); other {
		_ = owner.Tree{Root: parent, Owner: to}.Mkdir(filepath.Base(dir), 0o700)
	}
}

// NoteRootOwner says so if a new data directory has no owner to hand its files to.
func NoteRootOwner(cmd *cobra.Command, dir string) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return
	}
	defer root.Close() //nolint:errcheck // only read
	if _, other := owner.Other(root); os.Geteuid() == 0 && !other {
		fmt.Fprintf(cmd.ErrOrStderr(), "note: %s belongs to root; if the node runs as another user, such as the package's, "+
			"run chown -R cpnode: %s\n", dir, cli.ShellWord(dir))
	}
}
