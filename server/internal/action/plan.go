package action

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
)

// Request is the body of an action.
type Request struct {
	Input json.RawMessage `json:"input"`
	// Confirmation is that of the Preview that the user has accepted, or nil.
	Confirmation *Confirmation `json:"confirmation"`
}

// Response has either a Preview, and nothing was changed, or says what was Done.
type Response struct {
	Preview *Preview `json:"preview,omitempty"`
	Done    string   `json:"done,omitempty"`
}

// Preview is what a user confirms. Numbers are text, because those of JavaScript lose digits.
type Preview struct {
	Question string   `json:"question"`
	Warnings []string `json:"warnings,omitempty"`
	// Destructive says that records or offsets would be lost.
	Destructive bool `json:"destructive"`
	// Table begins with the titles of its columns.
	Table [][]string `json:"table,omitempty"`
	// Outdated says that the request confirmed a preview that no longer holds.
	Outdated     bool         `json:"outdated"`
	Confirmation Confirmation `json:"confirmation"`
}

// Confirmation identifies a plan. It is no secret and grants nothing: a user who forges one skips only their own preview.
type Confirmation struct {
	Digest  string `json:"digest"`
	Offsets []byte `json:"offsets,omitempty"`
}

// plan is a change that has not been made.
type plan struct {
	Preview
	// facts are what the preview rests on. They leave out what changes all the time, such as the size of a topic.
	facts []any
	// offsets are those that apply commits. The end of a partition moves, so a confirmation puts back the previewed ones.
	offsets []int64
	apply   func(context.Context) (done string, _ error)
}

// adopt reports whether the plan may be applied, and then gives it the offsets of the request's confirmation.
func (p *plan) adopt(r *Request) bool {
	if r.Confirmation == nil {
		return p.Question == "" && len(p.Warnings) == 0
	}
	if r.Confirmation.Digest != p.digest(r, r.Confirmation.Offsets) || len(r.Confirmation.Offsets) != binary.Size(p.offsets) {
		return false
	}
	_, err := binary.Decode(r.Confirmation.Offsets, binary.BigEndian, p.offsets)
	return err == nil
}

func (p *plan) ask(r *Request) *Response {
	offsets, _ := binary.Append(nil, binary.BigEndian, p.offsets) // a slice of int64 has no error
	p.Question = cmp.Or(p.Question, "Continue?")
	p.Outdated, p.Confirmation = r.Confirmation != nil, Confirmation{p.digest(r, offsets), offsets}
	return &Response{Preview: &p.Preview}
}

func (p *plan) digest(r *Request, offsets []byte) string {
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%q %#v %x", r.Input, p.facts, offsets)))
}
