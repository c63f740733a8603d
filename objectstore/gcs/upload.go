package gcs

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
)

// newObject is the metadata of an upload.
type newObject struct {
	Name string `json:"name"`
	// CRC32C is big-endian. The service rejects content that does not match it, and then stores nothing.
	CRC32C []byte `json:"crc32c"`
}

// upload sends the metadata and the content as the two parts of one request. An empty kmsKey selects the bucket's default.
func (c *client) upload(ctx context.Context, object newObject, kmsKey string, content *io.SectionReader) error {
	metadata, err := json.Marshal(object)
	if err != nil {
		return err
	}
	// The parts are framed here, because a multipart.Writer would need a copy of the content or a goroutine.
	// The boundary is random, so that no content can contain it.
	boundary := rand.Text()
	head := fmt.Sprintf("--%[1]s\r\nContent-Type: application/json\r\n\r\n%[2]s\r\n"+
		"--%[1]s\r\nContent-Type: application/octet-stream\r\n\r\n", boundary, metadata)
	tail := "\r\n--" + boundary + "--\r\n"
	newBody := func() io.ReadCloser {
		fromStart := io.NewSectionReader(content, 0, content.Size())
		return io.NopCloser(io.MultiReader(strings.NewReader(head), fromStart, strings.NewReader(tail)))
	}

	query := jsonQuery("name")
	query.Set("uploadType", "multipart")
	if kmsKey != "" {
		query.Set("kmsKeyName", kmsKey)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, c.uploadURL+"?"+query.Encode(), newBody())
	if err != nil {
		return err
	}
	request.GetBody = func() (io.ReadCloser, error) { return newBody(), nil }
	request.Header.Set("Content-Type", "multipart/related; boundary="+boundary)
	// The transport gives a large upload more time, if it knows the size.
	request.ContentLength = int64(len(head)+len(tail)) + content.Size()
	// The response is decoded although it is not used, since a proxy's page with status 200 must not confirm a write.
	return c.sendForJSON(request, &struct{}{})
}
