package convert

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/tables/internal/iceberg"
	"github.com/cpnode/cpnode/tables/internal/maintain"
)

// The file is too large to be read ahead, and larger than the tail that is fetched with its footer.
func TestALargeFileIsCompactedInRangesUnlessItIsCutShort(t *testing.T) {
	const keys = 400
	x := newUpsertTable(t, "text")
	var want []string
	for i := range keys {
		var value string
		for range 60 {
			value += rand.Text()
		}
		x.produce(0, fmt.Sprint(i), value)
		if i%2 == 1 {
			want = append(want, "["+value+"]")
		}
	}
	require.Len(t, x.content("value"), keys)
	for i := 0; i < keys; i += 2 {
		x.produce(0, fmt.Sprint(i), "")
	}
	require.Len(t, x.content("value"), keys/2)
	files, err := x.folder.ReadFiles(x.ctx, x.current)
	require.NoError(t, err)
	require.Len(t, files, 1)
	file := files[0].File
	require.Greater(t, file.Bytes, int64(300<<10))
	content, err := x.folder.Read(x.ctx, file.Path, file.Bytes)
	require.NoError(t, err)

	require.NoError(t, x.folder.Write(x.ctx, file.Path, io.NewSectionReader(bytes.NewReader(content), 0, file.Bytes-1)))
	_, err = maintain.Run(x.ctx, x.pass(0))
	var damage *iceberg.Damage
	require.ErrorAs(t, err, &damage)
	require.Equal(t, file.Path, damage.Path)

	require.NoError(t, x.folder.Write(x.ctx, file.Path, io.NewSectionReader(bytes.NewReader(content), 0, file.Bytes)))
	x.compact()
	require.Less(t, x.totals.Bytes, file.Bytes*2/3)
	require.ElementsMatch(t, want, x.content("value"))
}
