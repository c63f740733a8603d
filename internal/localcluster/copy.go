package localcluster

import (
	"os"
	"path/filepath"

	"github.com/cpnode/cpnode/internal/ownersocket"
)

// CopyDir copies the directory of a node that does not run. One that was killed has left its socket, which is no data.
func (n *Node) CopyDir(to string) error {
	if err := os.RemoveAll(filepath.Join(n.Dir, ownersocket.Name)); err != nil {
		return err
	}
	return os.CopyFS(to, os.DirFS(n.Dir))
}
