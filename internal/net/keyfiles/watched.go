// Package keyfiles reads certificates, keys, authorities and secrets from files, and again when those change. All
// ports of a node use it.
package keyfiles

import (
	"bytes"
	"log/slog"
	"os"
	"slices"
	"sync"

	"github.com/cpnode/cpnode/internal/base/lograte"
)

// Parse makes keys of the contents of files. With replacing there are keys that work, so it can afford to be strict.
type Parse[T any] func(contents [][]byte, replacing bool) (T, error)

// Watched is what some files hold. It may be used from any goroutine.
type Watched[T any] struct {
	paths  []string
	parse  Parse[T]
	port   string
	logger *slog.Logger
	wrong  lograte.Lines

	mu       sync.Mutex
	contents [][]byte // that keys were made of
	keys     T
	rejected error // of the last look at the files
}

// Watch reads the files once, so that mistakes are found at the start. An empty path has no content. port is what the
// log calls the user of the keys.
func Watch[T any](port string, logger *slog.Logger, parse Parse[T], paths ...string) (w *Watched[T], err error) {
	w = &Watched[T]{paths: paths, parse: parse, port: port, logger: logger}
	if w.contents, err = readAll(paths); err != nil {
		return nil, err
	}
	if w.keys, err = parse(w.contents, false); err != nil {
		return nil, err
	}
	return w, nil
}

// Current is what the files hold now. While that is of no use the old keys go on, and the log says why: nobody would
// notice otherwise before they expire.
func (w *Watched[T]) Current() T {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.rejected = w.refresh()
	if err := w.rejected; err != nil {
		w.wrong.Say(err.Error(), func() {
			w.logger.Warn(w.port+" keeps its previous keys: the new ones are invalid", "error", err)
		})
	}
	return w.keys
}

// Rejected returns why Current last kept the previous keys, or nil if it did not. It does not read the files.
func (w *Watched[T]) Rejected() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.rejected
}

// refresh compares contents, which costs little beside a handshake: tools that copy files may keep their times.
func (w *Watched[T]) refresh() error {
	contents, err := readAll(w.paths)
	if err != nil || slices.EqualFunc(contents, w.contents, bytes.Equal) {
		return err
	}
	keys, err := w.parse(contents, true)
	if err != nil {
		return err
	}
	w.keys, w.contents = keys, contents
	w.logger.Info(w.port + " reloaded its keys")
	return nil
}

func readAll(paths []string) (contents [][]byte, err error) {
	contents = make([][]byte, len(paths))
	for i, path := range paths {
		if path == "" {
			continue
		}
		if contents[i], err = os.ReadFile(path); err != nil {
			return nil, err
		}
	}
	return contents, nil
}
