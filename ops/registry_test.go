package ops_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/ops/policy"
	"github.com/cpnode/cpnode/store"
)

// The compiler requires each property of an operation. These tests notice one that is declared wrongly.

// hasObjectKey reports whether a request or response has an object's key in any of its fields.
func hasObjectKey(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice:
		return hasObjectKey(t.Elem())
	case reflect.Struct:
		for field := range t.Fields() {
			if strings.HasPrefix(field.Tag.Get("json"), "object_key") || hasObjectKey(field.Type) {
				return true
			}
		}
	}
	return false
}

func TestReadOnlyClusterRejectsWritesThatNameObjects(t *testing.T) {
	readOnly := store.Lineage{Archive: store.ArchiveReadOnly}
	rejected := 0
	for _, op := range ops.All() {
		if op.IsWrite() && hasObjectKey(reflect.TypeOf(op.NewRequest())) {
			require.Error(t, ops.WriteRefusal(readOnly, op), "%s names an object, so register it with changesObjects", op.Name)
			rejected++
		}
	}
	require.GreaterOrEqual(t, rejected, 7)
}

func TestOnlyBrokersSeeObjectKeys(t *testing.T) {
	for _, op := range ops.All() {
		if hasObjectKey(reflect.TypeOf(op.NewRequest())) || hasObjectKey(reflect.TypeOf(op.NewResponse())) {
			require.Equal(t, policy.Brokers, op.Policy().Permission, op.Name)
		}
	}
}

func TestObserversChangeNothing(t *testing.T) {
	for _, op := range ops.All() {
		require.False(t, op.IsWrite() && op.Policy().Permission == policy.Observers, op.Name)
	}
}
