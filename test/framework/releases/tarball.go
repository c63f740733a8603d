package releases

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
)

// Pack writes the regular files below dir to a .tar.zst file, without their owners and times.
func Pack(t *testing.T, dir, file string) {
	var packed bytes.Buffer
	compressor, err := zstd.NewWriter(&packed, zstd.WithEncoderLevel(zstd.SpeedBestCompression))
	require.NoError(t, err)
	w := tar.NewWriter(compressor)
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		data, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		require.NoError(t, w.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(data))}))
		_, err = w.Write(data)
		return err
	}))
	require.NoError(t, w.Close())
	require.NoError(t, compressor.Close())
	require.NoError(t, os.WriteFile(file, packed.Bytes(), 0o644))
}

// Unpack returns a temporary directory with the files that Pack wrote.
func Unpack(t *testing.T, file string) string {
	packed, err := os.ReadFile(file)
	require.NoError(t, err)
	decompressor, err := zstd.NewReader(bytes.NewReader(packed), zstd.WithDecoderConcurrency(1))
	require.NoError(t, err)
	defer decompressor.Close()
	dir := t.TempDir()
	r := tar.NewReader(decompressor)
	for {
		header, err := r.Next()
		if errors.Is(err, io.EOF) {
			return dir
		}
		require.NoError(t, err)
		require.True(t, filepath.IsLocal(header.Name), header.Name)
		writeSparse(t, filepath.Join(dir, header.Name), r, header.Size)
	}
}

// writeSparse leaves holes for zeros, since most of a Raft log's 32 MiB are preallocated.
func writeSparse(t *testing.T, path string, r io.Reader, size int64) {
	const blockSize = 64 << 10
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	require.NoError(t, err)
	buffer := make([]byte, min(blockSize, size))
	for offset := int64(0); offset < size; offset += blockSize {
		block := buffer[:min(blockSize, size-offset)]
		_, err := io.ReadFull(r, block)
		require.NoError(t, err)
		if bytes.Count(block, []byte{0}) < len(block) {
			_, err = f.WriteAt(block, offset)
			require.NoError(t, err)
		}
	}
	require.NoError(t, f.Truncate(size))
	require.NoError(t, f.Close())
}
