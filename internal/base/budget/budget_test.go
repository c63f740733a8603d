package budget_test

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/base/budget"
)

const mib = 1 << 20

func TestLargeRequestsLeaveRoomForSmallOnes(t *testing.T) {
	b := budget.New(budget.Weight*8*mib, mib)
	var parts []budget.Part
	for {
		p := b.Part()
		if err := p.Take(mib); err != nil {
			require.ErrorIs(t, err, budget.ErrSpent)
			break
		}
		parts = append(parts, p)
	}
	require.Len(t, parts, 7)
	small := b.Part()
	require.NoError(t, small.Take(1000))
	require.EqualValues(t, budget.Weight*(7*mib+1000), b.Held())
	small.Release()
	small.Release()
	for i := range parts {
		parts[i].Release()
	}
	require.Zero(t, b.Held())
}

func TestLargestRequestAlwaysFitsAlone(t *testing.T) {
	p := budget.New(1, 100*mib).Part()
	require.NoError(t, p.Take(100*mib))
}

func TestReadAll(t *testing.T) {
	for _, size := range []int{0, 1, 1000, 64 << 10, 64<<10 + 1, 3 * mib} {
		body := bytes.Repeat([]byte("0123456789abcdef"), size/16+1)[:size]
		for _, announced := range []int{size, -1, size / 2} {
			b := budget.New(100*mib, mib)
			p := b.Part()
			got, err := p.ReadAll(iotest.DataErrReader(bytes.NewReader(body)), make([]byte, 10, 100), int64(announced))
			require.NoError(t, err)
			require.True(t, bytes.Equal(body, got), "%d bytes, %d announced", size, announced)
			require.GreaterOrEqual(t, b.Held(), int64((size-1)*budget.Weight), "but for the byte by which the end is found")
			if announced == size {
				require.InDelta(t, size*budget.Weight, b.Held(), budget.Weight)
			}
		}
	}
}

// What is announced and never comes takes next to nothing.
func TestMemoryIsTakenAsBytesArrive(t *testing.T) {
	b := budget.New(budget.Weight*8*mib, mib)
	p := b.Part()
	gone := errors.New("gone")
	_, err := p.ReadAll(io.MultiReader(bytes.NewReader(make([]byte, 10)), iotest.ErrReader(gone)), nil, 4*mib)
	require.ErrorIs(t, err, gone)
	require.Less(t, b.Held(), int64(mib))

	other := b.Part()
	_, err = other.ReadAll(bytes.NewReader(make([]byte, 8*mib)), nil, 8*mib)
	require.ErrorIs(t, err, budget.ErrSpent)
}
