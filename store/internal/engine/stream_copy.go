package engine

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
)

// CopyStream copies a stream to w and verifies its header, size, hash and end, but not the state in it. A corrupt
// or truncated stream is ErrStream. After an error the output must not be used.
func CopyStream(w io.Writer, r io.Reader) (StreamInfo, error) {
	hash := sha256.New()
	both := io.MultiWriter(w, hash)
	var header [StreamHeaderSize]byte
	if _, err := io.ReadFull(io.TeeReader(r, both), header[:]); err != nil {
		return StreamInfo{}, streamError(err)
	}
	info, err := decodeStreamHeader(header[:])
	if err != nil {
		return info, err
	}
	if _, err := io.CopyN(both, r, info.Size); err != nil {
		return info, streamError(err)
	}
	want := hash.Sum(binary.BigEndian.AppendUint64(nil, uint64(info.Size)))
	var trailer [StreamTrailerSize]byte
	if _, err := io.ReadFull(io.TeeReader(r, w), trailer[:]); err != nil {
		return info, streamError(err)
	}
	if !bytes.Equal(trailer[:], want) {
		return info, fmt.Errorf("%w: size or hash mismatch", ErrStream)
	}
	if n, err := io.ReadFull(r, make([]byte, 1)); n > 0 || err != io.EOF {
		return info, fmt.Errorf("%w: trailing data", ErrStream)
	}
	return info, nil
}

// IsStream reports whether head is the beginning of a stream.
func IsStream(head []byte) bool { return bytes.HasPrefix(head, []byte(streamMagic)) }
