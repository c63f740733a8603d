package action

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/cpnode/cpnode/admin/review"
)

// Request is the body of an action.
type Request struct {
	Input json.RawMessage `json:"input"`
	// Confirmation comes from the Preview that the user has accepted, or is nil.
	Confirmation *Confirmation `json:"confirmation"`
}

// Response has either a Preview, in which case nothing was changed, or a description in Done of the change that was made.
type Response struct {
	Preview *Preview `json:"preview,omitempty"`
	Done    string   `json:"done,omitempty"`
}

// Preview describes a change for the user to confirm. Numbers are sent as strings, because JavaScript numbers lose precision.
type Preview struct {
	Question string   `json:"question"`
	Warnings []string `json:"warnings,omitempty"`
	// Destructive means that the change may lose records or offsets, or take away access.
	Destructive bool `json:"destructive"`
	// Table lists the details of the change. The first row has the column titles.
	Table [][]string `json:"table,omitempty"`
	// Outdated means that the request confirmed an earlier preview that no longer matches the plan.
	Outdated     bool         `json:"outdated"`
	Confirmation Confirmation `json:"confirmation"`
}

// Confirmation identifies a plan. A confirmation is not a secret and grants no permission: a user who forges a confirmation skips only
// their own preview.
type Confirmation struct {
	Digest  string `json:"digest"`
	Offsets []byte `json:"offsets,omitempty"`
}

// plan is a change that has been prepared but not applied.
type plan struct {
	Preview
	// facts are the values on which the preview depends; a change in a fact invalidates a confirmation. The facts omit values that change
	// constantly, such as the size of a topic.
	facts []any
	// offsets are the offsets that apply commits. The end of a partition moves, so a confirmation restores the previewed offsets.
	offsets []int64
	apply   func(context.Context) (done string, _ error)
}

// render returns the plan that shows a review and a question. The caller adds the table, further facts and apply.
func render(r *review.Review, question string) *plan {
	p := &plan{}
	p.Question = r.Ask(question)
	p.Warnings = remedies.ExplainEach(r.Warnings)
	p.Destructive = len(r.Losses) > 0
	for _, n := range slices.Concat(r.Warnings, r.Losses) {
		p.facts = append(p.facts, n.Code) // a text may have a count that changes while the user reads it
	}
	return p
}

// acceptConfirmation reports whether the plan may be applied: either the plan needs no confirmation, or the request's confirmation matches.
// In the second case, acceptConfirmation copies the confirmed offsets into the plan, so that a group reset commits the offsets that the
// user saw, even if the partitions have grown since. Other actions have no offsets.
func (p *plan) acceptConfirmation(r *Request) bool {
	if r.Confirmation == nil {
		return p.Question == "" && len(p.Warnings) == 0
	}
	if r.Confirmation.Digest != p.digest(r, r.Confirmation.Offsets) || len(r.Confirmation.Offsets) != binary.Size(p.offsets) {
		return false
	}
	_, err := binary.Decode(r.Confirmation.Offsets, binary.BigEndian, p.offsets)
	return err == nil
}

// ask returns the plan's preview, with the confirmation that the user must send back. Outdated is set if the request carried a confirmation
// that no longer matches.
func (p *plan) ask(r *Request) *Response {
	offsets, _ := binary.Append(nil, binary.BigEndian, p.offsets) // a slice of int64 has no error
	p.Question = cmp.Or(p.Question, "Continue?")
	p.Outdated, p.Confirmation = r.Confirmation != nil, Confirmation{p.digest(r, offsets), offsets}
	return &Response{Preview: &p.Preview}
}

// digest hashes the request's input, the plan's facts and the offsets, to identify the plan in a confirmation.
func (p *plan) digest(r *Request, offsets []byte) string {
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%q %#v %x", r.Input, p.facts, offsets)))
}
