package kafka

import (
	"crypto/rand"
	"fmt"
)

// LargeBytes make a record go by the bucket at brokers with the flags BothWays.
const LargeBytes = 2048

const largeChance = 0.2

// BothWays are flags with which a light load goes inline and by the bucket, is gathered all the time, and
// meets the bound of inline bytes whenever that is held up.
var BothWays = []string{
	"--produce.inline.max.bytes", fmt.Sprint(LargeBytes), "--inline.gather.max.age.ms", "1000", "--inline.max.bytes", "8192",
}

// Ballast does not compress.
func Ballast(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.Read(b) // it never fails
	return b
}
