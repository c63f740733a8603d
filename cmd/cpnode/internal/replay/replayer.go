package replay

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// replayer applies operations to a temporary state, through encoded entries as a node would.
type replayer struct {
	dir      string
	store    *store.Store
	settings ops.Settings
}

// newReplayer starts from a copy of a stopped node's state, or from an empty state if dataDir is empty. A
// featureLevel of 0 keeps the level of the copy.
func newReplayer(dataDir string, featureLevel uint64) (*replayer, error) {
	dir, err := os.MkdirTemp("", "cpnode-replay-")
	if err != nil {
		return nil, err
	}
	r := &replayer{dir: dir, settings: ops.DefaultSettings()}
	r.settings.InlineBytes = ops.DefaultInlineBytes
	if featureLevel == 0 && dataDir == "" {
		featureLevel = ops.FeatureLevel
	}
	err = r.open(dataDir)
	if err == nil {
		err = r.raise(featureLevel)
	}
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	return r, nil
}

func (r *replayer) open(dataDir string) (err error) {
	path := filepath.Join(r.dir, "state.db")
	if dataDir != "" {
		if err := raftnode.CopyState(dataDir, path); err != nil {
			return err
		}
	}
	r.store, err = store.Open(path, store.Options{Sync: store.SyncNever})
	return err
}

// raise sets the feature level, which cannot be lowered.
func (r *replayer) raise(level uint64) error {
	return r.store.Update(func(tx *store.WriteTx) error {
		current := tx.Meta().FeatureLevel
		switch {
		case level > ops.FeatureLevel:
			return fmt.Errorf("--feature-level %d: this release supports levels up to %d", level, ops.FeatureLevel)
		case level != 0 && level < current:
			return fmt.Errorf("--feature-level %d: the state is at level %d already", level, current)
		case level > current:
			tx.SetFeatureLevel(level)
		}
		return nil
	})
}

func (r *replayer) close() error { return errors.Join(r.store.Close(), os.RemoveAll(r.dir)) }

// do runs one operation and returns its result as a line. An error means that the state is corrupt.
func (r *replayer) do(t *Record) ([]byte, error) {
	response, err := r.run(t)
	var rejected *ops.Error
	switch {
	case err == nil:
		if a, ok := response.(interface{ WithoutMessage() any }); ok {
			response = a.WithoutMessage() // messages differ between releases
		}
		body, err := wire.Append(wire.JSON, nil, response)
		return responseLine(body), err
	case errors.As(err, &rejected):
		return errorLine(rejected.Code), nil
	case errors.Is(err, wire.ErrTooLarge):
		return errorLine(ops.RequestTooLarge), nil
	case errors.As(err, new(*wire.FieldError)):
		return errorLine(ops.InvalidRequest), nil
	}
	return nil, err
}

func (r *replayer) run(t *Record) (response any, err error) {
	op, ok := ops.Lookup(t.Op)
	if !ok || op.IsInternal() {
		return nil, ops.Errorf(ops.UnknownOperation, "no operation %q", t.Op)
	}
	request := op.NewRequest()
	limits := r.settings.Limits
	if n := len(t.Request); n > limits.RequestBytes {
		return nil, ops.Errorf(ops.RequestTooLarge, "the request is %d bytes, but the limit is %d", n, limits.RequestBytes)
	}
	if err := wire.Decode(wire.JSON, t.Request, request, wire.Limits{MaxItems: limits.MaxElements(request)}); err != nil {
		return nil, err
	}
	if err := request.Validate(limits); err != nil {
		return nil, err
	}
	if w, ok := request.(ops.Write); ok {
		out, err := ops.Run(w, r.settings, r.store.View, func() int64 { return t.NowMs },
			func(cmd ops.Command) (any, error) { return r.apply(cmd, t.NowMs) })
		return out.Answer, err
	}
	err = r.store.View(func(tx *store.ReadTx) error {
		response, err = request.(ops.Query).Query(tx, limits)
		return err
	})
	return response, err
}

// apply encodes a command, decodes it and applies it in a transaction.
func (r *replayer) apply(cmd ops.Command, nowMs int64) (result any, err error) {
	data, err := ops.Encode(cmd, nowMs)
	if err != nil {
		return nil, err
	}
	op, _ := ops.Lookup(cmd.Op()) // registered, because a request produced it
	if limit := op.EntryBytes(r.settings.Limits); len(data) > limit {
		return nil, ops.Errorf(ops.RequestTooLarge, "the log entry is %d bytes, but the limit is %d", len(data), limit)
	}
	entry, err := ops.Decode(data)
	if err != nil {
		return nil, err
	}
	err = r.store.Update(func(tx *store.WriteTx) error {
		if result, err = ops.Apply(tx, entry); err != nil {
			return err
		}
		return tx.SetApplied(tx.Meta().AppliedIndex+1, 1)
	})
	return result, err
}
