package ops

import (
	"strings"

	"github.com/cpnode/cpnode/store"
)

// ListShareClientsRequest lists the client ids that members of share groups have, in order. Only such a client can be a member.
type ListShareClientsRequest struct {
	From  string `json:"from" default:"" maxlen:"1024" doc:"The next value of the previous response; empty = from the start."`
	Limit int64  `json:"limit" default:"1000" min:"0"`
}

// ListShareClientsResponse is one page.
type ListShareClientsResponse struct {
	ClientIDs []string `json:"client_ids" doc:"At most the first 256 bytes of each."`
	Version   int64    `json:"version" doc:"Rises whenever the list changes."`
	Next      string   `json:"next" doc:"Empty after the last page."`
}

// ShareClientID is a client id as the state has it: valid UTF-8, and cut to 256 bytes.
func ShareClientID(id string) string {
	const most = 256
	id = strings.ToValidUTF8(id, "\uFFFD")
	return strings.ToValidUTF8(id[:min(len(id), most)], "")
}

// Validate bounds the page.
func (r *ListShareClientsRequest) Validate(lim Limits) error { return checkListLimit(r.Limit, lim) }

// Query is one forward scan.
func (r *ListShareClientsRequest) Query(tx *store.ReadTx, lim Limits) (any, error) {
	version, err := tx.ShareClientsVersion()
	if err != nil {
		return nil, err
	}
	answer := &ListShareClientsResponse{ClientIDs: []string{}, Version: version}
	rows := listRows(r.Limit, lim)
	return answer, tx.ShareClients(r.From, func(id string) bool {
		if len(answer.ClientIDs) == rows {
			answer.Next = id
			return false
		}
		answer.ClientIDs = append(answer.ClientIDs, id)
		return true
	})
}
