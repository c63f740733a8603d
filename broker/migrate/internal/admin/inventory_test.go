package admin

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestListOfUsersIsEmptyAndNotNull(t *testing.T) {
	const emptyCompactArray, noTags = 1, 0
	require.Equal(t, []byte{emptyCompactArray, noTags}, describeAllUsers().AppendTo(nil))
}
