package ops_test

import (
	"testing"

	"github.com/cpnode/cpnode/ops"
)

func TestTheHighestSchemaIDOnlyGrows(t *testing.T) {
	play(t, ops.DefaultSettings(),
		step{"record-schema-id", `{"id": 0}`, `{"highest_id": 0}`, 0},
		step{"record-schema-id", `{"id": 7}`, `{"highest_id": 7}`, 1},
		step{"record-schema-id", `{"id": 7}`, `{"highest_id": 7}`, 0},
		step{"record-schema-id", `{"id": 3}`, `{"highest_id": 7}`, 0},
	)
}
