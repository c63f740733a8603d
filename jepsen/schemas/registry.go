package schemas

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"
)

// registry is that of one broker.
type registry struct {
	url    string
	client *http.Client
}

// version is a schema in a subject.
type version struct {
	Subject string `json:"subject"`
	Version int32  `json:"version"`
	ID      int32  `json:"id"`
	Text    string `json:"schema"`
}

var errNotFound = errors.New("not found")

// patience is shorter than the registry's own, so that writes also arrive after their clients have left.
const patience = 3 * time.Second

func (r registry) call(ctx context.Context, method, path string, body []byte, result any) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, r.url+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	response, err := r.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	switch text, err := io.ReadAll(response.Body); {
	case err != nil:
		return err
	case response.StatusCode == http.StatusNotFound:
		return errNotFound
	case response.StatusCode != http.StatusOK:
		return fmt.Errorf("%s: %s", response.Status, text)
	default:
		return json.Unmarshal(text, result)
	}
}

func (r registry) register(ctx context.Context, subject, text string) (version, error) {
	var given version
	err := r.call(ctx, http.MethodPost, "/subjects/"+subject+"/versions", fmt.Appendf(nil, `{"schema": %q}`, text), &given)
	return version{subject, given.Version, given.ID, text}, err
}

func (r registry) get(ctx context.Context, path string) (v version, err error) {
	err = r.call(ctx, http.MethodGet, path, nil, &v)
	return v, err
}

func (r registry) purge(ctx context.Context, subject string) error {
	if err := r.call(ctx, http.MethodDelete, "/subjects/"+subject, nil, new(any)); err != nil {
		return err
	}
	return r.call(ctx, http.MethodDelete, "/subjects/"+subject+"?permanent=true", nil, new(any))
}

// list returns the versions of the subjects that are never deleted. A version that is added meanwhile can make the next page
// repeat one, but not skip one.
func (r registry) list(ctx context.Context) (all []version, _ error) {
	const limit = 1000
	for {
		var page []version
		path := fmt.Sprintf("/schemas?subjectPrefix=%s&limit=%d&offset=%d", keptPrefix, limit, len(all))
		err := r.call(ctx, http.MethodGet, path, nil, &page)
		all = append(all, page...)
		if err != nil || len(page) < limit {
			return all, err
		}
	}
}
