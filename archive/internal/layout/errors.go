package layout

import (
	"errors"
	"fmt"

	"github.com/cpnode/cpnode/objectstore"
)

var (
	// ErrNoArchive means that the prefix holds nothing to restore.
	ErrNoArchive = errors.New("no archive")
	// ErrOwned means that another cluster has claimed the prefix.
	ErrOwned = errors.New("another cluster owns this object store prefix")
	// ErrOutOfWindow means that the running owner deletes old states faster than they can be read. The archive may be intact.
	ErrOutOfWindow = errors.New("the state left the window each time before it was read: raise file.cleaner.retention.period.ms")

	// ErrDamaged means that an object is corrupt. In a message, this error follows the object's key.
	ErrDamaged = errors.New("is damaged")
	// ErrInaccessible means that an object may be intact, but is not served by the store although comparable objects can be read. In a
	// message, this error follows the object's key.
	ErrInaccessible = errors.New("is inaccessible")
	// ErrFailsOwnChecksum means that an object has the right size, but fails a checksum within the content.
	ErrFailsOwnChecksum = errors.New("it fails its own checksum")
)

// IsLost reports whether err means that an object is missing or corrupt, as opposed to a failed request that a retry could fix.
func IsLost(err error) bool {
	return errors.Is(err, ErrDamaged) || errors.Is(err, objectstore.ErrNotFound)
}

// checkFormat rejects an object written by a newer release.
func checkFormat(key string, version int) error {
	if version > Format {
		return fmt.Errorf("%s has format %d, but this release reads format %d: use a newer release", key, version, Format)
	}
	return nil
}
