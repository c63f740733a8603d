package tablerows

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/twmb/avro/ocf"
)

// Decompressed returns a file of a table as it is, followed by all that it holds in compressed form.
func Decompressed(path string, content []byte) (string, error) {
	var inner any
	var err error
	switch {
	case strings.HasSuffix(path, ".parquet"):
		inner, err = OfFile(content)
	case strings.HasSuffix(path, ".avro"):
		inner, err = decodeAvro(content)
	case strings.HasSuffix(path, compressedSuffix):
		inner, err = gunzip(content)
	}
	return fmt.Sprintf("%s %s", content, inner), err
}

const compressedSuffix = ".gz.metadata.json"

func gunzip(content []byte) ([]byte, error) {
	r, err := gzip.NewReader(bytes.NewReader(content))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}

func decodeAvro(content []byte) (items []Row, _ error) {
	r, err := ocf.NewReader(bytes.NewReader(content))
	if err != nil {
		return nil, err
	}
	defer r.Close() //nolint:errcheck // only read
	for {
		var item Row
		switch err := r.Decode(&item); {
		case errors.Is(err, io.EOF):
			return items, nil
		case err != nil:
			return nil, err
		}
		items = append(items, item)
	}
}
