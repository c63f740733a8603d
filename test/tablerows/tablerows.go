// Package tablerows reads the rows of an Iceberg table for tests. The Parquet library assembles them, not the code that wrote them.
package tablerows

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/parquet-go/parquet-go"

	"github.com/cpnode/cpnode/internal/tables/iceberg"
)

// Row has the columns of its file. A struct or a map is a map[string]any, and a list an []any.
type Row = map[string]any

// Read returns the rows of the files in some manifests.
func Read(ctx context.Context, folder *iceberg.Folder, manifests []iceberg.Manifest) (all []Row, _ error) {
	for i := range manifests {
		entries, err := folder.ReadManifest(ctx, &manifests[i])
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			content, err := folder.Read(ctx, e.File.Path, e.File.Bytes)
			if err != nil {
				return nil, err
			}
			rows, err := OfFile(content)
			if err != nil || int64(len(rows)) != e.File.Rows {
				return nil, errors.Join(err, fmt.Errorf("%s has %d rows, and its manifest says %d", e.File.Path, len(rows), e.File.Rows))
			}
			all = append(all, rows...)
		}
	}
	return all, nil
}

// OfFile returns the rows of a Parquet file.
func OfFile(content []byte) (rows []Row, _ error) {
	file, err := parquet.OpenFile(bytes.NewReader(content), int64(len(content)))
	if err != nil {
		return nil, err
	}
	reader := parquet.NewReader(file)
	defer reader.Close() //nolint:errcheck // only read
	for {
		row := Row{}
		switch err := reader.Read(&row); {
		case errors.Is(err, io.EOF):
			return rows, nil
		case err != nil:
			return nil, err
		}
		rows = append(rows, row)
	}
}
