package kafka

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/cpnode/cpnode/tables"
)

func TestMergingDoesNotAgeAMissingRecord(t *testing.T) {
	var oldest oldestMissing
	ageAt := func(now, since int64) float64 {
		return oldest.age(tables.Backlog{Records: 1, Since: time.Unix(since, 0)}, time.Unix(now, 0)).Seconds()
	}
	assert.EqualValues(t, 30, ageAt(300, 270))
	assert.EqualValues(t, 160, ageAt(430, 20), "merged with records that the table has")
	assert.EqualValues(t, 400, ageAt(670, 20), "a table that is late is still seen")
	assert.EqualValues(t, 5, ageAt(680, 675), "after a commit")
	assert.Zero(t, oldest.age(tables.Backlog{}, time.Unix(690, 0)))
}
