// Package starvation notices when the machine is too busy to run a process or to sync a file in time. Nodes lose their
// leader then and clients wait, and nobody is to blame.
package starvation

import (
	"errors"
	"os"
	"time"
)

const (
	interval = 100 * time.Millisecond
	// tolerance is a part of what followers wait for their leader.
	tolerance = 250 * time.Millisecond
)

// Watch sleeps and syncs the file at path in turns, until sleep returns false. It calls starved with the times of each turn
// that was late, in nanoseconds of the clock now.
func Watch(path string, now func() int64, sleep func(time.Duration) bool, starved func(begin, end int64)) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	defer file.Close() //nolint:errcheck // nobody reads it
	for begin := now(); sleep(interval); begin = now() {
		_, err := file.WriteAt([]byte{1}, 0)
		if err = errors.Join(err, file.Sync()); err != nil {
			return err
		}
		if end := now(); end-begin > int64(interval+tolerance) {
			starved(begin, end)
		}
	}
	return nil
}
