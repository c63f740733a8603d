package s3sim

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
)

// multipart serves the requests of an upload in parts. Completing one joins all its parts.
func (s *Server) multipart(w http.ResponseWriter, r *http.Request, key string) {
	id := r.URL.Query().Get("uploadId")
	if r.Method == http.MethodDelete {
		respond(w, http.StatusNoContent, discardParts(s.bucket.endUpload(id)))
		return
	}
	o := s.upload(w, r, key)
	if o == nil {
		return
	}
	if r.Method == http.MethodPut {
		number, _ := strconv.Atoi(r.URL.Query().Get("partNumber"))
		respond(w, http.StatusOK, s.bucket.addPart(id, number, o))
		return
	}
	switch err := o.discard(); {
	case err != nil:
		fail(w, http.StatusInternalServerError)
	case id == "":
		fmt.Fprintf(w, "<InitiateMultipartUploadResult><UploadId>%s</UploadId></InitiateMultipartUploadResult>", s.bucket.beginUpload())
	case s.bucket.completeUpload(id, key) != nil:
		fail(w, http.StatusBadRequest)
	default:
		fmt.Fprintf(w, "<CompleteMultipartUploadResult><Bucket>records</Bucket><ETag>%s</ETag></CompleteMultipartUploadResult>", etag)
	}
}

var errNoUpload = errors.New("no such upload")

func (b *bucket) beginUpload() (id string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	id = rand.Text()
	b.uploads[id] = map[int]*object{}
	return id
}

func (b *bucket) addPart(id string, number int, part *object) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	parts := b.uploads[id]
	if parts == nil {
		return errors.Join(errNoUpload, part.discard())
	}
	old := parts[number]
	parts[number] = part
	return old.discard()
}

// endUpload returns the parts of an upload and removes it; nil if there is no such upload.
func (b *bucket) endUpload(id string) map[int]*object {
	b.mu.Lock()
	defer b.mu.Unlock()
	parts := b.uploads[id]
	delete(b.uploads, id)
	return parts
}

func (b *bucket) completeUpload(id, key string) error {
	parts := b.endUpload(id)
	if parts == nil {
		return errNoUpload
	}
	var size int64
	for _, part := range parts {
		size += part.size
	}
	joined, w := io.Pipe()
	defer joined.Close() //nolint:errcheck // closing a pipe never fails
	go func() {
		var err error
		for _, number := range slices.Sorted(maps.Keys(parts)) {
			err = errors.Join(err, parts[number].writeTo(w))
		}
		w.CloseWithError(err)
	}()
	whole, err := b.receive(joined, size)
	if err == nil {
		err = b.set(key, whole)
	}
	return errors.Join(err, discardParts(parts))
}

func discardParts(parts map[int]*object) (err error) {
	for _, part := range parts {
		err = errors.Join(err, part.discard())
	}
	return err
}
