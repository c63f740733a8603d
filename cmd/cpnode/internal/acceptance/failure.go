package acceptance

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/archive/storeprobe"
	"github.com/cpnode/cpnode/objectstore"
)

// activity is the part of a step that is in progress. It appears in the report, so it is always a literal.
type activity string

// reason classifies a failure for the report.
type reason string

const (
	reasonDeadline      reason = "deadline_exceeded"
	reasonStoreUnfit    reason = "store_check_failed"
	reasonObjectMissing reason = "object_missing"
	reasonObjectCorrupt reason = "object_corrupt"
	reasonRecordsDiffer reason = "records_differ"
	reasonRowsDiffer    reason = "rows_differ"
	reasonCommandFailed reason = "command_failed"
	reasonOther         reason = "error"
)

// classifiedError is an error with its reason.
type classifiedError struct {
	error
	reason reason
}

func (e classifiedError) Unwrap() error { return e.error }

func failf(why reason, format string, args ...any) error {
	return classifiedError{fmt.Errorf(format, args...), why}
}

func reasonOf(err error) reason {
	if classified, ok := errors.AsType[classifiedError](err); ok {
		return classified.reason
	}
	return reasonOther
}

const (
	diagnosisTimeout = 10 * time.Second
	keptLogLines     = 8
	maxLogLineBytes  = 600
)

// diagnoseStores probes the stores after a failure, because a store that rejects requests shows in most steps only as a timeout.
func (r *run) diagnoseStores(ctx context.Context) (cause objectstore.Cause, problem string) {
	ctx, cancel := context.WithTimeout(ctx, diagnosisTimeout)
	defer cancel()
	for _, l := range r.locations() {
		if !l.isUsed {
			continue
		}
		results := storeprobe.Probe(ctx, l.objects)
		if i := slices.IndexFunc(results, func(result storeprobe.Result) bool { return result.Err != nil }); i >= 0 {
			return objectstore.CauseOf(results[i].Err), l.URL() + ": " + storeprobe.Problem(results)
		}
	}
	return "", ""
}

// lastWarnings returns the last warnings and errors in the log of each node. It omits the Raft library's, which every start and
// every kill causes.
func (c *cluster) lastWarnings() (lines []string) {
	for _, n := range c.Nodes {
		log, _ := os.ReadFile(n.Log) // a node that has not started has no log
		warnings := slices.DeleteFunc(strings.Split(string(log), "\n"), func(line string) bool {
			isRoutine := strings.Contains(line, "level=INFO") || strings.Contains(line, "part=raft")
			return isRoutine || line == ""
		})
		for _, line := range lastLines(warnings) {
			lines = append(lines, "node "+n.ID+": "+line)
		}
	}
	return lines
}

// lastLines bounds the number and the length of lines.
func lastLines(all []string) (kept []string) {
	for _, line := range all[max(0, len(all)-keptLogLines):] {
		kept = append(kept, line[:min(len(line), maxLogLineBytes)])
	}
	return kept
}
