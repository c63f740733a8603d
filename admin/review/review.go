// Package review has what every plan of a change reports before the change is made: warnings, losses, and the errors that a front end
// can offer a remedy for. Each is a [Notice] with a [Code]. The text of a notice names no flag, button or field of any front end.
package review

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Code identifies the kind of a Notice.
type Code string

// The codes of all plans.
const (
	Invalid   Code = "invalid"   // the request is wrong for any cluster
	Unchecked Code = "unchecked" // a check could not read what it needs
	NoEffect  Code = "no-effect" // a config key has no effect
)

// The codes of topics. The Subject of NameInTrash is the id of the deleted topic.
const (
	IllegalName     Code = "illegal-name"
	NameInTrash     Code = "name-in-trash"
	NameTaken       Code = "name-taken"
	FewerPartitions Code = "fewer-partitions"
	FixedKey        Code = "fixed-key"
	KeysMove        Code = "keys-move"
	HoldsSchemas    Code = "holds-schemas"
	MissingSubject  Code = "missing-subject"
	NotCompacted    Code = "not-compacted"
	RetentionLoss   Code = "retention-loss"
	CompactionLoss  Code = "compaction-loss"
	TableLoss       Code = "table-loss"
	TableFormat     Code = "table-format"
	TableChange     Code = "table-change"
	TableName       Code = "table-name"
	TableErasure    Code = "table-erasure"
	TableStays      Code = "table-stays"
)

// The codes of groups. The Subject of DeadLetterTopicMissing, DeadLetterTopicDisabled and DeadLetterTopicInTrash is the topic.
const (
	DeadLetterTopicMissing  Code = "dead-letter-topic-missing"
	DeadLetterTopicDisabled Code = "dead-letter-topic-disabled"
	DeadLetterTopicInTrash  Code = "dead-letter-topic-in-trash"
	DeadLetterTopicInUse    Code = "dead-letter-topic-in-use"
	DeadLetterLoss          Code = "dead-letter-loss"
	GroupTypeUnclear        Code = "group-type-unclear"
	NoOffsets               Code = "no-offsets"
	OffsetInDoubt           Code = "offset-in-doubt"
	OffsetsInTrash          Code = "offsets-in-trash"
)

// The codes of records that are produced or resent.
const (
	BatchTooLarge       Code = "batch-too-large"
	OriginalUnavailable Code = "original-unavailable"
	OriginalDiffers     Code = "original-differs"
	OriginalIsNewer     Code = "original-is-newer"
	NoCopy              Code = "no-copy"
	OtherPartitioner    Code = "other-partitioner"
	NoSchema            Code = "no-schema"
	Uncommitted         Code = "uncommitted"
	ReplacesValue       Code = "replaces-value"
)

// The codes of ACLs.
const (
	PatternInDoubt      Code = "pattern-in-doubt"
	UnknownUser         Code = "unknown-user"
	DeniedAdministrator Code = "denied-administrator"
	AccessOff           Code = "access-off"
	Lockout             Code = "lockout"
	BrokerLogin         Code = "broker-login"
)

// Incompatible is the code of a schema that its subject does not accept.
const Incompatible Code = "incompatible"

// Notice is a warning, a loss or an error.
type Notice struct {
	Code Code
	Text string
	// Subject is the name that a remedy needs, for the codes that have one.
	Subject string
}

func (n Notice) Error() string { return n.Text }

// Noticef returns a Notice with a formatted text.
func Noticef(code Code, format string, args ...any) Notice {
	return Notice{Code: code, Text: fmt.Sprintf(format, args...)}
}

// HasCode reports whether err is, or wraps, a Notice with one of the codes.
func HasCode(err error, codes ...Code) bool {
	n, ok := errors.AsType[Notice](err)
	return ok && slices.Contains(codes, n.Code)
}

// Review is what a user should read before confirming a change.
type Review struct {
	// Warnings are clauses, which begin in lower case.
	Warnings []Notice
	// Losses are sentences about the data that the change deletes as a side effect. They call for a confirmation.
	Losses []Notice
}

// Warn adds a warning for each text.
func (r *Review) Warn(code Code, texts ...string) {
	for _, text := range texts {
		r.Warnings = append(r.Warnings, Notice{Code: code, Text: text})
	}
}

// Warnf adds a warning with a formatted text.
func (r *Review) Warnf(code Code, format string, args ...any) {
	r.Warnings = append(r.Warnings, Noticef(code, format, args...))
}

// AddLoss adds a loss, unless the sentence is empty.
func (r *Review) AddLoss(code Code, sentence string) {
	if sentence != "" {
		r.Losses = append(r.Losses, Notice{Code: code, Text: sentence})
	}
}

// Ask returns a question that is preceded by the losses.
func (r *Review) Ask(question string) string {
	var sentences []string
	for _, loss := range r.Losses {
		sentences = append(sentences, loss.Text)
	}
	return strings.Join(append(sentences, question), " ")
}

// Remedies has the advice that one front end appends to notices. %s in a remedy is replaced by the notice's Subject.
type Remedies map[Code]string

// Explain returns the text of an error, followed by the remedy if the error is, or wraps, a Notice that has one.
func (r Remedies) Explain(err error) string {
	n, _ := errors.AsType[Notice](err)
	if r[n.Code] == "" {
		return err.Error()
	}
	return err.Error() + "; " + strings.ReplaceAll(r[n.Code], "%s", n.Subject)
}

// ExplainEach returns the text of each notice, with its remedy.
func (r Remedies) ExplainEach(notices []Notice) (texts []string) {
	for _, n := range notices {
		texts = append(texts, r.Explain(n))
	}
	return texts
}
