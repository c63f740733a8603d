package datum

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAPrintedDoubleKeepsItsDigits(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		anyBits := math.Float64frombits(random.Uint64N(math.Float64bits(1e308)))
		for _, f := range []float64{anyBits, -1000 * random.Float64(), math.Ldexp(1, random.IntN(2098)-1074)} {
			for _, form := range []string{"%v", "%.17g", "%.16g", "%.20f", "%.18e", "%.2f"} {
				number := fmt.Sprintf(form, f)
				parsed, err := strconv.ParseFloat(number, 64)
				require.NoError(t, err)
				require.True(t, keepsDigits(parsed, number), number)
			}
		}
	}
	require.Zero(t, testing.AllocsPerRun(10, func() { keepsDigits(0.1, "0.10000000000000001") }))
}
