package soak

import (
	"maps"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// sample has counts by their names. A missing count is 0.
type sample map[string]int

func namesIn(samples []sample) []string {
	all := sample{}
	for _, s := range samples {
		maps.Copy(all, s)
	}
	return slices.Sorted(maps.Keys(all))
}

func seriesOf(samples []sample, name string) (series []int) {
	for _, s := range samples {
		series = append(series, s[name])
	}
	return series
}

func minimumOf(samples []sample) sample {
	minimum := sample{}
	for _, name := range namesIn(samples) {
		minimum[name] = slices.Min(seriesOf(samples, name))
	}
	return minimum
}

// minSignificance is the t-statistic from which a slope is a leak. With ten values, random fluctuation reaches it in one series of
// 100,000, and a leak reaches it if it adds about one standard deviation of that fluctuation per hour.
const minSignificance = 9

// keepsGrowing reports whether a series follows a rising line. Every hour has the same load, so a leak adds the same to each. The
// verdict compares the slope with the series' own fluctuation, so a count that is otherwise constant may not gain even one per hour.
func keepsGrowing(series []int) bool {
	n := float64(len(series))
	var mean float64
	for _, value := range series {
		mean += float64(value) / n
	}
	var hourSquares, valueSquares, products float64
	for i, value := range series {
		x := float64(i) - (n-1)/2
		y := float64(value) - mean
		hourSquares += x * x
		valueSquares += y * y
		products += x * y
	}
	slope := products / hourSquares
	residualSquares := max(0, valueSquares-slope*products)
	standardError := math.Sqrt(residualSquares / (n - 2) / hourSquares)
	hasRisen := series[len(series)-1] > series[0] // rounding may give a constant series a tiny slope
	return hasRisen && slope > minSignificance*standardError
}

func TestOnlySteadyGrowthIsALeak(t *testing.T) {
	for name, test := range map[string]struct {
		series []int
		isLeak bool
	}{
		"a constant":             {[]int{7, 7, 7, 7, 7, 7, 7, 7, 7, 7}, false},
		"one step":               {[]int{7, 7, 7, 7, 7, 8, 8, 8, 8, 8}, false},
		"fluctuation":            {[]int{50, 53, 56, 59, 51, 54, 49, 58, 55, 60}, false},
		"a late plateau":         {[]int{10, 20, 30, 30, 30, 30, 30, 30, 30, 30}, false},
		"a decline":              {[]int{9, 8, 7, 6, 5, 4, 3, 2, 1, 0}, false},
		"one more in two hours":  {[]int{7, 7, 8, 8, 9, 9, 10, 10, 11, 11}, true},
		"growth and fluctuation": {[]int{50, 58, 66, 74, 71, 79, 79, 93, 95, 105}, true},
	} {
		require.Equal(t, test.isLeak, keepsGrowing(test.series), name)
	}
}
