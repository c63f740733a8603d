package archive

import (
	"errors"

	"github.com/cpnode/cpnode/archive/internal/layout"
)

var (
	// ErrNoArchive means that the prefix holds nothing to restore.
	ErrNoArchive = layout.ErrNoArchive
	// ErrOwned means that another cluster has claimed the prefix.
	ErrOwned = layout.ErrOwned
	// ErrOutOfWindow means that the running owner deletes old states faster than they can be read. The archive may be intact.
	ErrOutOfWindow = layout.ErrOutOfWindow

	errForked = errors.New("the archive has entries that are missing from this cluster's log, so the data directories were restored " +
		"from a copy, or a copy of them has run: stop the nodes and run cpnode restore --from-bucket, " +
		"or keep this state and discard those entries with cpnode recover and then cpnode archive claim")
	errDisabled = errors.New("archive.enable is false on the leader, so nothing is archived and no object is deleted: set it to true, or run cpnode archive abandon")

	errCopied = errors.New("two copies of this cluster's data directories have run, and each is missing the other's records: " +
		"stop all but one, and keep its state with cpnode archive abandon and then cpnode archive claim, " +
		"or stop all and run cpnode restore --from-bucket")
	// errTailUnproven is like errCopied, but uploads have stopped too.
	errTailUnproven = errors.New("nothing is archived, because " + errCopied.Error())
	errUnverified   = errors.New("the archive has changed in a way that cannot be compared with this cluster's log")
)
