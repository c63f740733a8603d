package iceberg

import (
	"strings"

	"github.com/cpnode/cpnode/tables/internal/datafile"
	"github.com/cpnode/cpnode/tables/internal/seal"
)

// CheckFile verifies the content of a table's file, and returns an error if the file is corrupt. If the file has no embedded checksum (see
// package seal), CheckFile can only verify that the file decodes.
func CheckFile(path string, content []byte) error {
	isSealed, err := seal.Check(content)
	switch {
	case isSealed:
	case strings.HasSuffix(path, vectorSuffix): // every Puffin file is written with a seal
		err = seal.ErrBroken
	case strings.HasSuffix(path, ".parquet"):
		err = datafile.Verify(content)
	case strings.HasSuffix(path, metadataSuffix):
		_, err = DecodeMetadata(content)
	case strings.HasSuffix(path, listSuffix):
		_, _, err = decodeAll[Manifest](content)
	default:
		_, _, err = decodeAll[Entry](content)
	}
	return err
}

// checkDownload verifies a downloaded file like CheckFile, but does not decode a Parquet file without an embedded checksum. The Parquet
// reader verifies each page during decoding.
func checkDownload(path string, content []byte) error {
	if !strings.HasSuffix(path, ".parquet") {
		return CheckFile(path, content)
	}
	_, err := seal.Check(content)
	return err
}
