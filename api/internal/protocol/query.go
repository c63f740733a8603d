package protocol

import (
	"maps"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

// These are the query parameters of reads, and the values of ParamConsistency.
const (
	ParamConsistency  = "consistency"
	ParamMinIndex     = "min_index"
	ParamMaxStaleness = "max_staleness_ms"

	Linearizable = "linearizable"
	Stale        = "stale"
)

// MaxStalenessMs is the largest value of ParamMaxStaleness. It is about 140 years, which still fits into a time.Duration.
const MaxStalenessMs = 1 << 42

// ParseQuery parses the read options in a request's query string. It rejects unknown and repeated parameters, and any
// parameter of a write.
func ParseQuery(query string, write bool) (o raftnode.ReadOptions, err error) {
	if query == "" {
		return o, nil
	}
	values, err := url.ParseQuery(query)
	if err != nil {
		return o, ops.Errorf(ops.InvalidRequest, "query: %v", err)
	}
	// Sort the names, so that a query with several mistakes always gets the same error.
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if len(values[name]) > 1 {
			return o, ops.Errorf(ops.InvalidRequest, "%s: is specified twice", name)
		}
		if write {
			return o, ops.Errorf(ops.InvalidRequest, "%q: a write accepts no query parameters", name)
		}
		if err := setParam(&o, name, values[name][0]); err != nil {
			return o, err
		}
	}
	return o, checkStaleOnlyParams(o, values)
}

// setParam stores one query parameter of a read in o. It returns INVALID_REQUEST for an unknown name or an invalid value.
func setParam(o *raftnode.ReadOptions, name, value string) error {
	switch name {
	case ParamConsistency:
		switch value {
		case Linearizable:
			o.Level = raftnode.Linearizable
		case Stale:
			o.Level = raftnode.Stale
		default:
			return ops.Errorf(ops.InvalidRequest, "%s: must be %s or %s", name, Linearizable, Stale)
		}
	case ParamMinIndex:
		n, err := strconv.ParseUint(value, 10, 64)
		if err != nil {
			return ops.Errorf(ops.InvalidRequest, "%s: must be an integer >= 0", name)
		}
		o.MinIndex = n
	case ParamMaxStaleness:
		n, err := strconv.ParseUint(value, 10, 64)
		if err != nil || n == 0 || n > MaxStalenessMs {
			return ops.Errorf(ops.InvalidRequest, "%s: must be an integer from 1 to %d", name, int64(MaxStalenessMs))
		}
		o.MaxStaleness = time.Duration(n) * time.Millisecond
	default:
		return ops.Errorf(ops.InvalidRequest, "%q: unknown query parameter", name)
	}
	return nil
}

// checkStaleOnlyParams rejects the parameters that apply only to stale reads, if the read is not stale.
func checkStaleOnlyParams(o raftnode.ReadOptions, values url.Values) error {
	for _, name := range []string{ParamMaxStaleness, ParamMinIndex} {
		if values.Has(name) && o.Level != raftnode.Stale {
			return ops.Errorf(ops.InvalidRequest, "%s: applies only to %s=%s", name, ParamConsistency, Stale)
		}
	}
	return nil
}

// QueryOf encodes read options as a query string. It is the inverse of ParseQuery.
func QueryOf(o raftnode.ReadOptions) string {
	if o.Level != raftnode.Stale {
		return ""
	}
	q := url.Values{ParamConsistency: {Stale}}
	if o.MinIndex > 0 {
		q.Set(ParamMinIndex, strconv.FormatUint(o.MinIndex, 10))
	}
	if o.MaxStaleness > 0 {
		q.Set(ParamMaxStaleness, strconv.FormatInt(Millis(o.MaxStaleness), 10))
	}
	return q.Encode()
}
