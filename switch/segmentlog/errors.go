package segmentlog

import (
	"errors"
	"fmt"
)

// The methods of Log wrap these errors, or those of package switchover, and name the directory or file. Test for them with
// errors.Is.
var (
	// ErrStorage means that the disk failed. It wraps the error of the operating system. The caller should report it to the
	// handler of failed log directories.
	ErrStorage = errors.New("storage failed")
	// ErrCorrupt means that durable data differs from what was written. The message names the file and the position.
	ErrCorrupt = errors.New("corrupt")
	// ErrClosed means that the log was closed or removed.
	ErrClosed = errors.New("log is closed")
	// ErrInvalidBatch means that a batch has an invalid field, does not begin at the log end offset, or has a lower leader
	// epoch than the records before it.
	ErrInvalidBatch = errors.New("invalid batch")
)

func invalidBatchError(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrInvalidBatch, fmt.Sprintf(format, args...))
}

// storageError wraps an error of the operating system in ErrStorage. It returns nil if err is nil.
func storageError(operation, name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s %s: %w: %w", operation, name, ErrStorage, err)
}

func corruptError(name string, position int64, problem string) error {
	return fmt.Errorf("%s at byte %d: %w: %s", name, position, ErrCorrupt, problem)
}
