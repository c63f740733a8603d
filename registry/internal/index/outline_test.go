package index

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAnOutlineHasOnlyDeclaredNames(t *testing.T) {
	for _, text := range []string{
		`syntax = "proto3"; package a.b; message M { M m = 1 [(o).p = 1, (q) = { r: ["]"] }]; map<string, M> all = 2; }`,
		`package a.b; // it's x = 1
		option y = "\"; z = 1"; message M { .a.b.M m = 0x1; repeated AllEntry all = 2;
		message AllEntry { option map_entry = true; string key = 1; M value = 2; } }`,
	} {
		assert.Equal(t, "a . b M m all ", outline(text))
	}
	assert.Empty(t, outline(`[ "\`))
}
