package archive

import (
	"errors"
	"fmt"
)

var (
	// ErrNoArchive: the prefix holds nothing to restore.
	ErrNoArchive = errors.New("no archive")
	// ErrOwned: another cluster has claimed the prefix.
	ErrOwned = errors.New("another cluster owns this object store prefix")
	// ErrOutOfWindow: the running owner deletes old states faster than they can be read. The archive may be intact.
	ErrOutOfWindow = errors.New("the state left the window each time before it was read: raise file.cleaner.retention.period.ms")

	errDamaged  = errors.New("is damaged")
	errForked   = errors.New("the archive has entries that this cluster's log lacks, so its data directories were put back from a copy, or a copy of them has run: stop the nodes and run cpnode restore --from-bucket, or keep this state with cpnode archive abandon and then cpnode archive claim")
	errDisabled = errors.New("archive.enable is false on the leader, so nothing is archived and no object is deleted: set it to true, or run cpnode archive abandon")

	errCopied = errors.New("two copies of this cluster's data directories have run, and each lacks the other's records: " +
		"stop all but one, and keep its state with cpnode archive abandon and then cpnode archive claim, " +
		"or stop all and run cpnode restore --from-bucket")
	errUnverified = errors.New("the archive has changed in a way that cannot be compared with this cluster's log")
)

func checkFormat(key string, version int) error {
	if version > format {
		return fmt.Errorf("%s has format %d, but this release reads format %d: use a newer release", key, version, format)
	}
	return nil
}
