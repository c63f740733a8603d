package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/cpnode/cpnode/ops"
	switchover "github.com/cpnode/cpnode/switch"
)

// The broker's protocol: POST /broker/VERB, with JSON.
const (
	verbProduce    = "produce"
	verbConsume    = "consume"
	verbFetch      = "fetch"        // of a follower
	verbEndOfEpoch = "end-of-epoch" // of a follower
	verbStatus     = "status"
	verbCopying    = "copying"
	verbReady      = "ready"
)

// The size limit of a fetch, and its wait for the first record.
const (
	fetchBytes = 64 << 10
	fetchWait  = 200 * time.Millisecond
)

type produceRequest struct {
	Ref ops.LogRef
	Set recordSet
}

type produceAnswer struct {
	Offset   int64 // of the first record
	Diskless bool  // any broker accepts the next ones
}

type consumeRequest struct {
	Ref    ops.LogRef
	Offset int64
}

type consumeAnswer struct {
	Records []string // the first has the requested offset
	Tier    switchover.Tier
}

type fetchRequest struct {
	Ref         ops.LogRef
	Offset      int64
	Replica     int32
	BrokerEpoch int64
	LeaderEpoch int32
}

type fetchAnswer struct {
	Batches       []switchover.Batch
	HighWatermark int64
}

type endOfEpochRequest struct {
	Ref         ops.LogRef
	Epoch       int32
	LeaderEpoch int32 // of the leader that receives it
}

type endOfEpochAnswer struct {
	Epoch int32
	End   int64
}

type statusRequest struct{ Ref ops.LogRef }

type statusAnswer struct {
	switchover.Status
	Serving       bool // registered, with all earlier events applied
	HighestRemote int64
	// PrefixSegments are the local segments with a record below the seal.
	PrefixSegments int
}

func (s *statusAnswer) String() string {
	text := string(s.State)
	if s.Leader {
		text += ", leads"
	}
	if !s.Serving {
		text += ", does not serve"
	}
	if s.Offline != "" {
		text += ", offline: " + s.Offline
	}
	return fmt.Sprintf(
		"%s, offsets %d to %d (local from %d), high watermark %d, in remote storage up to %d, %d local segments of the prefix", text,
		s.LogStart, s.End, s.LocalLogStart, s.HighWatermark, s.HighestRemote, s.PrefixSegments)
}

// copyingRequest enables or pauses a broker's uploads to remote storage. While they are paused, it keeps its copy of a
// prefix.
type copyingRequest struct{ On bool }

type empty struct{}

// errAgain is a retriable error: another broker, or the same one later, may succeed.
var errAgain = errors.New("ask again")

// errExpired is returned for records below the log start offset.
var errExpired = errors.New("expired")

// callTimeout is longer than any wait in a broker.
const callTimeout = 10 * time.Second

// call sends a request to the broker at an address. A retriable error is errAgain.
func call[A any](ctx context.Context, addr, verb string, request any) (answer A, err error) {
	body, err := json.Marshal(request)
	if err != nil {
		return answer, err
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+addr+"/broker/"+verb, bytes.NewReader(body))
	if err != nil {
		return answer, err
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return answer, fmt.Errorf("%w: %w", errAgain, err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	switch {
	case err != nil:
		return answer, fmt.Errorf("%w: %w", errAgain, err)
	case response.StatusCode == http.StatusServiceUnavailable:
		return answer, fmt.Errorf("%w: %s", errAgain, bytes.TrimSpace(text))
	case response.StatusCode == http.StatusGone:
		return answer, fmt.Errorf("%w: %s", errExpired, bytes.TrimSpace(text))
	case response.StatusCode != http.StatusOK:
		return answer, fmt.Errorf("%s: %s", verb, bytes.TrimSpace(text))
	}
	return answer, json.Unmarshal(text, &answer)
}
