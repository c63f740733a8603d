package datadir

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/cpnode/cpnode/internal/base/durable"
)

// RestoreNoteFile holds the RestoreNote. A directory with this file alone counts as empty.
const RestoreNoteFile = "restore.json"

// RestoreNote is what a node with an empty directory remembers across restarts about the cluster that it was told to
// restore.
type RestoreNote struct {
	Cluster string `json:"cluster"`
	// Stale, if set, is the evidence that this cluster is not lost. The node then does not restore it.
	Stale string `json:"stale,omitempty"`
	// Claims are the ids under which this node may have claimed the prefix, in restores that did not finish.
	Claims []string `json:"claims,omitempty"`
}

// ReadRestoreNote returns the note about cluster, or a blank one if there is none. It removes a note about another
// cluster. A damaged note may have said that the cluster is not lost, and is therefore treated as Stale.
func ReadRestoreNote(dir, cluster string) (note RestoreNote, _ error) {
	data, err := os.ReadFile(filepath.Join(dir, RestoreNoteFile))
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return note, err
	case json.Unmarshal(data, &note) != nil:
		return RestoreNote{Cluster: cluster, Stale: RestoreNoteFile + " is damaged"}, nil
	case note.Cluster == cluster:
		return note, nil
	}
	return RestoreNote{Cluster: cluster}, RemoveRestoreNote(dir)
}

// Save writes the note durably. It writes in place, because a temporary file that a crash leaves would make the directory
// not empty.
func (n *RestoreNote) Save(dir string) error {
	data, err := json.Marshal(n)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(filepath.Join(dir, RestoreNoteFile), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(append(data, '\n'))
	return errors.Join(err, f.Sync(), f.Close(), durable.Sync(durable.Machine, dir))
}

// RemoveRestoreNote removes the note, if there is one. It ignores an inaccessible directory, which the code that opens
// it will report.
func RemoveRestoreNote(dir string) error {
	path := filepath.Join(dir, RestoreNoteFile)
	if _, err := os.Lstat(path); err != nil {
		return nil
	}
	return os.Remove(path)
}
