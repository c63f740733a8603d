package localcluster

import (
	"os"
	"path/filepath"

	"github.com/cpnode/cpnode/internal/net/ownersocket"
)

// CopyDir copies the data directory of a stopped node, without the socket that a killed node leaves behind.
func (n *Node) CopyDir(to string) error {
	if err := os.RemoveAll(filepath.Join(n.Dir, ownersocket.Name)); err != nil {
		return err
	}
	return os.CopyFS(to, os.DirFS(n.Dir))
}
