package kafka

import (
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/tables"
)

// tableWatch follows the only table of a bucket by its files. That must be an upsert table.
type tableWatch struct {
	objects objectstore.Store
	// manifestReadAt is the time of the last request for a file of the table, or nil if that did not read a manifest.
	manifestReadAt atomic.Pointer[time.Time]
}

// tableVersion is a metadata file, with the summary of its snapshot.
type tableVersion struct {
	key         string
	uses        map[string]s3sim.KeyStats // includes its data files
	DataFiles   int64                     `json:"total-data-files,string"`
	Bytes       int64                     `json:"total-files-size,string"`
	DeletedRows int64                     `json:"total-position-deletes,string"`
}

func (v *tableVersion) String() string {
	return fmt.Sprintf("%d data files of %s MB with %s deleted rows", v.DataFiles, number(float64(v.Bytes)/mega), number(v.DeletedRows))
}

func watchTable(bucket *s3sim.Server, objects objectstore.Store) *tableWatch {
	w := &tableWatch{objects: objects}
	bucket.SetHook(func(r s3sim.Request) s3sim.Fault {
		switch {
		case !strings.HasPrefix(r.Key, tables.DefaultPrefix):
		case r.Method == http.MethodGet && strings.HasSuffix(r.Key, ".avro"):
			w.manifestReadAt.Store(new(time.Now()))
		default:
			w.manifestReadAt.Store(nil)
		}
		return s3sim.Fault{}
	})
	return w
}

// isMaintained reports whether the last pass has found nothing to do. Such a pass ends with the manifests, and any other goes on at once.
func (w *tableWatch) isMaintained() bool {
	const quietFor = 300 * time.Millisecond
	readAt := w.manifestReadAt.Load()
	return readAt != nil && time.Since(*readAt) >= quietFor
}

// firstVersion takes the requests of a commit and its maintenance. The commit has read or written each of the table's data files.
func (w *tableWatch) firstVersion(ctx context.Context, requests s3sim.Stats) (tableVersion, error) {
	for _, key := range slices.Sorted(maps.Keys(requests.Keys)) {
		if strings.HasSuffix(key, ".metadata.json") && requests.Keys[key].Puts > 0 {
			v, err := w.readVersion(ctx, key)
			v.uses = requests.Keys
			return v, err
		}
	}
	return tableVersion{}, errors.New("the commit has written no metadata file")
}

func (w *tableWatch) readVersion(ctx context.Context, key string) (v tableVersion, _ error) {
	body, err := w.objects.Get(ctx, key)
	if err != nil {
		return v, err
	}
	defer body.Close()
	text, err := gzip.NewReader(body)
	if err != nil {
		return v, err
	}
	var metadata struct {
		Snapshots []struct {
			Summary tableVersion `json:"summary"`
		} `json:"snapshots"`
	}
	if err := json.NewDecoder(text).Decode(&metadata); err != nil {
		return v, err
	}
	for _, s := range metadata.Snapshots { // the current one is the last
		v = s.Summary
	}
	v.key = key
	return v, nil
}

// deleteReplaced deletes the data files from before the current version that neither it nor the others use. The leader would keep them
// for a day, and they are tens of gigabytes.
func (w *tableWatch) deleteReplaced(ctx context.Context, current tableVersion, others ...tableVersion) error {
	kept := slices.Concat(others, []tableVersion{current})
	var unused []string
	err := w.objects.List(ctx, tables.DefaultPrefix, "", func(o objectstore.Object) bool {
		isData := strings.HasSuffix(o.Key, ".parquet") && !strings.HasSuffix(o.Key, ".deletes.parquet")
		isEarlier := path.Base(o.Key) < path.Base(current.key) // a name begins with its version
		if isData && isEarlier && !slices.ContainsFunc(kept, func(v tableVersion) bool { return v.uses[o.Key] != s3sim.KeyStats{} }) {
			unused = append(unused, o.Key)
		}
		return true
	})
	if err != nil {
		return err
	}
	return errors.Join(w.objects.Delete(ctx, unused)...)
}
