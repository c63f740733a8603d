package store

import (
	"fmt"
	"strings"
)

// RestoreOrigin is where the state of a cluster in ArchiveRestored came from. It is stored as text in Lineage.Other, so
// that the row keeps its format. Release 0.3.0 wrote a cluster id or nothing there. That release interprets any other
// text as the id of a cluster that is not the owner, and becomes read-only.
type RestoreOrigin struct {
	// Backup means that the state came from a backup file, or is otherwise known to be older than the archive.
	Backup bool
	// ClusterID is the cluster that was recovered.
	ClusterID string
	// Term and Index are those of the last entry of the recovered log; 0 if release 0.3.0 recovered it.
	Term, Index uint64
}

const backupOrigin = "backup"

// String returns the stored form.
func (o RestoreOrigin) String() string {
	switch {
	case o.Backup:
		return backupOrigin
	case o.Index == 0:
		return o.ClusterID
	}
	return fmt.Sprintf("%s %d %d", o.ClusterID, o.Term, o.Index)
}

// Origin decodes Other. It has a meaning only in ArchiveRestored.
func (l Lineage) Origin() (o RestoreOrigin) {
	if l.Other == backupOrigin {
		return RestoreOrigin{Backup: true}
	}
	cluster, position, _ := strings.Cut(l.Other, " ")
	if _, err := fmt.Sscan(position, &o.Term, &o.Index); err != nil {
		return RestoreOrigin{ClusterID: cluster}
	}
	o.ClusterID = cluster
	return o
}
